/**
 * Gives each known sender of a UDP port its own socket. Linux prefers a connected socket for datagrams from
 * its peer, so other senders cannot fill that socket's buffer.
 */
import type { Socket } from 'node:dgram';
import { formatAddress } from '../../address.ts';
import type { Address } from '../../host.ts';

export class KnownSenders {
  readonly #bind: () => Promise<Socket>;
  /** By address. A socket is undefined if it failed. The main socket then receives for that sender. */
  #sockets = new Map<string, Promise<Socket | undefined>>();

  /** `bind` opens one more socket on the port. */
  constructor(bind: () => Promise<Socket>) {
    this.#bind = bind;
  }

  async set(senders: readonly Address[]): Promise<void> {
    const before = this.#sockets;
    this.#sockets = new Map();
    for (const sender of senders) {
      const key = formatAddress(sender);
      if (!this.#sockets.has(key)) this.#sockets.set(key, before.get(key) ?? this.#connect(sender));
      before.delete(key);
    }
    const closing = [...before.values()].map(async (socket) => (await socket)?.close());
    await Promise.all([...closing, ...this.#sockets.values()]);
  }

  async #connect({ host, port }: Address): Promise<Socket | undefined> {
    const socket = await this.#bind().catch(() => undefined);
    if (socket === undefined) return undefined;
    const error = await new Promise((resolve) =>
      socket.connect(port, host, (failure?: Error) => resolve(failure)),
    );
    if (error === undefined) return socket;
    socket.close();
    return undefined;
  }
}
