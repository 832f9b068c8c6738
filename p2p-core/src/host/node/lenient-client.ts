/**
 * The HTTP client for `HttpInit.isLenient`. Unlike `fetch`, it accepts credentials in URLs, any port and
 * malformed responses, all of which occur with real trackers.
 */
import { X509Certificate } from 'node:crypto';
import { connect, isIP, type LookupFunction, type Socket } from 'node:net';
import type { PeerCertificate } from 'node:tls';
import { domainToASCII } from 'node:url';
import { promisify } from 'node:util';
import { constants, inflateRaw } from 'node:zlib';
import { hostOf, isLoopback, parseUrl } from '../address.ts';
import type { HttpInit } from '../host.ts';
import { HostError } from '../host.ts';
import { LenientResponse } from './lenient-response.ts';
import { checkedLookup } from './offline.ts';

export interface HttpClientOptions {
  /** Blocks public addresses. */
  readonly isOffline: boolean;
  /** Source IP address for requests with `isLenient` or `isFromOutgoingHost`. */
  readonly outgoingHost: string | undefined;
  /** See `NodeHostOptions.socketFile`. Lenient requests never use it. */
  readonly socketFile?: { readonly origin: string; readonly path: string } | undefined;
}

const MAX_REDIRECTS = 10;
const MAX_BODY_BYTES = 2 * 1024 * 1024;
/** Silence after which `HttpInit.isComplete` may end a response. */
const PAUSE_MS = 500;
const NO_LOCAL_REQUEST =
  'blocked to protect local programs: the path of a tracker on this computer must begin with /announce and contain no ".."';

/** Sends a GET request and follows redirects. Rejects with the abort reason if `signal` aborts. */
export async function fetchLeniently(
  url: string,
  init: HttpInit,
  signal: AbortSignal,
  { isOffline, outgoingHost }: HttpClientOptions,
): Promise<Response> {
  let target = parseUrl(escapePath(url));
  if (target === null) throw new HostError('io', 'the URL is not valid');
  const cookies = new Map<string, string>();
  for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
    const lookup = isOffline ? await checkedLookup(hostOf(target, 'hostname'), signal) : undefined;
    signal.throwIfAborted();
    const { status, headers, body } = await exchange(openSocket(target, outgoingHost, lookup, init.family), {
      url: target,
      init:
        cookies.size === 0
          ? init
          : { ...init, headers: { ...init.headers, Cookie: [...cookies.values()].join('; ') } },
      signal,
    });
    const location = headers.get('location');
    if (status < 300 || status >= 400 || location === null) {
      const isBodyless = status === 204 || status === 205 || status === 304;
      return new Response(isBodyless ? null : await decompress(body), { status, headers });
    }
    const next = redirect(target, location);
    // Some servers repeat a redirect until the client returns their cookie.
    for (const cookie of headers.getSetCookie())
      cookies.set(cookie.split('=', 1)[0]!, cookie.split(';', 1)[0]!);
    if (next.origin !== target.origin) cookies.clear();
    target = next;
  }
  throw new HostError('unreachable', `the server redirects more than ${MAX_REDIRECTS} times`);
}

/** Hides `\` and `%2e` from `URL`, which reads them as `/` and `.`. `unescapePath` restores them. */
function escapePath(url: string): string {
  return url.replace(
    /^((?:https?:)?\/{2,}[^/\\?#]*[/\\]?)?([^#]*)/i,
    (_, origin = '', path: string) => origin + path.replace(/[%\\]/g, encodeURIComponent),
  );
}

/** Restores the visible ASCII characters that `escapePath` or `URL` escaped in a path or query. */
function unescapePath(path: string): string {
  return path.replace(/%(?!20|7F)[2-7][\dA-F]/g, decodeURIComponent);
}

/** Rejects `..` in any spelling, because the server may resolve it and leave /announce. */
function isAnnouncePath(path: string): boolean {
  return /^\/(announce|scrape([/?.]|$))/.test(path) && !/(\.|%2e){2}(?![\w-])/i.test(path);
}

/** Returns the socket options that choose the two ends of a connection to `url`. */
export function endsOf(url: URL, outgoingHost: string | undefined, wantedFamily?: HttpInit['family']) {
  const host = hostOf(url, 'hostname').replace(/^\[|\]$/g, '');
  const family = isIP(outgoingHost ?? '');
  // The source and destination must have the same address family.
  const isPossible = family !== 0 && [0, family].includes(isIP(host));
  return isPossible ? { host, localAddress: outgoingHost, family } : { host, family: wantedFamily };
}

function openSocket(
  url: URL,
  outgoingHost: string | undefined,
  lookup: LookupFunction | undefined,
  wantedFamily: HttpInit['family'],
): Socket {
  const { host, ...origin } = endsOf(url, outgoingHost, wantedFamily);
  if (url.protocol === 'http:') return connect({ host, port: Number(url.port || 80), lookup, ...origin });
  const servername = isIP(host) === 0 ? host : '';
  return process
    .getBuiltinModule('node:tls')
    .connect({ host, port: Number(url.port || 443), servername, lookup, checkServerIdentity, ...origin });
}

/** Node's check rejects all names that browsers reject, such as `tracker.1`. OpenSSL checks those. */
export function checkServerIdentity(name: string, certificate: PeerCertificate): Error | undefined {
  const isMatch = domainToASCII(name) === '' && new X509Certificate(certificate.raw).checkHost(name);
  return isMatch ? undefined : process.getBuiltinModule('node:tls').checkServerIdentity(name, certificate);
}

interface RawResponse {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Buffer<ArrayBuffer>;
}

function exchange(
  socket: Socket,
  { url, init, signal }: { readonly url: URL; readonly init: HttpInit; readonly signal: AbortSignal },
): Promise<RawResponse> {
  return new Promise((resolve, reject) => {
    const raw = new LenientResponse();
    const giveUp = (): void => {
      socket.destroy();
    };
    signal.addEventListener('abort', giveUp);
    let failure: unknown = new HostError('reset', 'the server closed the connection without a response');
    socket.on('error', (error) => {
      failure = error;
    });
    socket.on('data', (bytes: Buffer) => {
      try {
        if (raw.push(bytes)) socket.destroy();
      } catch (error) {
        socket.destroy(error as HostError);
      }
    });
    socket.setTimeout(PAUSE_MS).on('timeout', async () => {
      const body = await decompress(raw.body ?? Buffer.alloc(0)).catch(() => undefined);
      if (body !== undefined && init.isComplete?.(body)) socket.destroy();
    });
    socket.on('close', () => {
      signal.removeEventListener('abort', giveUp);
      raw.end();
      const { status, headers, body } = raw;
      if (signal.aborted) reject(signal.reason);
      // A truncated response may still be usable.
      else if (body !== undefined) resolve({ status, headers, body });
      else reject(failure);
    });
    socket.once('connect', () => {
      if (isLoopback(socket.remoteAddress ?? '') && !isAnnouncePath(unescapePath(url.pathname)))
        socket.destroy(new HostError('permission', NO_LOCAL_REQUEST));
      else socket.write(requestHead(url, init));
    });
  });
}

function requestHead(url: URL, init: HttpInit): string {
  // Some web firewalls reject requests without these `Accept` headers.
  const headers: Record<string, string> = {
    Host: hostOf(url),
    Accept: '*/*',
    'Accept-Encoding': 'gzip',
    ...init.headers,
    Connection: 'close',
  };
  if (url.username !== '' || url.password !== '') {
    const credentials = `${url.username}:${url.password}`.replace(/%([\da-f]{2})/gi, (_, hex) =>
      String.fromCharCode(Number.parseInt(hex, 16)),
    );
    headers.Authorization = `Basic ${btoa(credentials)}`;
  }
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return `GET ${unescapePath(url.pathname + url.search)} HTTP/1.1\r\n${lines.join('')}\r\n`;
}

function redirect(from: URL, location: string): URL {
  // A header has one character per byte. `URL` would encode each of them as UTF-8.
  const ascii = escapePath(location).replace(
    /[\x80-\xff]/g,
    (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`,
  );
  const to = parseUrl(ascii, from.href);
  if (to?.protocol !== 'http:' && to?.protocol !== 'https:')
    throw new HostError('unreachable', 'the server redirects to a URL that is neither http nor https');
  if (to.origin === from.origin) {
    to.username = from.username;
    to.password = from.password;
  }
  return to;
}

/** Detects compression from the first bytes, because some servers send a wrong Content-Encoding or none. */
async function decompress(body: Buffer<ArrayBuffer>): Promise<Buffer<ArrayBuffer>> {
  const isGzip = body[0] === 0x1f && body[1] === 0x8b;
  // The mask leaves out the window size (RFC 1950, section 2.2).
  const isDeflate = body.length > 1 && (body[0]! & 0x8f) === 8 && body.readUInt16BE(0) % 31 === 0;
  if (!isGzip && !isDeflate) return body;
  // Skip the header and use `inflateRaw`, which unlike gunzip ignores bytes after the data. Z_SYNC_FLUSH
  // accepts truncated input.
  return inflated(body.subarray(isGzip ? gzipHeaderLength(body) : 2), {
    maxOutputLength: MAX_BODY_BYTES,
    finishFlush: constants.Z_SYNC_FLUSH,
  });
}

/** Length of the gzip header, including its optional fields (RFC 1952, section 2.3). */
function gzipHeaderLength(body: Buffer): number {
  const [hasCrc, hasExtra, hasName, hasComment] = [2, 4, 8, 16].map((flag) => ((body[3] ?? 0) & flag) !== 0);
  let length = hasExtra && body.length >= 12 ? 12 + body.readUInt16LE(10) : 10;
  for (const hasText of [hasName, hasComment]) if (hasText) length = body.indexOf(0, length) + 1;
  return hasCrc ? length + 2 : length;
}

const inflated = promisify<Buffer, object, Buffer<ArrayBuffer>>(inflateRaw);
