/** Planted faults below the agents' sockets: what the ring's datagrams say is bent on their way. */
import type { Host, Network } from '@skep/p2p-core/host';
import { partsOf } from '@skep/sim';
import { shownIn } from '../../sim/src/cluster/ring-datagrams.ts';
import { Forger } from './forger.ts';

/** What becomes of a datagram of one machine; the same one if nothing is bent. */
interface Bending {
  readonly sent?: (datagram: Uint8Array) => Uint8Array;
  readonly received?: (datagram: Uint8Array) => Uint8Array;
}

/** Changes the ring's datagrams of every machine. It reads the keys in the control API's answers to reports. */
export class RingBending {
  readonly #bend: (forger: Forger) => Bending;
  /** In hexadecimal. */
  readonly #keys = new Set<string>();

  /** `bend`: of one machine's life. */
  constructor(bend: (forger: Forger) => Bending) {
    this.#bend = bend;
  }

  learn(keys: Readonly<Record<string, string>>): void {
    for (const key of Object.values(keys)) this.#keys.add(key);
  }

  host(host: Host): Host {
    const forger = new Forger(host.compute, this.#keys);
    const { sent = (datagram) => datagram, received = (datagram) => datagram } = this.#bend(forger);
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

/** Whoever passes on who leads says that its lease has as much left as when it was told. */
export function keepingLeases(forger: Forger): Bending {
  const told = new Map<string, { grant: number; leaseMs: number }>();
  return {
    received: (datagram) => {
      const shown = shownIn(datagram);
      if (shown === undefined) return datagram;
      const lease = `${shown.holder} in ${shown.term}`;
      const known = told.get(lease);
      if (known === undefined || shown.grant > known.grant) told.set(lease, shown);
      return datagram;
    },
    sent: (datagram) => {
      const shown = shownIn(datagram);
      if (shown === undefined || shown.from === shown.holder) return datagram;
      const known = told.get(`${shown.holder} in ${shown.term}`);
      return known === undefined ? datagram : forger.withLease(datagram, known.leaseMs);
    },
  };
}

/** A stranger's suspicion is proof enough. */
export function believingStrangers(forger: Forger): Bending {
  return { received: (datagram) => forger.withDeaths(datagram) };
}
