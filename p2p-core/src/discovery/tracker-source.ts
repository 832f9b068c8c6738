/** Uses a torrent's trackers as a peer source. */
import { type Address, addressFamily, type Host, isSharable } from '@skep/host';
import type { PeerSourceKind } from '../torrent/peers/peer-source.ts';
import type { TrackerStatus } from '../torrent/status.ts';
import { resolvePeer } from './resolve-peer.ts';
import type { AnnounceLimit } from './tracker/announce-limit.ts';
import {
  type AnnounceResponse,
  isSupportedTracker,
  redactMessage,
  redactUrl,
  TrackerAnnouncer,
  TrackerError,
  UNSUPPORTED,
} from './tracker/index.ts';

/** Reported as `left` while the torrent's size is unknown. Reporting 0 would mark us as a seed. */
const UNKNOWN_LEFT_BYTES = 16 * 1024;

/** `tiers` holds groups of tracker URLs in order of priority (BEP 12). UDP announces come from `localHost`. */
export function trackerSource(
  host: Host,
  tiers: readonly (readonly string[])[],
  localHost?: string,
  limit?: AnnounceLimit,
): PeerSourceKind {
  return {
    isPublic: false,
    start: (feed) => {
      const states = new Map(tiers.flat().map((url) => [url, initialState(url)]));
      const announcer = new TrackerAnnouncer(host, {
        infoHash: feed.infoHash,
        peerId: feed.peerId,
        port: feed.listenPort,
        trackers: tiers,
        localHost,
        limit,
        counts: () => {
          const { leftBytes = UNKNOWN_LEFT_BYTES, ...done } = feed.totals();
          return { ...done, leftBytes };
        },
        onPeers: (peers, url) => {
          const isName = ({ host: name }: Address) => addressFamily(name) === undefined;
          feed.onPeers(peers.filter((peer) => !isName(peer)));
          let unresolved = 0;
          for (const peer of peers.filter(isName))
            void resolvePeer(host, peer).then((found) => {
              const { namedBy = [] } = peer;
              feed.onPeers(found.filter((each) => namedBy.every((ip) => isSharable(each.host, ip))));
              if (found.length > 0 || ++unresolved < peers.length) return;
              const message = `Cannot resolve the tracker's peers, such as ${peer.host}. Check your DNS settings.`;
              states.set(url, { message, ...states.get(url)! });
            });
        },
        onOutcome: (url, outcome) => states.set(url, stateAfter(url, outcome)),
      });
      return {
        trackers: () => [...states.values()],
        completed: () => announcer.completed(),
        stop: () => announcer.stop(),
      };
    },
  };
}

function initialState(url: string): TrackerStatus {
  if (isSupportedTracker(url)) return { url: redactUrl(url), state: 'waiting' };
  return { url: redactUrl(url), state: 'unsupported', message: UNSUPPORTED };
}

function stateAfter(url: string, outcome: AnnounceResponse | TrackerError): TrackerStatus {
  if (outcome instanceof TrackerError) {
    const state = outcome.code === 'refused' ? 'refused' : 'failed';
    return { url: redactUrl(url), state, message: redactMessage(url, outcome.message) };
  }
  const message = outcome.warning && `The tracker warns: ${redactMessage(url, outcome.warning)}`;
  return {
    url: redactUrl(url),
    state: 'working',
    peers: outcome.peers.length,
    ...(message ? { message } : {}),
  };
}

/**
 * Builds the tracker tiers. Unlike in BEP 12, the node uses every tier, because peers may announce to
 * different trackers. The user's trackers (`named`) come first, and unsupported ones come last.
 */
export function trackerTiers(
  named: readonly string[],
  ofTorrent: readonly (readonly string[])[],
  ofMagnet: readonly string[],
): (readonly string[])[] {
  const single = [...new Set([...named, ...ofMagnet])];
  const others = ofTorrent.map((tier) => tier.filter((url) => !single.includes(url)));
  const tiers = [...single.map((url) => [url]), ...others.filter((tier) => tier.length > 0)];
  const isUsable = (tier: readonly string[]) => tier.some((url) => /^(https?|udp):/i.test(url));
  return [...tiers.filter(isUsable), ...tiers.filter((tier) => !isUsable(tier))];
}
