/**
 * Adapts node:http to Fetch API handlers. Memory stays bounded, because connections are limited, each runs one
 * handler at a time, bodies are streamed, and stalled connections time out.
 */
import { once } from 'node:events';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { formatAddress } from '../../address.ts';
import type { Address, HttpHandler, HttpServer, HttpServerOptions, ServerIdentity } from '../../host.ts';
import { listening, plainAddress } from '../net/tcp.ts';
import { listenAtFile } from './socket-file.ts';

const LOOPBACK = '127.0.0.1';
const MAX_CONNECTIONS = 4_096;
/** Each header takes about 300 bytes of memory, however short it is. Browsers send about 20. */
const MAX_HEADERS = 64;
/** Time for the TLS handshake, and again for the headers of a request. */
const HEADERS_TIMEOUT_MS = 20_000;
/** Time for a whole request. A backup of 50 GB needs 20 hours through a tunnel of AWS's Session Manager. */
const REQUEST_TIMEOUT_MS = 48 * 3_600_000;
/** Longer than the idle timeout of Skep's load balancer, which must be the one that closes a connection. */
const TLS_KEEP_ALIVE_MS = 310_000;
const TIMEOUT_CHECK_MS = 5_000;
/** Time for which a client may leave a response unread. */
const UNREAD_TIMEOUT_MS = 30_000;

/** All requests share this reason, because a new one would capture a stack trace for each. */
const closedReason = new DOMException('The response is closed', 'AbortError');
/** Connections with a pipelined request that waits for the previous response. */
const pipelining = new WeakSet<Socket>();

/**
 * Starts a server at an address or at the path of a socket file. If the handler throws, passes the error to
 * `report` and responds with status 500.
 */
export async function serveHttp(
  local: Address | string,
  handler: HttpHandler,
  report: (error: unknown) => void,
  { tls, maxConnections = MAX_CONNECTIONS }: HttpServerOptions = {},
): Promise<HttpServer> {
  const server = createServer(tls);
  server.maxConnections = maxConnections;
  // Unlike `server.closeAllConnections`, this set includes sockets that are still in the TLS handshake.
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => {
    sockets.add(socket.once('close', () => sockets.delete(socket)));
  });
  const onRequest = (incoming: IncomingMessage, outgoing: ServerResponse): void => {
    // Otherwise the idle connections of earlier clients could keep new clients out.
    if (sockets.size > maxConnections / 2) outgoing.setHeader('connection', 'close');
    answer(incoming, outgoing, handler, report).catch((error: unknown) => {
      // The status may already be sent, so only a broken connection can signal the incomplete body.
      if (!outgoing.destroyed) report(error);
      incoming.socket.uncork();
      outgoing.destroy();
    });
  };
  // Node would itself answer requests with an unknown `Expect` header, outside the limit on pipelining.
  server.on('request', onRequest).on('checkExpectation', onRequest);
  await (typeof local === 'string' ? listenAtFile(server, local) : listening(server, local));
  server.on('error', report);
  const { address = LOOPBACK, port = 0 } = server.address() as Partial<AddressInfo>;
  let closed: Promise<void> | undefined;
  const close = (): Promise<void> => {
    closed ??= new Promise((resolve) => {
      server.close(() => resolve());
      for (const socket of sockets) socket.destroy();
    });
    return closed;
  };
  return { local: plainAddress(address, port), close };
}

/** Loads the modules with `getBuiltinModule`. An `import` would also load Node's fetch, which slows startup. */
function createServer(tls: ServerIdentity | undefined): Server {
  const options = {
    headersTimeout: HEADERS_TIMEOUT_MS,
    requestTimeout: REQUEST_TIMEOUT_MS,
    connectionsCheckingInterval: TIMEOUT_CHECK_MS,
    // Node would itself answer requests without `Host`, outside the limit on pipelining.
    requireHostHeader: false,
  };
  const server: Server =
    tls === undefined
      ? process.getBuiltinModule('node:http').createServer(options)
      : process.getBuiltinModule('node:https').createServer({
          ...options,
          key: tls.key,
          cert: tls.certificate,
          // A load balancer may offer only TLS 1.2.
          minVersion: 'TLSv1.2',
          keepAliveTimeout: TLS_KEEP_ALIVE_MS,
          handshakeTimeout: HEADERS_TIMEOUT_MS,
        });
  server.maxHeadersCount = MAX_HEADERS;
  // Node removes its own error listener at a CONNECT request. A failed write would then end the process.
  return server.on(tls ? 'secureConnection' : 'connection', (socket: Socket) => socket.on('error', () => {}));
}

async function answer(
  incoming: IncomingMessage,
  outgoing: ServerResponse,
  handler: HttpHandler,
  report: (error: unknown) => void,
): Promise<void> {
  const { socket } = incoming;
  // A response has no socket while an earlier response on the same connection is still open. Node would accept
  // any number of such requests.
  if (outgoing.socket === null) {
    if (pipelining.has(socket)) return void socket.destroy();
    pipelining.add(socket);
    await once(outgoing, 'socket');
    pipelining.delete(socket);
  }
  if (socket.destroyed) return;
  const gone = new AbortController();
  outgoing.on('close', () => gone.abort(closedReason));
  // A silent connection with nothing to send stays open, because it may be a long poll or an event stream.
  outgoing.setTimeout(UNREAD_TIMEOUT_MS, () => {
    const hasUploadStalled = !incoming.complete && incoming.readableLength === 0;
    if (outgoing.writableLength > 0 || hasUploadStalled) socket.destroy();
  });
  const body = incoming.iterator({ destroyOnReturn: false });
  const request = makeRequest(incoming, body, gone.signal);
  let response: Response;
  try {
    response = request
      ? await handler(request, plainAddress(socket.remoteAddress ?? LOOPBACK, socket.remotePort ?? 0))
      : problem(400, 'the request line or a header is invalid');
  } catch (error) {
    // Do not report errors caused by a client that disconnected while sending its body.
    if (incoming.destroyed && !incoming.complete) return;
    report(error);
    response = problem(500, 'the server could not handle the request; see its log');
  }
  // Discard the rest of the body. Many clients read the response only after sending everything.
  void body.return?.().then(() => incoming.resume());
  await send(response, outgoing, gone.signal);
}

/** Builds a Fetch API Request. Returns undefined if the method, URL or headers are not valid for it. */
function makeRequest(
  { socket, method = 'GET', url = '/', headers }: IncomingMessage,
  body: AsyncIterator<Uint8Array>,
  signal: AbortSignal,
): Request | undefined {
  const scheme = 'encrypted' in socket ? 'https' : 'http';
  const host =
    headers.host ?? formatAddress(plainAddress(socket.localAddress ?? LOOPBACK, socket.localPort ?? 80));
  const isBodyAnnounced = Number(headers['content-length']) > 0 || 'transfer-encoding' in headers;
  const hasBody = isBodyAnnounced && method !== 'GET' && method !== 'HEAD';
  try {
    return new Request(url.startsWith('/') ? `${scheme}://${host}${url}` : url, {
      method,
      headers: Object.entries(headers).map(([name, value]) => [name, String(value)]),
      signal,
      ...(hasBody && { body: streamOf(body), duplex: 'half' }),
    });
  } catch {
    return undefined;
  }
}

/** Reads a chunk only when the handler asks for one. */
function streamOf(chunks: AsyncIterator<Uint8Array>): ReadableStream<Uint8Array> {
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    const { done, value } = await chunks.next();
    if (done) controller.close();
    else controller.enqueue(value);
  };
  return new ReadableStream({ pull }, { highWaterMark: 0 });
}

/** Reads the body only as fast as the client does. `signal` aborts when the client disconnects. */
async function send(response: Response, outgoing: ServerResponse, signal: AbortSignal): Promise<void> {
  const { status, headers, body } = response;
  outgoing.statusCode = status;
  outgoing.setHeaders(headers);
  if (body === null || outgoing.req.method === 'HEAD' || signal.aborted) {
    await body?.cancel();
    return void outgoing.end();
  }
  // A body that is ready leaves in one write with its headers and its end, instead of in three.
  const { socket } = outgoing;
  socket?.cork();
  process.nextTick(() => socket?.uncork());
  // Send the headers now, because the first chunk of a stream may take a long time.
  outgoing.flushHeaders();
  const reader = body.getReader();
  signal.addEventListener('abort', () => void reader.cancel().catch(() => {}));
  for (let part = await reader.read(); !part.done; part = await reader.read())
    if (!outgoing.write(part.value)) await once(outgoing, 'drain', { signal });
  outgoing.end();
}

/** An RFC 9457 problem document, like those of the control API. */
function problem(status: 400 | 500, detail: string): Response {
  const [code, title] =
    status === 400 ? ['bad-request', 'The request is malformed'] : ['internal', 'Internal error'];
  const headers = { 'content-type': 'application/problem+json', connection: 'close' };
  return Response.json({ type: 'about:blank', title, status, code, detail }, { status, headers });
}
