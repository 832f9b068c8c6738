/** Uses a torrent's trackers as a peer source. */
import { addressFamily, hostOf, parseUrl, repairUrl } from '../host/address.ts';
import type { Address, Host } from '../host/host.ts';
import type { PeerSourceKind } from '../torrent/peer-source.ts';
import type { TrackerStatus } from '../torrent/status.ts';
import { resolvePeer } from './resolve-peer.ts';
import {
  type AnnounceResponse,
  isHttpTracker,
  TrackerAnnouncer,
  TrackerError,
  UNSUPPORTED,
} from './tracker/index.ts';

/** Reported as `left` while the torrent's size is unknown. Reporting 0 would mark us as a seed. */
const UNKNOWN_LEFT_BYTES = 16 * 1024;

/** `tiers` holds groups of tracker URLs in order of priority (BEP 12). */
export function trackerSource(host: Host, tiers: readonly (readonly string[])[]): PeerSourceKind {
  const trackers = tiers.map((tier) => tier.map(repairUrl));
  return {
    isPublic: false,
    start: (feed) => {
      const states = new Map(trackers.flat().map((url) => [url, initialState(url)]));
      const announcer = new TrackerAnnouncer(host, {
        infoHash: feed.infoHash,
        peerId: feed.peerId,
        port: feed.listenPort,
        trackers,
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
              feed.onPeers(found);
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
  if (isHttpTracker(url)) return { url: redactUrl(url), state: 'waiting' };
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

/** Keeps only scheme, host and port. The other parts may identify an account on a private tracker. */
function redactUrl(url: string): string {
  const parsed = parseUrl(url);
  return parsed?.host ? `${parsed.protocol}//${hostOf(parsed)}` : 'unreadable URL';
}

/**
 * Redacts credentials, because some trackers quote the request. Long path or query parts count as passkeys.
 */
function redactMessage(url: string, message: string): string {
  const parsed = parseUrl(url);
  if (parsed === null) return message;
  const keys = `${parsed.pathname}${parsed.search}`.split(/[/?&=]/).filter((part) => part.length >= 16);
  const secrets = [parsed.username, parsed.password, ...keys].filter((part) => part !== '');
  // A short user name may also be part of an ordinary word, so it must match a whole word.
  const patterns = secrets.map((secret) =>
    /^\w{1,3}$/.test(secret) ? new RegExp(`\\b${secret}\\b`, 'g') : secret,
  );
  return patterns.reduce<string>((text, pattern) => text.replaceAll(pattern, '…'), message);
}
