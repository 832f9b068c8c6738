/** Calls a tracker with the protocol that its URL names. */
import type { Host } from '../../host/host.ts';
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

export type TrackerHost = Pick<Host, 'clock' | 'http' | 'net' | 'random'>;

export const isSupportedTracker = (url: string): boolean => isHttpTracker(url) || isUdpTracker(url);

/** Announces to the tracker at `url`. Rejects with TrackerError. */
export function announce(
  host: TrackerHost,
  url: string,
  request: AnnounceRequest,
  options: CallOptions = {},
): Promise<AnnounceResponse> {
  return isUdpTracker(url)
    ? announceOverUdp(host, url, request, options)
    : announceOverHttp(host.http, url, request, options);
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
