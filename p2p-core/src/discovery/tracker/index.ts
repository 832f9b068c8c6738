/** Clients for HTTP and UDP trackers (BEP 3, 7, 12, 15, 23, 41, 48), and a small tracker. */
export { type Announce, AnnounceSchedule } from './announce-schedule.ts';
export { parseAnnounceResponse } from './http-tracker.ts';
export {
  type AnnounceEvent,
  type AnnounceRequest,
  type AnnounceResponse,
  type CallOptions,
  type SwarmCounts,
  TrackerError,
  type TrackerErrorCode,
  UNSUPPORTED,
} from './messages.ts';
export { redactMessage, redactUrl } from './redaction.ts';
export { infoHashesIn, startTracker, type TrackerServer, type TrackerServerOptions } from './server.ts';
export { TrackerAnnouncer, type TrackerAnnouncerOptions, type TransferCounts } from './tracker-announcer.ts';
export { announce, isSupportedTracker, scrape, type TrackerHost } from './trackers.ts';
