/**
 * A hog fills the connections of every honest peer with silent identities, so that nobody else fits. Its own
 * node is a free rider, or the locked-out peers could download from there.
 * Source: Dhungel et al., "A Measurement Study of Attacks on BitTorrent Seeds" (connection attack), ICC 2011.
 */
import type { Attack } from './attack.ts';
import { Crowd } from './crowd.ts';
import { withoutUpload } from './free-ride.ts';

export const hog: Attack = (context) => ({
  net: withoutUpload(context.host.net),
  onTorrent: (torrent, signal) => new Crowd(context, torrent.infoHash, () => ({})).start(signal),
});
