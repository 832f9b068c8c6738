/**
 * A hog fills the connections of every honest peer with silent identities, so that nobody else fits. Its own
 * node is a free rider, or the locked-out peers could download from there.
 * Source: Dhungel et al., "A Measurement Study of Attacks on BitTorrent Seeds" (connection attack), ICC 2011.
 */
import type { Attack } from './attack.ts';
import { Crowd } from './crowd.ts';
import { withoutUpload } from './free-ride.ts';

/** A victim gives away the place of a peer that has been idle for a minute, so identities reconnect sooner. */
const RECONNECT_MS = 55_000;

export const hog: Attack = (context) => ({
  net: withoutUpload(context.host.net),
  onTorrent(torrent, signal) {
    const crowd = new Crowd(context, torrent.infoHash, (connection) => {
      const untilMs = context.host.clock.now() + RECONNECT_MS;
      return {
        tick(nowMs) {
          if (nowMs >= untilMs) connection.close('The identity reconnects.');
        },
      };
    });
    crowd.start(signal);
  },
});
