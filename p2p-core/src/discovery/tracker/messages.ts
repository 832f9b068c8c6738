/** The requests, responses and errors that HTTP and UDP trackers have in common. */
import { type Address, HostError, type HostErrorCode } from '@skep/host';

/** The change that an announce reports (BEP 3). A regular announce has no event. */
export type AnnounceEvent = 'started' | 'completed' | 'stopped';

/** The message with which a peer joins a swarm at a tracker, or asks for more peers (BEP 3). */
export interface AnnounceRequest {
  /** 20 bytes. */
  readonly infoHash: Uint8Array;
  /** 20 bytes. */
  readonly peerId: Uint8Array;
  /** TCP port that our peer listens on. */
  readonly port: number;
  readonly uploadedBytes: number;
  readonly downloadedBytes: number;
  readonly leftBytes: number;
  readonly event?: AnnounceEvent;
  /** Max number of peers that the tracker should return. */
  readonly peersWanted?: number;
  /** Distinguishes our peer from others at the same address. 8 hex digits, the same in every announce. */
  readonly key?: string;
  /** The tracker id from an earlier response. */
  readonly trackerId?: Uint8Array;
}

/** A tracker's answer to an announce: some peers, and the time to announce again. */
export interface AnnounceResponse {
  /** `host` may be a host name, which the caller must resolve. */
  readonly peers: readonly TrackerPeer[];
  /** Delay until the next announce. Undefined if the tracker sent no valid interval. */
  readonly intervalMs?: number;
  /** Min interval between announces. */
  readonly minIntervalMs?: number;
  readonly seeds?: number;
  readonly leeches?: number;
  readonly warning?: string;
  readonly trackerId?: Uint8Array;
}

/** The size of a swarm, as a tracker reports it in a scrape (BEP 48). */
export interface SwarmCounts {
  readonly seeds: number;
  readonly leeches: number;
  /** The number of downloads that peers have completed, if the tracker counts them. */
  readonly downloads?: number | undefined;
}

/** Settings for one request to a tracker. */
export interface CallOptions {
  /** @default 45,000 */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /** The source address for UDP. For HTTP, the Host chooses it. `::` announces in both families. @default any */
  readonly localHost?: string | undefined;
  /** Use only the tracker's addresses of this family. @default any */
  readonly family?: 4 | 6 | undefined;
  /** Gets each IP address from which the response may come. */
  readonly onAddress?: (ip: string) => void;
}

export interface TrackerPeer extends Address {
  /** For a host name: the tracker's IP addresses. Check each address of the name against them, with `isSharable`. */
  readonly namedBy?: readonly string[];
}

/**
 * - `unsupported`: Skep cannot use the URL.
 * - `unreachable`: the request failed, timed out or was aborted.
 * - `http-status`, `too-large`, `malformed`: the response is unusable.
 * - `refused`: the tracker sent a failure reason.
 */
export type TrackerErrorCode =
  | 'unsupported'
  | 'unreachable'
  | 'http-status'
  | 'too-large'
  | 'malformed'
  | 'refused';

/** A failed announce or scrape. For the code `refused`, the message includes the tracker's reason. */
export class TrackerError extends Error {
  readonly code: TrackerErrorCode;
  constructor(code: TrackerErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'TrackerError';
    this.code = code;
  }
}

export const DEFAULT_TIMEOUT_MS = 45_000;
/** The most peers to read from one list. */
export const MAX_PEERS = 2000;

/** The message for a tracker URL that `isSupportedTracker` rejects. */
export const UNSUPPORTED = 'Skep can use only trackers with http and https URLs, or udp URLs with a port.';
const MAX_TEXT_LENGTH = 300;

const reasons: Partial<Record<HostErrorCode, string>> = {
  refused: 'the connection was refused',
  timeout: 'the request timed out',
  reset: 'it closed the connection',
  'name-not-found': 'its host name could not be looked up',
  untrusted: 'its certificate is not trusted. To trust it, set NODE_EXTRA_CA_CERTS to the certificate file',
};

export function unreachable(error: unknown): TrackerError {
  const reason =
    (error instanceof HostError && reasons[error.code]) || (error as Error).message.replace(/\.$/, '');
  return new TrackerError('unreachable', `The tracker could not be reached: ${reason}.`, { cause: error });
}

export function malformed(what: string): TrackerError {
  return new TrackerError('malformed', `The tracker's response is not valid: ${what}.`);
}

export function refused(reason: string | undefined): TrackerError {
  return new TrackerError('refused', `The tracker refused: ${reason?.trim() || 'no reason given'}`);
}

const lossyUtf8 = new TextDecoder('utf-8', { ignoreBOM: true });

/** Truncates a tracker's text and replaces control characters, which could affect a terminal. */
export function displayText(bytes: Uint8Array): string {
  return lossyUtf8.decode(bytes.subarray(0, MAX_TEXT_LENGTH)).replace(/\p{Cc}/gu, ' ');
}
