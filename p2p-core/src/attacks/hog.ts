/**
 * A hog fills the connections of every honest peer with its identities, so that nobody else fits.
 * Source: Dhungel et al., "A Measurement Study of Attacks on BitTorrent Seeds" (connection attack), ICC 2011.
 */
import type { PeerConnection } from '../torrent/peers/peer-connection.ts';
import type { Attack } from './attack.ts';
import { Crowd, type Puppet } from './crowd.ts';
import { pieceOffered } from './greedy-puppet.ts';

/** A victim gives away the place of a peer that has had no payload for a minute. */
const REQUEST_INTERVAL_MS = 25_000;

export const hog: Attack = (context) => ({
  // The attacker's own node stays out, or the locked-out peers could download from it.
  options: { maxPeers: 0 },
  onTorrent: (torrent, signal) => new Crowd(context, torrent.infoHash, squatter).start(signal),
});

/** An identity that keeps its place by asking for one byte now and then. */
function squatter(connection: PeerConnection): Puppet {
  let index: number | undefined;
  let isChoked = true;
  let dueMs = 0;
  return {
    onMessage(message) {
      if (message.type === 'choke' || message.type === 'unchoke') isChoked = message.type === 'choke';
      if (message.type === 'reject') dueMs = 0;
      if (index !== undefined) return;
      index = pieceOffered(message);
      if (index !== undefined) connection.send({ type: 'interested' });
    },
    tick(nowMs) {
      if (isChoked || index === undefined || nowMs < dueMs) return;
      dueMs = nowMs + REQUEST_INTERVAL_MS;
      connection.send({ type: 'request', index, begin: 0, length: 1 });
    },
  };
}
