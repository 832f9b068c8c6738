/**
 * Sends one announce or scrape to an HTTP tracker (BEP 3, 48; compact peer lists from BEP 23 and 7). Trackers
 * are untrusted, so the response size is limited and every field is validated.
 */

import {
  type Address,
  decodeCompactAddresses,
  formatIp,
  type Http,
  isHostName,
  type PlainResponse,
  parseIp,
} from '@skep/host';
import { readAtMost } from '@skep/host/bytes';
import { version } from '@skep/host/version';
import { webFetch } from '../../web/web-fetch.ts';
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
import {
  type AnnounceRequest,
  type AnnounceResponse,
  type CallOptions,
  DEFAULT_TIMEOUT_MS,
  displayText,
  MAX_PEERS,
  malformed,
  refused,
  type SwarmCounts,
  TrackerError,
  UNSUPPORTED,
  unreachable,
} from './messages.ts';

const MAX_RESPONSE_BYTES = 1024 * 1024;
const responseLimits = {
  maxBytes: MAX_RESPONSE_BYTES,
  allowTrailing: true,
  tolerant: true,
};
/** Max host names per peer list, so that a tracker cannot trigger thousands of DNS lookups. */
const MAX_NAMES = 8;
const MAX_TRACKER_ID_BYTES = 256;
const USER_AGENT = `Skep/${version}`;

/** Rejects with TrackerError. */
export async function announceOverHttp(
  http: Http,
  url: string,
  request: AnnounceRequest,
  options: CallOptions = {},
): Promise<AnnounceResponse> {
  return call(http, announceUrl(url, request), parseAnnounceResponse, options);
}

/** Rejects with TrackerError. The code is `unsupported` if no scrape URL follows from `url` (BEP 48). */
export async function scrapeOverHttp(
  http: Http,
  url: string,
  infoHash: Uint8Array,
  options: CallOptions,
): Promise<SwarmCounts> {
  const [, start, rest] = /^([^/]*\/\/[^?]*\/)announce([^#]*)/.exec(url.trim()) ?? [];
  if (rest === undefined)
    throw new TrackerError('unsupported', 'The tracker offers no scrape, because its URL lacks /announce.');
  const target = `${start}scrape${rest}${rest.includes('?') ? '&' : '?'}info_hash=${percentEncode(infoHash)}`;
  return call(http, target, (body) => parseScrapeResponse(body, infoHash), options);
}

async function call<T>(
  http: Http,
  target: string,
  parse: (body: Uint8Array) => T,
  options: CallOptions,
): Promise<T> {
  const timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS;
  // Announces are minutes apart, and some trackers mark the end of a response only by closing the connection.
  const headers = { 'user-agent': USER_AGENT, 'accept-encoding': 'gzip', connection: 'close' };
  const { signal, family, onAddress } = options;
  let response: PlainResponse;
  let body: Uint8Array | undefined;
  try {
    response = await webFetch(http, target, {
      timeoutMs,
      signal,
      headers,
      family,
      onAddress,
      isFromOutgoingHost: true,
    });
    body = await readAtMost(response.body, MAX_RESPONSE_BYTES);
  } catch (error) {
    throw unreachable(error);
  }
  if (body === undefined)
    throw new TrackerError('too-large', `The tracker's response is larger than ${MAX_RESPONSE_BYTES} bytes.`);
  try {
    const answer = parse(body);
    if (response.ok) return answer;
  } catch (error) {
    if (response.ok || (error as TrackerError).code === 'refused') throw error;
  }
  const advice =
    response.status === 401 ? ' Add a user name and password to the URL: http://NAME:PASSWORD@HOST/…' : '';
  throw new TrackerError('http-status', `The tracker returned HTTP status ${response.status}.${advice}`);
}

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

/** Throws TrackerError `malformed`, or `refused` if the response has a failure reason. */
function readAnswer(body: Uint8Array): BencodeDict {
  const value = decodeResponse(body);
  if (value === undefined) throw malformed('it is not bencoded. Check the URL');
  const answer = dictOf(value);
  if (answer === undefined) throw malformed('it is not a dictionary');
  const failure = answer.get('failure reason');
  // Some trackers send a failure reason of 0 in successful responses.
  if (
    bytesOf(failure) !== undefined ||
    (failure !== undefined && !answer.has('peers') && !answer.has('peers6'))
  )
    throw refused(readText(answer, 'failure reason'));
  return answer;
}

/** A torrent that the tracker leaves out has no peers. */
function parseScrapeResponse(body: Uint8Array, infoHash: Uint8Array): SwarmCounts {
  const files = dictOf(readAnswer(body).get('files'));
  if (files === undefined) throw malformed('it lists no torrents');
  const counts = dictOf(files.get(String.fromCharCode(...infoHash))) ?? new Map();
  const [seeds = 0, leeches = 0] = ['complete', 'incomplete'].map((field) => readCount(counts, field));
  return { seeds, leeches, downloads: readCount(counts, 'downloaded') };
}

/** Throws TrackerError `malformed` or `refused`. */
export function parseAnnounceResponse(body: Uint8Array): AnnounceResponse {
  const answer = readAnswer(body);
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

/** Returns undefined if the body is incomplete or not bencoded. */
function decodeResponse(body: Uint8Array): BencodeValue | undefined {
  try {
    return decodeBencode(body, responseLimits).value;
  } catch {
    return undefined;
  }
}

/** Reads a peer list in compact or dictionary form. Skips invalid entries. */
function readPeers(value: BencodeValue | undefined, family: 4 | 6): Address[] {
  if (value instanceof Uint8Array) {
    return decodeCompactAddresses(value.subarray(0, MAX_PEERS * (family === 4 ? 6 : 18)), family);
  }
  const peers: Address[] = [];
  let names = 0;
  for (const entry of (listOf(value) ?? []).slice(0, MAX_PEERS)) {
    const peer = dictOf(entry);
    const host = readHost(peer?.get('ip'));
    const number = numberOf(peer?.get('port'));
    // A tracker may store ports as signed 16-bit numbers.
    const port = number < 0 && number >= -32_768 ? number + 65_536 : number;
    if (!(port > 0 && port < 65_536)) continue;
    const ip = parseIp(host);
    if (ip !== undefined) peers.push({ host: formatIp(ip), port });
    else if (isHostName(host) && names++ < MAX_NAMES) peers.push({ host, port });
  }
  return peers;
}

/** Reads a host as C programs do: it ends at a zero byte, and `127.1` or `2130706433` is an IPv4 address. */
function readHost(value: BencodeValue | undefined): string {
  const [host = ''] = (textOf(value) ?? '').split('\0', 1);
  return (/^\d[\da-fx.]{0,31}$/i.test(host) && URL.parse(`http://${host}`)?.hostname) || host;
}

/** Reads an integer, even if it was sent as text. Returns NaN if it is missing or invalid. */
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

function readText(answer: BencodeDict, field: string): string | undefined {
  const bytes = bytesOf(answer.get(field));
  return bytes && displayText(bytes);
}

/** Percent-encodes raw bytes. `encodeURIComponent` would convert them to UTF-8 first. */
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
