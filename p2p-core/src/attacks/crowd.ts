/**
 * Connects an attacker's identities to every honest peer of a torrent. An identity is only an address and a
 * peer id, without a node or files, so its cost is that of its connections.
 */
import { type Address, formatAddress } from '@skep/host';
import { PeerConnection, type PeerSession } from '../torrent/peers/peer-connection.ts';
import { type AttackContext, victimsOf } from './attack.ts';
import { repeat } from './repeat.ts';

const TICK_MS = 1_000;
/** Max new connections per victim and tick. */
const MAX_BURST = 32;
/** Pause after a victim has refused or dropped an identity. Dialling a full victim mostly replaces our own. */
const PAUSE_MS = 3_000;

/** The behaviour of one identity towards one victim. */
export interface Puppet extends Partial<Pick<PeerSession, 'onMessage' | 'onBlock' | 'onTurnEnd'>> {
  tick?(nowMs: number): void;
}

interface Victim {
  /** By the IP address of the identity. `puppet` is set after the handshake. */
  readonly links: Map<string, { readonly connection: PeerConnection; puppet?: Puppet }>;
  nextIdentity: number;
  burst: number;
  nextDialMs: number;
}

const silent: PeerSession = {
  onMessage() {},
  onBlock: () => undefined,
  onBlockArrived() {},
  onTurnEnd() {},
  onDrain() {},
  onClose() {},
};

export class Crowd {
  readonly #context: AttackContext;
  readonly #infoHash: Uint8Array;
  readonly #createPuppet: (connection: PeerConnection) => Puppet;
  readonly #victims = new Map<string, Victim>();

  constructor(
    context: AttackContext,
    infoHash: Uint8Array,
    createPuppet: (connection: PeerConnection) => Puppet,
  ) {
    this.#context = context;
    this.#infoHash = infoHash;
    this.#createPuppet = createPuppet;
  }

  /** Keeps as many identities connected as each victim accepts, until `signal` aborts. */
  start(signal: AbortSignal): void {
    repeat(this.#context.host.clock, TICK_MS, signal, () => this.#tick());
    signal.addEventListener('abort', () => {
      for (const { links } of this.#victims.values())
        for (const { connection } of links.values()) connection.close('The attack is over.');
    });
  }

  /** The IP addresses of the identities at a victim, oldest connection first. */
  hostsAt(victim: Address): string[] {
    return [...(this.#victims.get(formatAddress(victim))?.links.keys() ?? [])];
  }

  #tick(): void {
    const { host, identities } = this.#context;
    const nowMs = host.clock.now();
    for (const [place, address] of victimsOf(this.#context).entries()) {
      const key = formatAddress(address);
      // Victims start at different identities, so that a large crowd uses all of them.
      const victim: Victim = this.#victims.get(key) ?? {
        links: new Map(),
        nextIdentity: place * MAX_BURST,
        burst: MAX_BURST,
        nextDialMs: 0,
      };
      this.#victims.set(key, victim);
      for (const { connection, puppet } of victim.links.values()) {
        connection.tick(nowMs);
        puppet?.tick?.(nowMs);
      }
      if (nowMs < victim.nextDialMs) continue;
      const wanted = Math.min(identities, victim.links.size + victim.burst);
      while (victim.links.size < wanted)
        this.#dial(address, victim, this.#context.addressOf(victim.nextIdentity++));
      victim.burst = Math.min(MAX_BURST, 4 * victim.burst);
    }
  }

  #dial(address: Address, victim: Victim, localHost: string): void {
    const { host } = this.#context;
    if (victim.links.has(localHost)) return;
    const connection: PeerConnection = new PeerConnection(host, {
      infoHash: this.#infoHash,
      peerId: host.compute.hash('sha1', new TextEncoder().encode(localHost)),
      supports: { extensions: true, fast: true, dht: false },
      welcome: () => {
        connection.send({ type: 'have-none' });
        const puppet = this.#createPuppet(connection);
        victim.links.set(localHost, { connection, puppet });
        return { ...silent, ...puppet };
      },
      onEnd: () => {
        victim.links.delete(localHost);
        victim.burst = 1;
        if (victim.nextDialMs <= host.clock.now()) victim.nextDialMs = host.clock.now() + PAUSE_MS;
      },
    });
    victim.links.set(localHost, { connection });
    connection.attach(host.net.connectTcp(address, connection, { localHost }));
  }
}
