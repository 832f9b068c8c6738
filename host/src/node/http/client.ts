/**
 * Sends one HTTP request with node:http. Node's `fetch` cannot choose the source address, check the server's
 * address or use a socket file, and it rejects the ports and malformed headers of some trackers and routers.
 */
import { once } from 'node:events';
import type { Agent, ClientRequest, IncomingMessage, RequestOptions } from 'node:http';
import { isIP, type Socket } from 'node:net';
import { pipeline, type Readable } from 'node:stream';
import { HostError, type HttpInit, type PlainResponse } from '../../host.ts';
import { hostErrorFrom } from '../errors.ts';
import { refusePublicAddress, refusePublicLookup } from '../net/offline.ts';
import { plainAddress } from '../net/tcp.ts';
import { connectToFile } from './socket-file.ts';

export interface HttpClientOptions {
  /** Blocks public addresses. */
  readonly isOffline: boolean;
  /** Source IP address for requests with `isFromOutgoingHost`. */
  readonly outgoingHostFor: (remoteHost: string) => string | undefined;
  /** See `NodeHostOptions.socketFile`. */
  readonly socketFile?: { readonly origin: string; readonly path: string } | undefined;
}

const DEFAULT_TIMEOUT_MS = 30_000;
const PART_BYTES = 65_536;
/** Shorter than the 5 s after which Node's server closes an idle connection. */
const IDLE_MS = 4_000;
/** Some web firewalls reject requests without these headers. */
const defaultHeaders = { accept: '*/*', 'user-agent': 'Skep' };
/** The Response constructor rejects a body for these statuses. */
const bodiless = new Set([204, 205, 304]);

/** Connection pools by protocol or socket file. Their idle connections do not keep the process alive. */
const agents = new Map<string, Agent>();

/** Implements `Http.fetch`. */
export async function fetchUrl(
  text: string,
  init: HttpInit | undefined,
  options: HttpClientOptions,
): Promise<Response> {
  const { status, body, rawHeaders } = await fetchPlain(text, init, options);
  return new Response(body, { status, headers: headersOf(rawHeaders) });
}

/** Implements `Http.fetchPlain`. */
export async function fetchPlain(
  text: string,
  init: HttpInit = {},
  options: HttpClientOptions,
): Promise<PlainResponse & Pick<IncomingMessage, 'rawHeaders'>> {
  const url = URL.parse(text);
  if (url?.protocol !== 'http:' && url?.protocol !== 'https:')
    throw new HostError('unreachable', 'Skep supports only HTTP and HTTPS URLs. Check the URL.');
  // Errors name only the origin, because the rest of a URL may be a secret.
  const action = `fetching ${url.origin}`;
  const { signal, timeoutMs = DEFAULT_TIMEOUT_MS } = init;
  const aborted = () => new HostError('closed', `the caller aborted the request to ${url.origin}`);
  if (signal?.aborted) throw aborted();

  let request: ClientRequest | undefined;
  let body: Readable | undefined;
  const head = Promise.withResolvers<IncomingMessage>();
  const fail = (error: unknown): void => {
    head.reject(error);
    body?.destroy(hostErrorFrom(error, action));
    request?.destroy();
  };
  const onAbort = () => fail(aborted());
  const onTimeout = () => {
    const advice = 'check that it is up, or allow more time';
    fail(
      new HostError('timeout', `${url.origin} did not answer within ${Math.round(timeoutMs)} ms; ${advice}`),
    );
  };
  let timer = timeoutMs < 2 ** 31 ? setTimeout(onTimeout, timeoutMs) : undefined;
  const progress = { sent: 0, received: 0 };
  const count = (way: keyof typeof progress) => (bytes: number) => {
    if (init.onProgress === undefined) return;
    progress[way] += bytes;
    timer?.refresh();
    init.onProgress({ ...progress });
  };
  signal?.addEventListener('abort', onAbort);
  const end = (): void => {
    clearTimeout(timer);
    timer = undefined;
    signal?.removeEventListener('abort', onAbort);
  };

  try {
    request = send(url, init, options).on('response', head.resolve).on('error', head.reject);
    if (init.bodyStream) writeStream(request, init.bodyStream, count('sent')).catch(fail);
    else writeBody(request, init, count('sent'));
    // After status 101, Node closes the connection without an error.
    request.on('close', () => head.reject(new HostError('reset', `${url.origin} sent no usable response`)));
    const incoming = await head.promise;
    const status = incoming.statusCode!;
    if (status < 200 || status > 599)
      throw new HostError('io', `${url.origin} sent the invalid status ${status}`);
    const { rawHeaders, headersDistinct } = incoming;
    const headers = { get: (name: string) => headersDistinct[name.toLowerCase()]?.join(', ') ?? null };
    const response = { ok: status < 300, status, headers, rawHeaders };
    if (bodiless.has(status)) {
      incoming.resume().on('close', end);
      return { ...response, body: null };
    }
    // The reader of the body receives its errors, but the reader may start later.
    body = decompressed(incoming)
      .on('error', () => {})
      .on('close', end);
    return { ...response, body: streamOf(body, action, count('received')) };
  } catch (error) {
    end();
    request?.destroy();
    throw hostErrorFrom(error, action);
  }
}

function send(url: URL, init: HttpInit, { isOffline, outgoingHostFor, socketFile }: HttpClientOptions) {
  const host = url.hostname.replace(/^\[|\]$/g, '');
  const file = init.socketFile ?? (url.origin === socketFile?.origin ? socketFile.path : undefined);
  const check = (ip: string): void => {
    if (isOffline) refusePublicAddress(ip);
    init.checkAddress?.(plainAddress(ip, 0).host);
  };
  if (isIP(host) !== 0) check(host);
  else if (isOffline) refusePublicLookup(host);
  const { method, body } = init;
  const length = body === undefined ? {} : { 'content-length': Buffer.byteLength(body) };
  const request = moduleOf(url).request({
    host,
    port: url.port,
    path: url.pathname + url.search,
    method,
    headers: { ...defaultHeaders, ...init.headers, ...length },
    // Node would keep the connection despite the header, because opentracker does not repeat it in its response.
    agent: init.headers?.connection === 'close' && file === undefined ? false : agentFor(url, file),
    family: init.family,
    ...(init.isFromOutgoingHost && sourceFor(host, outgoingHostFor(host))),
    // Some trackers and routers end their header lines with a bare line feed.
    insecureHTTPParser: true,
  });
  if (isIP(host) === 0) request.on('socket', (socket) => checkAddresses(socket, check));
  // If an upload fails just after the response has ended, Node has no listener for the socket's error, and would exit.
  request.on('socket', (socket) => request.reusedSocket || socket.on('error', () => {}));
  return request;
}

/** Stops without an error if the request has ended, or if the server has already answered. */
async function writeStream(
  request: ClientRequest,
  chunks: AsyncIterable<Uint8Array>,
  onSent: (bytes: number) => void,
): Promise<void> {
  let isOver = false;
  let resume = () => {};
  const stop = () => {
    isOver = true;
    resume();
  };
  request.on('drain', () => resume()).once('close', stop);
  // The body stays incomplete, so the connection must end with the answer.
  request.once('response', (response) => {
    stop();
    if (!request.writableEnded) response.once('close', () => request.destroy());
  });
  request.flushHeaders();
  // If a socket file refuses, the caller may send the same stream another way.
  await once(request, 'socket');
  for await (const chunk of chunks) {
    if (isOver) return;
    if (!request.write(chunk))
      await new Promise<void>((resolve) => {
        resume = resolve;
      });
    onSent(chunk.length);
  }
  if (!isOver) request.end();
}

/** To report its progress, this writes a large body in parts. */
function writeBody(
  request: ClientRequest,
  { body, onProgress }: HttpInit,
  onSent: (bytes: number) => void,
): void {
  if (onProgress === undefined || body === undefined || body.length <= PART_BYTES) {
    request.end(body);
    return;
  }
  const bytes = typeof body === 'string' ? Buffer.from(body) : body;
  const writeFrom = (at: number): void => {
    if (at >= bytes.length) {
      request.end();
      return;
    }
    const part = bytes.subarray(at, at + PART_BYTES);
    request.write(part, (error) => {
      if (error) return;
      onSent(part.length);
      writeFrom(at + part.length);
    });
  };
  writeFrom(0);
}

/**
 * Checks the addresses that the socket really uses, before it sends anything. A separate lookup would not do,
 * because a name server can change its answer.
 */
function checkAddresses(socket: Socket, check: (ip: string) => void): void {
  const closeIfRefused = (ip: string | undefined): void => {
    try {
      if (ip !== undefined) check(ip);
    } catch (error) {
      socket.destroy(error as Error);
    }
  };
  if (socket.connecting) socket.on('lookup', (_error, ip) => closeIfRefused(ip));
  else closeIfRefused(socket.remoteAddress);
}

/** Returns no source address if it has another address family than `host`. */
function sourceFor(host: string, outgoingHost = ''): RequestOptions {
  const family = isIP(outgoingHost);
  return family !== 0 && [0, family].includes(isIP(host)) ? { localAddress: outgoingHost, family } : {};
}

/** Uses `getBuiltinModule`, because an `import` would slow the start of programs that send no request. */
function moduleOf({ protocol }: URL) {
  return protocol === 'https:'
    ? process.getBuiltinModule('node:https')
    : process.getBuiltinModule('node:http');
}

function agentFor(url: URL, file: string | undefined): Agent {
  const key = file ?? url.protocol;
  const known = agents.get(key);
  if (known !== undefined) return known;
  const agent = new (moduleOf(url).Agent)({ keepAlive: true, timeout: IDLE_MS });
  if (file !== undefined)
    agent.createConnection = (_options, done) => {
      connectToFile(file).then((socket) => done?.(null, socket), done as (error: Error) => void);
      return undefined;
    };
  agents.set(key, agent);
  return agent;
}

function headersOf(rawHeaders: readonly string[]): Headers {
  const headers = new Headers();
  for (let at = 0; at < rawHeaders.length; at += 2) {
    try {
      headers.append(rawHeaders[at]!, rawHeaders[at + 1]!);
    } catch {
      // The lenient parser accepts header lines that `Headers` rejects.
    }
  }
  return headers;
}

function decompressed(incoming: IncomingMessage): Readable {
  if (!/^(x-)?gzip$|^deflate$/i.test(incoming.headers['content-encoding'] ?? '')) return incoming;
  return pipeline(incoming, process.getBuiltinModule('node:zlib').createUnzip(), () => {});
}

/** Reads `body` only as fast as the caller does, and converts its errors to HostErrors. */
function streamOf(
  body: Readable,
  action: string,
  onRead: (bytes: number) => void,
): ReadableStream<Uint8Array> {
  const chunks: AsyncIterator<Buffer> = body[Symbol.asyncIterator]();
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    const { done, value } = await chunks.next().catch((error) => {
      throw hostErrorFrom(error, action);
    });
    if (done) return controller.close();
    onRead(value.length);
    controller.enqueue(new Uint8Array(value.buffer, value.byteOffset, value.length));
  };
  return new ReadableStream({ pull, cancel: () => void body.destroy() }, { highWaterMark: 0 });
}
