/** Adapts node:http to Fetch API handlers. Request and response bodies are streamed. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { formatAddress } from '../address.ts';
import type { Address, HttpHandler, HttpServer, HttpServerOptions } from '../host.ts';
import { FairQueue, noteAccepted } from './fair-queue.ts';
import { clientOf, HttpConnections, hasBody } from './http-connections.ts';
import { listenAtFile } from './socket-file.ts';
import { listening, plainAddress } from './tcp.ts';
import { TlsGate } from './tls-gate.ts';

const LOOPBACK = '127.0.0.1';
/** Maximum bytes of an unread request body to drain, so that the client can still receive the response. */
const DISCARD_BYTES = 16 * 2 ** 20;
/** Tiny chunks are expensive to parse. After this many, their average size must reach `MIN_CHUNK_BYTES`. */
const FREE_CHUNKS = 100;
const MIN_CHUNK_BYTES = 64;
/** Each header takes about 300 bytes of memory, however short it is. Browsers send about 20. */
const MAX_HEADERS = 64;
/** `URLSearchParams` catches an exception for each name or value with an invalid escape. Thousands take 60 ms. */
const MAX_QUERY_PARAMETERS = 256;
/** Allows only short ASCII hosts, because a long international name takes milliseconds to parse. */
const PLAIN_ORIGIN = /^https?:\/\/[\w.:[\]-]{1,260}(\/|$)/i;

/**
 * Starts a server at an address or at the path of a socket file. If the handler throws, passes the error to
 * `report` and responds with status 500.
 */
export async function serveHttp(
  local: Address | string,
  handler: HttpHandler,
  report: (error: unknown) => void,
  { tls, maxConnections, callerOf }: HttpServerOptions = {},
): Promise<HttpServer> {
  const queue = new FairQueue();
  const onRequest = (request: IncomingMessage, response: ServerResponse): void => {
    const lane = laneOf(request, callerOf);
    if (!connections.serve(request, response, lane)) return;
    // A response has no socket while an earlier request on the same connection is still open.
    const isPipelined = response.socket === null;
    if (isPipelined && queue.isOverloaded) return void request.socket.destroy();
    limitTinyChunks(request);
    const onBlocked = () => connections.noteBlocked(response);
    const serving = { handler, report, onBlocked, scheme: tls === undefined ? 'http' : 'https' };
    const start = (): void => {
      if (request.destroyed || request.socket.destroyed) return;
      answer(request, response, serving).catch((error: unknown) => {
        report(error);
        response.destroy();
      });
    };
    const remove = queue.add(lane, start, () => request.socket.destroy());
    request.once('close', remove);
  };
  // Load the HTTP module with `getBuiltinModule`. An `import` would also load Node's fetch, which slows
  // startup.
  const { getBuiltinModule } = process;
  // Node would itself answer requests without `Host` or with an unknown `Expect`, outside the limits of
  // `connections`. This option and the 'checkExpectation' listener pass them to `onRequest` instead.
  const options = { requireHostHeader: false };
  const server = getBuiltinModule('node:http').createServer(options, onRequest);
  server.maxHeadersCount = MAX_HEADERS;
  server.on('checkExpectation', onRequest);
  const connections = new HttpConnections(maxConnections);
  // Node's own listener starts the HTTP parser, which has to wait for the TLS handshake.
  const parsers = server.listeners('connection');
  const parse = (socket: Socket): void => {
    for (const parser of parsers) parser.call(server, socket);
    connections.parseInParts(socket);
  };
  const gate = tls && new TlsGate(tls);
  let accepted = 0;
  server.removeAllListeners('connection').on('connection', (socket: Socket) => {
    // The clients of a socket file have no address, but `connections` tells sockets apart by theirs.
    if (typeof local === 'string')
      Object.defineProperties(socket, {
        remoteAddress: { value: LOOPBACK },
        remotePort: { value: ++accepted },
      });
    // Node removes its own listener at a CONNECT request. A failed write would then end the process.
    socket.on('error', () => {});
    noteAccepted();
    connections.add(socket);
    if (socket.destroyed) return;
    if (gate === undefined) parse(socket);
    else gate.accept(socket, parse);
  });
  await (typeof local === 'string' ? listenAtFile(server, local) : listening(server, local));
  server.on('error', report);
  server.on('clientError', handleClientError);
  const { address = LOOPBACK, port = 0 } = server.address() as Partial<AddressInfo>;
  let closed: Promise<void> | undefined;
  const close = (): Promise<void> => {
    closed ??= new Promise((resolve) => {
      server.close(() => resolve());
      connections.destroy();
    });
    return closed;
  };
  return { local: plainAddress(address, port), close };
}

/** The address is not enough to tell callers apart, because the nodes of a local cluster share one. */
function laneOf({ socket, headers }: IncomingMessage, callerOf: HttpServerOptions['callerOf']): string {
  const caller = headers.authorization === undefined ? undefined : callerOf?.(headers.authorization);
  return caller === undefined ? clientOf(socket) : `caller ${caller}`;
}

/** Counts chunks as Node parses them, because Node buffers them until the handler reads the body. */
function limitTinyChunks(request: IncomingMessage): void {
  const push = request.push.bind(request);
  let chunks = 0;
  let bytes = 0;
  request.push = (chunk: Uint8Array | null) => {
    bytes += chunk?.length ?? 0;
    if (chunk === null || ++chunks <= FREE_CHUNKS || bytes >= chunks * MIN_CHUNK_BYTES) return push(chunk);
    request.destroy();
    return false;
  };
}

interface Serving {
  readonly handler: HttpHandler;
  readonly report: (error: unknown) => void;
  readonly scheme: string;
  /** Called when the response has to wait for the client to read. */
  readonly onBlocked: () => void;
}

async function answer(incoming: IncomingMessage, outgoing: ServerResponse, serving: Serving): Promise<void> {
  const { handler, report, scheme } = serving;
  const gone = new AbortController();
  outgoing.on('close', () => gone.abort());
  // Ignore errors, because the 'close' listener already handles broken connections.
  incoming.on('error', () => {});
  outgoing.on('error', () => {});
  const body = new RequestBody(incoming);
  const request = makeRequest(incoming, scheme, body.stream, gone.signal);
  if (request === undefined) {
    body.drop();
    return sendProblem(outgoing, 400, 'the request line or a header is invalid');
  }
  const { remoteAddress, remotePort } = incoming.socket;
  let response: Response;
  try {
    response = await handler(request, plainAddress(remoteAddress ?? '0.0.0.0', remotePort ?? 0));
  } catch (error) {
    // Do not report errors caused by a client that disconnected while sending its body.
    if (incoming.destroyed && !incoming.complete) return;
    report(error);
    return sendProblem(outgoing, 500, 'the server could not handle the request; see its log');
  } finally {
    body.drop();
  }
  await send(response, outgoing, incoming.method === 'HEAD', serving);
}

/** Streams a request body with back-pressure. */
class RequestBody {
  readonly stream: ReadableStream<Uint8Array>;
  readonly #incoming: IncomingMessage;
  #isWanted = true;
  #droppedBytes = 0;

  constructor(incoming: IncomingMessage) {
    this.#incoming = incoming;
    this.stream = new ReadableStream(
      {
        start: (controller) => this.#feed(controller),
        pull: () => void incoming.resume(),
        cancel: () => this.drop(),
      },
      { highWaterMark: 0 },
    );
  }

  /**
   * Drains the rest of the body, up to a limit. Many clients read the response only after sending everything.
   */
  drop(): void {
    this.#isWanted = false;
    this.#incoming.resume();
  }

  #feed(controller: ReadableStreamDefaultController<Uint8Array>): void {
    const incoming = this.#incoming;
    incoming.on('data', (chunk: Uint8Array) => {
      if (this.#isWanted) {
        incoming.pause();
        controller.enqueue(chunk);
        return;
      }
      this.#droppedBytes += chunk.length;
      if (this.#droppedBytes > DISCARD_BYTES) incoming.destroy();
    });
    incoming.pause();
    incoming.on('end', () => {
      if (this.#isWanted) controller.close();
    });
    incoming.on('close', () => {
      if (this.#isWanted && !incoming.complete)
        controller.error(new Error('The request body is incomplete.'));
    });
  }
}

/** Builds a Fetch API Request. Returns undefined if the method, URL or headers are not valid for it. */
function makeRequest(
  incoming: IncomingMessage,
  scheme: string,
  body: ReadableStream<Uint8Array>,
  signal: AbortSignal,
): Request | undefined {
  const { localAddress, localPort } = incoming.socket;
  const own = formatAddress(plainAddress(localAddress ?? LOOPBACK, localPort ?? 80));
  const target = incoming.url ?? '/';
  if (target.split('&', MAX_QUERY_PARAMETERS + 1).length > MAX_QUERY_PARAMETERS) return undefined;
  try {
    const headers = new Headers();
    for (let at = 0; at + 1 < incoming.rawHeaders.length; at += 2)
      headers.append(incoming.rawHeaders[at]!, incoming.rawHeaders[at + 1]!);
    const url = target.startsWith('/') ? `${scheme}://${incoming.headers.host ?? own}${target}` : target;
    if (!PLAIN_ORIGIN.test(url)) return undefined;
    const method = incoming.method ?? 'GET';
    const carried = hasBody(incoming) ? { body, duplex: 'half' as const } : {};
    return new Request(url, { method, headers, signal, ...carried });
  } catch {
    return undefined;
  }
}

async function send(
  response: Response,
  outgoing: ServerResponse,
  head: boolean,
  { report, onBlocked }: Serving,
): Promise<void> {
  if (outgoing.destroyed || head || response.body === null) {
    await response.body?.cancel();
    if (!outgoing.destroyed) writeHead(response, outgoing).end();
    return;
  }
  const reader = response.body.getReader();
  // Send the headers now, because the first chunk of a stream may take a long time.
  writeHead(response, outgoing).flushHeaders();
  const leave = (): void => void reader.cancel().catch(() => {});
  outgoing.on('close', leave);
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) break;
      if (outgoing.write(value)) continue;
      onBlocked();
      await drained(outgoing);
    }
    outgoing.off('close', leave);
    outgoing.end();
  } catch (error) {
    outgoing.off('close', leave);
    // The status is already sent, so only a broken connection can signal the incomplete body.
    report(error);
    outgoing.destroy();
  }
}

function writeHead(response: Response, outgoing: ServerResponse): ServerResponse {
  outgoing.statusCode = response.status;
  if (response.statusText !== '') outgoing.statusMessage = response.statusText;
  for (const [name, value] of response.headers)
    if (name === 'set-cookie') outgoing.appendHeader(name, value);
    else outgoing.setHeader(name, value);
  return outgoing;
}

/** Resolves when the connection drains or closes. */
function drained(outgoing: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const go = (): void => {
      outgoing.off('drain', go);
      outgoing.off('close', go);
      resolve();
    };
    outgoing.on('drain', go);
    outgoing.on('close', go);
    if (outgoing.destroyed) go();
  });
}

/** Code and title of the RFC 9457 problem documents that the server itself sends, by status. */
const refusals = {
  400: ['bad-request', 'The request is malformed'],
  408: ['bad-request', 'The request timed out'],
  431: ['too-large', 'The headers are too large'],
  500: ['internal', 'Internal error'],
} as const;

function problemText(status: keyof typeof refusals, detail: string): string {
  const [code, title] = refusals[status];
  return JSON.stringify({ type: 'about:blank', title, status, code, detail });
}

const problemHeaders = { 'content-type': 'application/problem+json', connection: 'close' };

function sendProblem(outgoing: ServerResponse, status: keyof typeof refusals, detail: string): void {
  outgoing.writeHead(status, problemHeaders);
  outgoing.end(problemText(status, detail));
}

/** Responds to a parse error or request timeout and closes the connection. */
function handleClientError(error: Error & { code?: string }, socket: Duplex): void {
  if (!socket.writable || error.code === 'ECONNRESET') {
    socket.destroy();
    return;
  }
  const [status, detail] =
    error.code === 'HPE_HEADER_OVERFLOW'
      ? ([431, 'send fewer or shorter headers'] as const)
      : error.code === 'ERR_HTTP_REQUEST_TIMEOUT'
        ? ([408, 'send the whole request at once'] as const)
        : ([400, 'the request is not HTTP/1.1'] as const);
  const text = problemText(status, detail);
  const head = Object.entries(problemHeaders).map(([name, value]) => `${name}: ${value}\r\n`);
  socket.write(
    `HTTP/1.1 ${status} ${refusals[status][1]}\r\n${head.join('')}content-length: ${text.length}\r\n\r\n${text}`,
  );
  // After `end`, a TLS socket would buffer everything that the client still sends.
  socket.destroy();
}
