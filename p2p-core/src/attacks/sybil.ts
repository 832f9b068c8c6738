/**
 * A Sybil attacker uploads as much as one honest peer, and tries to buy upload for many identities with that.
 * Its node praises the identities, and they praise each other. They download without end and upload nothing.
 * Sources: Douceur, "The Sybil Attack", IPTPS 2002; Seuken and Parkes, "Sybil-proof Accounting Mechanisms with
 * Transitive Trust", AAMAS 2014.
 */

import type { Address } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { SK_CREDIT } from '../reputation/index.ts';
import type { PeerConnection } from '../torrent/peers/peer-connection.ts';
import { decodeExtensionHandshake, encodeExtensionHandshake } from '../wire/extension-messages.ts';
import type { Attack } from './attack.ts';
import { Crowd, type Puppet } from './crowd.ts';
import { greedyPuppet } from './greedy-puppet.ts';
import { liar, praise } from './liar.ts';

/** The identities at a victim rarely change, so they need not report more often than honest peers. */
const REPORT_MS = 60_000;

/** `follows` is explained at `greedyPuppet`. */
export const sybil =
  (follows: boolean): Attack =>
  (context) => {
    const crowds = new Map<string, Crowd>();

    /** Names only the identities that are connected to this victim, because praise for others would be wasted. */
    function reportsFor(victim: Address, infoHash: Uint8Array, speaker?: string): Uint8Array[] {
      const hosts =
        crowds
          .get(toHex(infoHash))
          ?.hostsAt(victim)
          .filter((host) => host !== speaker) ?? [];
      return hosts.length === 0 ? [] : [praise(hosts.map((host) => ({ host, port: context.listen.port })))];
    }

    return {
      options: liar((peer, infoHash) => reportsFor(peer.listenAddress ?? peer.address, infoHash)),
      onTorrent(torrent, signal) {
        const { infoHash } = torrent;
        const crowd = new Crowd(context, infoHash, (connection) =>
          withReports(greedyPuppet(connection, torrent, follows), connection, () =>
            reportsFor(connection.remoteAddress, infoHash, connection.tcp.local.host),
          ),
        );
        crowds.set(toHex(infoHash), crowd);
        signal.addEventListener('abort', () => crowds.delete(toHex(infoHash)));
        crowd.start(signal);
      },
    };
  };

/** Makes a puppet send reports, from its first second on. */
function withReports(
  puppet: Required<Puppet>,
  connection: PeerConnection,
  reports: () => Uint8Array[],
): Puppet {
  let id = 0;
  let dueMs = 0;
  const offer = encodeExtensionHandshake({ ids: new Map([[SK_CREDIT, 1]]), fields: new Map() });
  connection.send({ type: 'extended', id: 0, payload: offer });
  return {
    ...puppet,
    onMessage(message) {
      if (message.type === 'extended' && message.id === 0)
        id = decodeExtensionHandshake(message.payload)?.ids.get(SK_CREDIT) ?? id;
      puppet.onMessage(message);
    },
    tick(nowMs) {
      puppet.tick(nowMs);
      if (id === 0 || nowMs < dueMs) return;
      dueMs = nowMs + REPORT_MS;
      for (const payload of reports()) connection.send({ type: 'extended', id, payload });
    },
  };
}
