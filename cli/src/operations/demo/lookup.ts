/** Checks that a new DHT client can find peers when it knows only one bootstrap node. */

import { type Address, formatAddress, type Host } from '@skep/host';
import { createDht } from '@skep/p2p-core/discovery/dht';
import { aborted } from '../../basics/timing.ts';

export interface LookupOptions {
  /** The only node that is known at the start. */
  readonly through: Address;
  /** 20 bytes. */
  readonly infoHash: Uint8Array;
  /** Peers that have the torrent. The lookup succeeds when it finds one of them. */
  readonly expected: readonly Address[];
  readonly signal: AbortSignal;
}

const again = { wantedPeers: 1, firstDelayMs: 50, maxDelayMs: 500 };

/** Resolves with the first expected peer that the DHT returns. Rejects when the signal is aborted. */
export async function lookUpThrough(host: Host, options: LookupOptions): Promise<Address> {
  const { through, infoHash, expected, signal } = options;
  const wanted = new Set(expected.map(formatAddress));
  // Bind to loopback for nodes that are local processes, and to all interfaces for other nodes.
  const local = { host: through.host.startsWith('127.') ? through.host : '0.0.0.0', port: 0 };
  const dht = await createDht({ host }, { local, bootstrap: [through], readOnly: true });
  try {
    return await new Promise<Address>((resolve, reject) => {
      const onPeers = (peers: readonly Address[]) => {
        const good = peers.find((peer) => wanted.has(formatAddress(peer)));
        if (good !== undefined) resolve(good);
      };
      dht.findPeers(infoHash, onPeers, undefined, again);
      void aborted(signal).then(() => reject(signal.reason));
    });
  } finally {
    dht.close();
  }
}
