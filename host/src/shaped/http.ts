/**
 * Applies network conditions to HTTP. A Host's HTTP may bypass its `Network`, so this file delays whole
 * requests and response chunks instead of TCP streams. They wait while the path is cut.
 */

import type {
  Address,
  Http,
  HttpHandler,
  HttpInit,
  HttpServer,
  HttpServerOptions,
  Network,
} from '../host.ts';
import { HostError } from '../host.ts';
import { sleep } from '../timing/sleep.ts';
import { Crossing, streamWireBytes } from './link.ts';
import { MIN_RETRY_MS, type Path, type Shape } from './shape.ts';

const DEFAULT_TIMEOUT_MS = 30_000;
/** Assumed size of the request or status line plus headers. */
const HEAD_BYTES = 400;
/** Maximum number of response chunks in flight on a shaped path. */
const MAX_CHUNKS_IN_FLIGHT = 16;
/** A response waits for the link in memory, where the real server's limits cannot see it. */
const MAX_RESPONSES_PER_HOST = 64;

export class ShapedHttp implements Http {
  readonly #http: Http;
  readonly #net: Network;
  readonly #shape: Shape;
  /** The remote host of each request whose response has not yet crossed a shaped path. */
  readonly #unanswered = new Map<Request, string>();

  constructor(components: { http: Http; net: Network; shape: Shape }) {
    this.#http = components.http;
    this.#net = components.net;
    this.#shape = components.shape;
  }

  async fetch(url: string, init: HttpInit = {}): Promise<Response> {
    const exchange = new Exchange(this.#shape, URL.parse(url)?.origin ?? 'the server', init);
    try {
      const route = new Route(this.#shape, await this.#hostOf(url), { signal: exchange.signal, isOwn: true });
      if (!route.isPlainOut) await exchange.race(route.delayOutgoing(HEAD_BYTES + lengthOf(init.body)));
      const { signal, leftMs } = exchange;
      const response = await exchange.race(this.#http.fetch(url, { ...init, signal, timeoutMs: leftMs }));
      if (!route.isPlainIn) await exchange.race(route.delayIncoming(HEAD_BYTES));
      if (response.body === null) {
        exchange.end();
        return response;
      }
      const { status, statusText, headers } = response;
      const body = shapeBody(response.body, {
        pass: async (bytes) => {
          if (!route.isPlainIn) await exchange.race(route.delayIncoming(bytes));
        },
        ahead: () => 1,
        failed: (error) => exchange.failure ?? error,
        ended: () => exchange.end(),
      });
      return new Response(body, { status, statusText, headers });
    } catch (error) {
      exchange.end();
      throw exchange.failure ?? error;
    }
  }

  /** Gives a call that is not HTTP the delays, the cuts and the timeout of a request to `url` with this body. */
  async call(
    url: string,
    init: HttpInit & { body: string },
    send: (text: string, signal: AbortSignal) => Promise<string>,
  ): Promise<string> {
    const exchange = new Exchange(this.#shape, url, init);
    try {
      const route = new Route(this.#shape, await this.#hostOf(url), { signal: exchange.signal, isOwn: true });
      if (!route.isPlainOut) await exchange.race(route.delayOutgoing(HEAD_BYTES + init.body.length));
      const answer = await exchange.race(send(init.body, exchange.signal));
      if (!route.isPlainIn) await exchange.race(route.delayIncoming(HEAD_BYTES + answer.length));
      return answer;
    } finally {
      exchange.end();
    }
  }

  async serve(local: Address, handler: HttpHandler, options?: HttpServerOptions): Promise<HttpServer> {
    return this.#http.serve(local, (request, remote) => this.#serve(request, remote, handler), options);
  }

  async #serve(request: Request, remote: Address, handler: HttpHandler): Promise<Response> {
    const route = new Route(this.#shape, remote.host, { signal: request.signal, isOwn: false });
    if (!route.isPlainIn) await route.delayIncoming(HEAD_BYTES);
    // The client aborted while the request was delayed. Skip the handler; the response is discarded.
    if (request.signal.aborted) return new Response(null, { status: 503 });
    const isAdmitted = route.isPlainOut || this.#admit(request, remote.host);
    const ended = () => void this.#unanswered.delete(request);
    request.signal.addEventListener('abort', ended);
    let response = new Response(null, { status: 503 });
    try {
      if (isAdmitted)
        response = await handler(route.isPlainIn ? request : withShapedBody(request, route), remote);
      if (!route.isPlainOut) await route.delayOutgoing(HEAD_BYTES);
    } finally {
      if (response.body === null) ended();
    }
    if (response.body === null) return response;
    const { status, statusText, headers } = response;
    const body = shapeBody(response.body, {
      pass: async (bytes) => {
        if (!route.isPlainOut) await route.delayOutgoing(bytes);
      },
      ahead: () => (route.isPlainOut ? 1 : MAX_CHUNKS_IN_FLIGHT),
      failed: (error) => error,
      ended,
    });
    return new Response(body, { status, statusText, headers });
  }

  #admit(request: Request, host: string): boolean {
    const count = [...this.#unanswered.values()].filter((other) => other === host).length;
    if (count < MAX_RESPONSES_PER_HOST) this.#unanswered.set(request, host);
    return count < MAX_RESPONSES_PER_HOST;
  }

  /**
   * Resolves the URL's host for the path lookup. Returns the name if all paths are alike or resolving fails.
   */
  async #hostOf(url: string): Promise<string> {
    const name = URL.parse(url)?.hostname.replace(/^\[|\]$/g, '') ?? '';
    if (!this.#shape.hasNamedPaths || name === '') return name;
    try {
      return (await this.#net.resolve(name))[0] ?? name;
    } catch {
      return name;
    }
  }
}

/** Charges the link only for bytes that arrive. A false Content-Length could otherwise occupy it for free. */
function withShapedBody(request: Request, route: Route): Request {
  if (request.body === null) return request;
  const body = shapeBody(request.body, {
    pass: (bytes) => route.delayIncoming(bytes),
    ahead: () => 1,
    failed: (error) => error,
    ended: () => undefined,
  });
  return new Request(request, { body, duplex: 'half' } as RequestInit);
}

/** Delays traffic to and from one remote host. Aborting `signal` stops waits for the link or for a cut. */
class Route {
  readonly #shape: Shape;
  readonly #host: string;
  readonly #signal: AbortSignal;
  /** True if this machine sent the request. */
  readonly #isOwn: boolean;
  #lastOutMs = 0;

  constructor(shape: Shape, host: string, { signal, isOwn }: { signal: AbortSignal; isOwn: boolean }) {
    this.#shape = shape;
    this.#host = host;
    this.#signal = signal;
    this.#isOwn = isOwn;
  }

  get isPlainOut(): boolean {
    return this.#path.isPlain && !this.#shape.up.isLimited;
  }

  get isPlainIn(): boolean {
    return !this.#path.isCutIn && !this.#shape.down.isLimited;
  }

  async delayOutgoing(bytes: number): Promise<void> {
    const { clock } = this.#shape;
    await this.#waitWhileCut('isCutOut');
    if (this.#shape.up.isLimited) await this.#cross('up', bytes);
    const atMs = clock.now() + this.#shape.drawDelayMs(this.#path) + this.#lossMs();
    this.#lastOutMs = Math.max(this.#lastOutMs, atMs);
    const waitMs = this.#lastOutMs - clock.now();
    if (waitMs > 0) await sleep(clock, waitMs);
    await this.#waitWhileCut('isCutOut');
  }

  async delayIncoming(bytes: number): Promise<void> {
    await this.#waitWhileCut('isCutIn');
    if (this.#shape.down.isLimited) await this.#cross('down', bytes);
  }

  get #path(): Path {
    return this.#shape.pathOf(this.#host);
  }

  #cross(way: 'up' | 'down', bytes: number): Promise<void> | undefined {
    if (bytes === 0 || this.#signal.aborted) return undefined;
    return new Promise((resolve) => {
      const finish = (): void => {
        this.#signal.removeEventListener('abort', giveUp);
        resolve();
      };
      const giveUp = (): void => {
        crossing.cancel();
        finish();
      };
      this.#signal.addEventListener('abort', giveUp);
      const crossing = new Crossing(
        this.#shape[way],
        { bytes: streamWireBytes(bytes), isOwn: this.#isOwn },
        finish,
      );
    });
  }

  #lossMs(): number {
    const path = this.#path;
    if (path.isCutOut) return 0;
    return this.#shape.drawRetriesMs(path, Math.max(MIN_RETRY_MS, 4 * path.delayMs));
  }

  #waitWhileCut(way: 'isCutIn' | 'isCutOut'): Promise<void> | undefined {
    if (!this.#path[way] || this.#signal.aborted) return undefined;
    return new Promise((resolve) => {
      const go = (): void => {
        if (this.#path[way] && !this.#signal.aborted) return;
        forget();
        this.#signal.removeEventListener('abort', go);
        resolve();
      };
      const forget = this.#shape.onChange(go);
      this.#signal.addEventListener('abort', go);
    });
  }
}

/** Tracks the timeout and cancellation of an outgoing request. */
class Exchange {
  readonly #shape: Shape;
  readonly #controller = new AbortController();
  readonly #caller: AbortSignal | undefined;
  readonly #deadlineMs: number;
  readonly #timer: { cancel(): void } | undefined;
  readonly #ended: Promise<never>;
  #reject!: (error: HostError) => void;
  readonly #onAbort = (): void => this.#fail(new HostError('closed', 'the caller aborted the request'));
  /** Set if the request timed out or was aborted. */
  failure: HostError | undefined;

  constructor(shape: Shape, url: string, { timeoutMs = DEFAULT_TIMEOUT_MS, signal }: HttpInit) {
    this.#shape = shape;
    this.#caller = signal;
    this.#deadlineMs = shape.clock.now() + timeoutMs;
    this.#ended = new Promise((_, reject) => {
      this.#reject = reject;
    });
    this.#ended.catch(() => undefined);
    if (Number.isFinite(timeoutMs))
      this.#timer = shape.clock.setTimer(timeoutMs, () =>
        this.#fail(
          new HostError(
            'timeout',
            `${url} did not answer within ${Math.round(timeoutMs)} ms; check that it is up, or allow more time`,
          ),
        ),
      );
    if (signal?.aborted) this.#onAbort();
    else signal?.addEventListener('abort', this.#onAbort, { once: true });
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get leftMs(): number {
    return this.#deadlineMs - this.#shape.clock.now();
  }

  /** Waits for `work`, but rejects if the request times out or is aborted first. */
  race<T>(work: Promise<T>): Promise<T> {
    return Promise.race([this.#ended, work]);
  }

  end(): void {
    this.#timer?.cancel();
    this.#caller?.removeEventListener('abort', this.#onAbort);
  }

  #fail(error: HostError): void {
    this.failure ??= error;
    this.#controller.abort(error);
    this.#reject(error);
  }
}

interface BodyShape {
  /** Waits for the transfer time of a chunk of this size. */
  pass(bytes: number): Promise<void>;
  /** Maximum number of chunks in flight. */
  ahead(): number;
  failed(error: unknown): unknown;
  ended(): void;
}

type Part = Awaited<ReturnType<ReadableStreamDefaultReader<Uint8Array<ArrayBuffer>>['read']>>;

/** Returns a stream that delays each chunk of `body`. */
function shapeBody(
  body: ReadableStream<Uint8Array<ArrayBuffer>>,
  shape: BodyShape,
): ReadableStream<Uint8Array<ArrayBuffer>> {
  const reader = body.getReader();
  const inFlight: Promise<Part>[] = [];
  const next = async (): Promise<Part> => {
    const part = await reader.read();
    if (!part.done) await shape.pass(part.value.length);
    return part;
  };
  return new ReadableStream(
    {
      pull: async (controller) => {
        try {
          while (inFlight.length < shape.ahead() || inFlight.length === 0) {
            const part = next();
            // Avoid an unhandled rejection. The error surfaces when this chunk is awaited below.
            part.catch(() => undefined);
            inFlight.push(part);
          }
          const { done, value } = await inFlight.shift()!;
          if (!done) return controller.enqueue(value);
          shape.ended();
          controller.close();
        } catch (error) {
          shape.ended();
          reader.cancel(error).catch(() => undefined);
          controller.error(shape.failed(error));
        }
      },
      cancel: async (reason) => {
        shape.ended();
        await reader.cancel(reason).catch(() => undefined);
      },
    },
    { highWaterMark: 0 },
  );
}

function lengthOf(body: string | Uint8Array | undefined): number {
  return body?.length ?? 0;
}
