/** Connects a torrent's peers to its extensions, and translates between names and message ids. */
import type { ExtensionHandshake } from '../../wire/extension-messages.ts';
import type { Extension, ExtensionContext, ExtensionPeer, ExtensionSession } from './extension.ts';

interface Remote {
  readonly ids: ReadonlyMap<string, number>;
  readonly send: (id: number, payload: Uint8Array) => void;
}

export class ExtensionRouter {
  readonly #running: readonly { readonly name: string; readonly session: ExtensionSession }[];
  readonly #remotes = new Map<ExtensionPeer, Remote>();

  constructor(extensions: readonly Extension[], torrent: Omit<ExtensionContext, 'send'>) {
    this.#running = extensions.map((extension) => {
      const { name } = extension;
      const session = extension.start({
        ...torrent,
        send: (peer, payload) => this.#send(peer, name, payload),
      });
      return { name, session };
    });
  }

  /** The extensions' part of our handshake. */
  offer(): Pick<ExtensionHandshake, 'ids' | 'fields'> {
    return {
      ids: new Map(
        this.#running.flatMap(({ name, session }, index) =>
          session.isOffered?.() === false ? [] : [[name, index + 1]],
        ),
      ),
      fields: new Map(this.#running.flatMap(({ session }) => [...(session.handshakeFields?.() ?? [])])),
    };
  }

  /** Handshakes are additive (BEP 10): an extension keeps its id unless the peer changes or disables it. */
  onHandshake(peer: ExtensionPeer, { ids: changes, fields }: ExtensionHandshake, send: Remote['send']): void {
    const ids = new Map<string, number>();
    for (const { name } of this.#running) {
      const id = changes.get(name) ?? this.#remotes.get(peer)?.ids.get(name) ?? 0;
      if (id !== 0) ids.set(name, id);
    }
    this.#remotes.set(peer, { ids, send });
    for (const { name, session } of this.#running) if (ids.has(name)) session.onHandshake?.(peer, fields);
  }

  /** Ignores unknown ids. */
  onMessage(peer: ExtensionPeer, id: number, payload: Uint8Array): void {
    this.#running[id - 1]?.session.onMessage(peer, payload);
  }

  onPeerLeft(peer: ExtensionPeer): void {
    this.#remotes.delete(peer);
    for (const { session } of this.#running) session.onPeerLeft?.(peer);
  }

  tick(nowMs: number): void {
    for (const { session } of this.#running) session.tick?.(nowMs);
  }

  #send(peer: ExtensionPeer, name: string, payload: Uint8Array): void {
    const remote = this.#remotes.get(peer);
    const id = remote?.ids.get(name);
    if (id !== undefined) remote!.send(id, payload);
  }
}
