/** A fetch-shaped HTTP server over node:http and node:https: bodies are streamed both ways, and everything ends with it. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { formatAddress } from '../address.ts';
import type { Address, HttpHandler, HttpServer, HttpServerOptions } from '../host.ts';
import { HttpConnections, hasBody } from './http-connections.ts';
import { listening, plainAddress } from './tcp.ts';

/** So much of a body that nobody wants is read and dropped, so that its sender gets to hear the answer. */
const DISCARD_BYTES = 16 * 2 ** 20;
/** Tiny chunks take much time to parse. After this many, chunks must have `LEAST_CHUNK_BYTES` on average. */
const FREE_CHUNKS = 100;
const LEAST_CHUNK_BYTES = 64;
/** A long international host name takes milliseconds to parse. */
const PLAIN_ORIGIN = /^https?:\/\/[\w.:[\]-]{1,260}(\/|$)/i;

/** Serves at `local`. What the handler throws is told to `report` and answered with status 500. */
export async function serveHttp(
  local: Address,
  handler: HttpHandler,
  report: (error: unknown) => void,
  { tls }: HttpServerOptions = {},
): Promise<HttpServer> {
  // One request starts per turn of the event loop, so that a burst of them cannot hold up timers and the ring.
  let turn = Promise.resolve();
  const onRequest = (request: IncomingMessage, response: ServerResponse): void => {
    if (!connections.serve(request, response)) return;
    const serving = { handler, report, scheme: tls === undefined ? 'http' : 'https' };
    turn = turn.then(async () => {
      if (request.destroyed || request.socket.destroyed) return;
      answer(request, response, serving).catch((error: unknown) => {
        report(error);
        response.destroy();
      });
      await new Promise(setImmediate);
    });
  };
  // An import of these modules would also load Node's fetch, which takes longer than all else at the start.
  const { getBuiltinModule } = process;
  // Node would itself answer requests without `Host` or with an unknown `Expect`, outside the limits of `connections`.
  const options = { requireHostHeader: false };
  const server =
    tls === undefined
      ? getBuiltinModule('node:http').createServer(options, onRequest)
      : getBuiltinModule('node:https').createServer(
          { ...options, key: tls.key, cert: tls.certificate, minVersion: 'TLSv1.3' },
          onRequest,
        );
  server.on('checkExpectation', onRequest);
  const connections = new HttpConnections();
  server.on('connection', (socket: Socket) => connections.add(socket));
  const parsed = tls === undefined ? 'connection' : 'secureConnection';
  server.on(parsed, (socket: Socket) => connections.parseInParts(socket));
  await listening(server, local);
  server.on('error', report);
  server.on('clientError', refuseBytes);
  const { address, port } = server.address() as AddressInfo;
  let closed: Promise<void> | undefined;
  const close = (): Promise<void> => {
    closed ??= new Promise((resolve) => {
      server.close(() => resolve());
      // Those in the middle of a TLS handshake are not the server's connections yet.
      connections.destroy();
    });
    return closed;
  };
  return { local: plainAddress(address, port), close };
}

interface Serving {
  readonly handler: HttpHandler;
  readonly report: (error: unknown) => void;
  readonly scheme: string;
}

async function answer(
  incoming: IncomingMessage,
  outgoing: ServerResponse,
  { handler, report, scheme }: Serving,
): Promise<void> {
  const gone = new AbortController();
  outgoing.on('close', () => gone.abort());
  // A connection that breaks is an end like any other, told by 'close'.
  incoming.on('error', () => {});
  outgoing.on('error', () => {});
  const body = new RequestBody(incoming);
  const request = makeRequest(incoming, scheme, body.stream, gone.signal);
  if (request === undefined) {
    body.drop();
    return sendProblem(outgoing, 400, 'the request line or a header cannot be understood');
  }
  const { remoteAddress, remotePort } = incoming.socket;
  let response: Response;
  try {
    response = await handler(request, plainAddress(remoteAddress ?? '0.0.0.0', remotePort ?? 0));
  } catch (error) {
    // A client that left in the middle of its body is no fault of the handler.
    if (incoming.destroyed && !incoming.complete) return;
    report(error);
    return sendProblem(outgoing, 500, 'the server failed at this request; its log says why');
  } finally {
    body.drop();
  }
  await send(response, outgoing, incoming.method === 'HEAD', report);
}

/** What a request carries. It is taken from the connection only as fast as it is read. */
class RequestBody {
  readonly stream: ReadableStream<Uint8Array>;
  readonly #incoming: IncomingMessage;
  #isWanted = true;
  #droppedBytes = 0;
  #chunks = 0;
  #bytes = 0;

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

  /** Lets the rest come and forgets it, up to a limit: the sender reads no answer before it has sent all. */
  drop(): void {
    this.#isWanted = false;
    this.#incoming.resume();
  }

  #feed(controller: ReadableStreamDefaultController<Uint8Array>): void {
    const incoming = this.#incoming;
    incoming.on('data', (chunk: Uint8Array) => {
      this.#bytes += chunk.length;
      if (++this.#chunks > FREE_CHUNKS && this.#bytes < this.#chunks * LEAST_CHUNK_BYTES)
        return void incoming.destroy();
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
      if (this.#isWanted && !incoming.complete) controller.error(new Error('The request broke off.'));
    });
  }
}

/** The request as the Web has it; undefined if its method, target or headers are not the Web's. */
function makeRequest(
  incoming: IncomingMessage,
  scheme: string,
  body: ReadableStream<Uint8Array>,
  signal: AbortSignal,
): Request | undefined {
  const { localAddress, localPort } = incoming.socket;
  const own = formatAddress(plainAddress(localAddress ?? '127.0.0.1', localPort ?? 80));
  const target = incoming.url ?? '/';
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
  report: (error: unknown) => void,
): Promise<void> {
  if (outgoing.destroyed || head || response.body === null) {
    await response.body?.cancel();
    if (!outgoing.destroyed) writeHead(response, outgoing).end();
    return;
  }
  const reader = response.body.getReader();
  // Until the body says its first word it may be long in coming; the headers do not wait for it.
  writeHead(response, outgoing).flushHeaders();
  const leave = (): void => void reader.cancel().catch(() => {});
  outgoing.on('close', leave);
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) break;
      if (!outgoing.write(value)) await drained(outgoing);
    }
    outgoing.off('close', leave);
    outgoing.end();
  } catch (error) {
    outgoing.off('close', leave);
    // The status is out already; a broken connection is the one way left to say that this is not all.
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

/** The connection takes more, or is gone. */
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

/** What the server itself refuses, as RFC 9457 problem documents: status, code, title. */
const refusals = {
  400: ['bad-request', 'The request is malformed'],
  408: ['bad-request', 'The request did not come in time'],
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

/** Answers what is not HTTP, and ends the connection. */
function refuseBytes(error: Error & { code?: string }, socket: Duplex): void {
  if (!socket.writable || error.code === 'ECONNRESET') {
    socket.destroy();
    return;
  }
  const [status, detail] =
    error.code === 'HPE_HEADER_OVERFLOW'
      ? ([431, 'send fewer or shorter headers'] as const)
      : error.code === 'ERR_HTTP_REQUEST_TIMEOUT'
        ? ([408, 'send the whole request at once'] as const)
        : ([400, 'what was sent is not HTTP/1.1'] as const);
  const text = problemText(status, detail);
  const head = Object.entries(problemHeaders).map(([name, value]) => `${name}: ${value}\r\n`);
  socket.end(
    `HTTP/1.1 ${status} ${refusals[status][1]}\r\n${head.join('')}content-length: ${text.length}\r\n\r\n${text}`,
  );
}
