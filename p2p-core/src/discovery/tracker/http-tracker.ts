/**
 * One announce to an HTTP tracker (BEP 3, compact answers by BEP 23 and BEP 7): the request as a URL, and the
 * answer as values. Trackers are strangers: answers are bounded before they are read, and every field is checked.
 */
import { concatBytes } from '../../bytes.ts';
import { decodeCompactAddresses, formatIp, isHostName, parseIp } from '../../host/address.ts';
import { type Address, HostError, type HostErrorCode, type Http } from '../../host/host.ts';
import {
  type BencodeDict,
  type BencodeValue,
  bytesOf,
  decodeBencode,
  dictOf,
  integerOf,
  listOf,
  textOf,
} from '../../wire/bencode.ts';

export type AnnounceEvent = 'started' | 'completed' | 'stopped';

export interface AnnounceRequest {
  /** 20 bytes. */
  readonly infoHash: Uint8Array;
  /** 20 bytes. */
  readonly peerId: Uint8Array;
  /** Where this peer accepts connections. */
  readonly port: number;
  readonly uploadedBytes: number;
  readonly downloadedBytes: number;
  readonly leftBytes: number;
  readonly event?: AnnounceEvent;
  /** How many peers to send at most; the tracker may send fewer. */
  readonly peersWanted?: number;
  /** Tells this peer from others behind one address; the same for every announce. */
  readonly key?: string;
  /** What the tracker's last answer gave, to be sent back. */
  readonly trackerId?: Uint8Array;
}

export interface AnnounceResponse {
  /** The host of a few may be a name, which must be resolved first. */
  readonly peers: readonly Address[];
  /** When to announce again; undefined if the tracker gave no usable interval. */
  readonly intervalMs?: number;
  /** Not to be announced to more often. */
  readonly minIntervalMs?: number;
  readonly seeds?: number;
  readonly leeches?: number;
  readonly warning?: string;
  readonly trackerId?: Uint8Array;
}

export type TrackerErrorCode =
  | 'unsupported'
  | 'unreachable'
  | 'http-status'
  | 'too-large'
  | 'malformed'
  | 'refused';

/** An announce that failed; `refused` carries the tracker's own reason. */
export class TrackerError extends Error {
  readonly code: TrackerErrorCode;
  constructor(code: TrackerErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'TrackerError';
    this.code = code;
  }
}

const MAX_RESPONSE_BYTES = 1024 * 1024;
const ANSWER_LIMITS = {
  maxBytes: MAX_RESPONSE_BYTES,
  maxDepth: 10,
  maxTokens: 100_000,
  allowTrailing: true,
  tolerant: true,
};
/** In each of the two lists of an answer. */
const MAX_PEERS = 2000;
/** So that a stranger cannot make us look up thousands of them. */
const MAX_NAMES = 8;
const MAX_TEXT_LENGTH = 300;
const MAX_TRACKER_ID_BYTES = 256;
const DEFAULT_TIMEOUT_MS = 45_000;
const USER_AGENT = 'Skep/0.1.0';

/**
 * Announces to the tracker at `url`. Rejects with TrackerError: `unsupported` (no http or https URL), `unreachable`
 * (no answer in time; aborted), `http-status`, `too-large`, `malformed`, `refused` (the tracker's failure reason).
 */
export async function announce(
  http: Http,
  url: string,
  request: AnnounceRequest,
  options: { readonly timeoutMs?: number; readonly signal?: AbortSignal } = {},
): Promise<AnnounceResponse> {
  const timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS;
  const target = announceUrl(url, request);
  const headers = { 'User-Agent': USER_AGENT };
  let response: Response;
  let body: Uint8Array;
  try {
    response = await http.fetch(target, { timeoutMs, signal: options.signal, headers, isLenient: true });
    body = await readBounded(response);
  } catch (error) {
    if (error instanceof TrackerError) throw error;
    throw new TrackerError('unreachable', `The tracker could not be reached: ${reasonOf(error)}.`, {
      cause: error,
    });
  }
  try {
    const answer = parseAnnounceResponse(body);
    if (response.ok) return answer;
  } catch (error) {
    if (response.ok || (error as TrackerError).code === 'refused') throw error;
  }
  const advice =
    response.status === 401 ? ' It wants a user name and password: http://NAME:PASSWORD@HOST/…' : '';
  throw new TrackerError('http-status', `The tracker answered with HTTP status ${response.status}.${advice}`);
}

const REASONS: Partial<Record<HostErrorCode, string>> = {
  refused: 'nothing listens there',
  timeout: 'it did not answer in time',
  reset: 'it closed the connection',
  'name-not-found': 'its host name could not be looked up',
  untrusted: 'its certificate is not trusted. If you trust it, name its file in NODE_EXTRA_CA_CERTS',
};

function reasonOf(error: unknown): string {
  return (error instanceof HostError && REASONS[error.code]) || (error as Error).message.replace(/\.$/, '');
}

export const UNSUPPORTED = 'Skep can use only trackers with http and https URLs.';

/** The URL of an announce (BEP 3, "Trackers"). Throws TrackerError `unsupported`. */
export function announceUrl(url: string, request: AnnounceRequest): string {
  if (!isHttpTracker(url)) {
    throw new TrackerError('unsupported', UNSUPPORTED);
  }
  const [base = ''] = url.trim().split('#', 1);
  const parameters = [
    `info_hash=${percentEncode(request.infoHash)}`,
    `peer_id=${percentEncode(request.peerId)}`,
    `port=${request.port}`,
    `uploaded=${request.uploadedBytes}`,
    `downloaded=${request.downloadedBytes}`,
    `left=${request.leftBytes}`,
    'compact=1',
  ];
  if (request.event !== undefined) parameters.push(`event=${request.event}`);
  if (request.peersWanted !== undefined) parameters.push(`numwant=${request.peersWanted}`);
  if (request.key !== undefined) parameters.push(`key=${encodeURIComponent(request.key)}`);
  if (request.trackerId !== undefined) parameters.push(`trackerid=${percentEncode(request.trackerId)}`);
  return `${base}${base.includes('?') ? '&' : '?'}${parameters.join('&')}`;
}

/** Whether this client can announce to `url`. */
export function isHttpTracker(url: string): boolean {
  return /^\s*https?:\/\//i.test(url) && URL.canParse(url);
}

/** Reads a tracker's answer. Throws TrackerError `malformed`, or `refused` if it is a failure reason. */
export function parseAnnounceResponse(body: Uint8Array): AnnounceResponse {
  let answer: BencodeDict | undefined;
  try {
    answer = dictOf(decodeBencode(body, ANSWER_LIMITS).value);
  } catch {
    throw malformed('it is not in the format of trackers. Check the URL');
  }
  if (answer === undefined) throw malformed('it is not a dictionary');
  const failure = answer.get('failure reason');
  // Some trackers send the number 0 beside their peers to mean success.
  if (bytesOf(failure) !== undefined || (failure !== undefined && !answer.has('peers'))) {
    const reason = readText(answer, 'failure reason') || 'it gives no reason';
    throw new TrackerError('refused', `The tracker refused: ${reason}`);
  }
  const trackerId = bytesOf(answer.get('tracker id'));
  return {
    peers: [...readPeers(answer.get('peers'), 4), ...readPeers(answer.get('peers6'), 6)],
    intervalMs: readSeconds(answer, 'interval'),
    minIntervalMs: readSeconds(answer, 'min interval'),
    seeds: readCount(answer, 'complete'),
    leeches: readCount(answer, 'incomplete'),
    warning: readText(answer, 'warning message'),
    trackerId: trackerId !== undefined && trackerId.length <= MAX_TRACKER_ID_BYTES ? trackerId : undefined,
  };
}

/** All usable peers in `value`: compact addresses of `family`, or dictionaries with an address each. */
function readPeers(value: BencodeValue | undefined, family: 4 | 6): Address[] {
  if (value instanceof Uint8Array) {
    return decodeCompactAddresses(value.subarray(0, MAX_PEERS * (family === 4 ? 6 : 18)), family);
  }
  const peers: Address[] = [];
  let names = 0;
  for (const entry of (listOf(value) ?? []).slice(0, MAX_PEERS)) {
    const peer = dictOf(entry);
    const host = textOf(peer?.get('ip')) ?? '';
    const port = numberOf(peer?.get('port'));
    if (!(port > 0 && port < 65_536)) continue;
    const ip = parseIp(host);
    if (ip !== undefined) peers.push({ host: formatIp(ip), port });
    else if (names++ < MAX_NAMES && isHostName(host)) peers.push({ host, port });
  }
  return peers;
}

/** A whole number, also one that was sent as text; NaN if it is none. */
function numberOf(value: BencodeValue | undefined): number {
  return Math.trunc(Number(integerOf(value) ?? textOf(value)));
}

function readSeconds(answer: BencodeDict, field: string): number | undefined {
  const seconds = numberOf(answer.get(field));
  return seconds > 0 && seconds < 2 ** 31 ? seconds * 1000 : undefined;
}

function readCount(answer: BencodeDict, field: string): number | undefined {
  const count = numberOf(answer.get(field));
  return count >= 0 && count < 2 ** 31 ? count : undefined;
}

const lossyUtf8 = new TextDecoder('utf-8', { ignoreBOM: true });

/** A text to show: bounded, and without what would move a terminal's cursor. */
function readText(answer: BencodeDict, field: string): string | undefined {
  const bytes = bytesOf(answer.get(field));
  if (bytes === undefined) return undefined;
  return lossyUtf8.decode(bytes.subarray(0, MAX_TEXT_LENGTH)).replace(/\p{Cc}/gu, ' ');
}

/** The body, given up as soon as it is longer than an honest tracker's would be. */
async function readBounded(response: Response): Promise<Uint8Array> {
  if (response.body === null) return new Uint8Array();
  const reader: ReadableStreamDefaultReader<Uint8Array> = response.body.getReader();
  const parts: Uint8Array[] = [];
  let length = 0;
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return concatBytes(parts);
    length += value.length;
    if (length > MAX_RESPONSE_BYTES) {
      await reader.cancel();
      throw new TrackerError('too-large', `The tracker's answer is longer than ${MAX_RESPONSE_BYTES} bytes.`);
    }
    parts.push(value);
  }
}

/** Each byte as itself if a URL may hold it, else as %XX; unlike encodeURIComponent not by way of UTF-8. */
function percentEncode(bytes: Uint8Array): string {
  let text = '';
  for (const byte of bytes) {
    const character = String.fromCharCode(byte);
    text += /[A-Za-z0-9._~-]/.test(character)
      ? character
      : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`;
  }
  return text;
}

function malformed(what: string): TrackerError {
  return new TrackerError('malformed', `The tracker's answer is not valid: ${what}.`);
}
