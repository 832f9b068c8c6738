/** Planted faults that rewrite ring datagrams at the agents' sockets. */
import type { Host, Network } from '@skep/host';
import { partsOf } from '@skep/sim';
import { leaderClaimIn } from '../../../sim/src/cluster/ring-datagrams.ts';
import { Forger } from './forger.ts';

/** Rewrites one machine's datagrams. Return the argument to leave a datagram unchanged. */
interface DatagramRewrite {
  readonly sent?: (datagram: Uint8Array) => Uint8Array;
  readonly received?: (datagram: Uint8Array) => Uint8Array;
}

/** Rewrites the ring datagrams of every machine, and signs them with the keys passed to `learn`. */
export class RingRewriter {
  readonly #rewrite: (forger: Forger) => DatagramRewrite;
  /** The ring's signing keys, in hexadecimal. */
  readonly #keys = new Set<string>();

  /** `rewrite` is called once for each agent process. */
  constructor(rewrite: (forger: Forger) => DatagramRewrite) {
    this.#rewrite = rewrite;
  }

  learn(keys: Readonly<Record<string, string>>): void {
    for (const key of Object.values(keys)) this.#keys.add(key);
  }

  host(host: Host): Host {
    const forger = new Forger(host.compute, this.#keys);
    const { sent = (datagram) => datagram, received = (datagram) => datagram } = this.#rewrite(forger);
    const net: Network = {
      connectTcp: (remote, handler, options) => host.net.connectTcp(remote, handler, options),
      joinMulticast: (group, at, onMessage) => host.net.joinMulticast(group, at, onMessage),
      listenTcp: (local, accept) => host.net.listenTcp(local, accept),
      resolve: (name) => host.net.resolve(name),
      bindUdp: async (local, onMessage) => {
        const socket = await host.net.bindUdp(local, (datagram, from) => onMessage(received(datagram), from));
        return {
          local: socket.local,
          send: (datagram, to) => socket.send(sent(datagram), to),
          close: () => socket.close(),
        };
      },
    };
    return { ...partsOf(host), net };
  }
}

/** Nodes relay the remaining lease time that they first received, without subtracting the elapsed time. */
export function freezingLeases(forger: Forger): DatagramRewrite {
  const firstSeen = new Map<string, { grant: number; leaseMs: number }>();
  return {
    received: (datagram) => {
      const claim = leaderClaimIn(datagram);
      if (claim === undefined) return datagram;
      const lease = `${claim.holder} in ${claim.term}`;
      const known = firstSeen.get(lease);
      if (known === undefined || claim.grant > known.grant) firstSeen.set(lease, claim);
      return datagram;
    },
    sent: (datagram) => {
      const claim = leaderClaimIn(datagram);
      if (claim === undefined || claim.from === claim.holder) return datagram;
      const known = firstSeen.get(`${claim.holder} in ${claim.term}`);
      return known === undefined ? datagram : forger.withLease(datagram, known.leaseMs);
    },
  };
}

/** Nodes treat any suspicion that they receive as a confirmed death. */
export function trustingSuspicions(forger: Forger): DatagramRewrite {
  return { received: (datagram) => forger.withDeaths(datagram) };
}
