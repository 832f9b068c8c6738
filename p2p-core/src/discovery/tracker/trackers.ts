/** Calls a tracker with the protocol that its URL names. */
import { addressFamily, type Host, isSharable } from '@skep/host';
import { announceOverHttp, isHttpTracker, scrapeOverHttp } from './http-tracker.ts';
import {
  type AnnounceRequest,
  type AnnounceResponse,
  type CallOptions,
  type SwarmCounts,
  TrackerError,
  UNSUPPORTED,
} from './messages.ts';
import { announceOverUdp, isUdpTracker, scrapeOverUdp } from './udp-tracker.ts';

/** The parts of a `Host` that tracker clients need. */
export type TrackerHost = Pick<Host, 'clock' | 'http' | 'net' | 'random'>;

/** Whether Skep can announce to this URL: http, https, or udp with a port. */
export const isSupportedTracker = (url: string): boolean => isHttpTracker(url) || isUdpTracker(url);

/** Announces to the tracker at `url`. Leaves out the peers that are nearer to us than the tracker. Rejects with TrackerError. */
export async function announce(
  host: TrackerHost,
  url: string,
  request: AnnounceRequest,
  options: CallOptions = {},
): Promise<AnnounceResponse> {
  const send = async (family?: 4 | 6): Promise<AnnounceResponse> => {
    const namedBy: string[] = [];
    const own = { ...options, family, onAddress: (ip: string) => void namedBy.push(ip) };
    const response = await (isUdpTracker(url)
      ? announceOverUdp(host, url, request, own)
      : announceOverHttp(host.http, url, request, own));
    const peers = response.peers.flatMap((peer) => {
      if (addressFamily(peer.host) === undefined) return { ...peer, namedBy };
      return namedBy.every((tracker) => isSharable(peer.host, tracker)) ? peer : [];
    });
    return { ...response, peers };
  };
  if (options.localHost !== '::' || !(await hasBothFamilies(host, url))) return send();
  // A tracker records only the address that an announce comes from, so each family needs its own (BEP 7).
  const responses: AnnounceResponse[] = [];
  const calls = [send(4), send(6)].map(async (call) => responses.push(await call));
  await Promise.any(calls).catch(({ errors }: AggregateError) => Promise.reject(errors[0]));
  await new Promise<void>((resolve) => {
    const timer = host.clock.setTimer(SECOND_FAMILY_WAIT_MS, resolve);
    void Promise.allSettled(calls).then(() => {
      timer.cancel();
      resolve();
    });
  });
  return { ...responses[0]!, peers: responses.flatMap(({ peers }) => peers) };
}

/** One family may be unreachable, and must not delay the peers of the other for long. */
const SECOND_FAMILY_WAIT_MS = 1_000;

async function hasBothFamilies({ net }: TrackerHost, url: string): Promise<boolean> {
  const name = URL.parse(url)?.hostname;
  const hosts = name ? await net.resolve(name).catch(() => []) : [];
  return new Set(hosts.map(addressFamily)).size > 1;
}

/** Asks a tracker how many peers a torrent has, without joining it (BEP 15, 48). Rejects with TrackerError. */
export async function scrape(
  host: TrackerHost,
  url: string,
  infoHash: Uint8Array,
  options: CallOptions = {},
): Promise<SwarmCounts> {
  if (isUdpTracker(url)) return scrapeOverUdp(host, url, infoHash, options);
  if (isHttpTracker(url)) return scrapeOverHttp(host.http, url, infoHash, options);
  throw new TrackerError('unsupported', UNSUPPORTED);
}
