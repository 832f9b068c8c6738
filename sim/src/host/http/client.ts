/** The client side of one simulated HTTP request. */
import { HostError, type HttpInit, type TcpHandler } from '@skep/host';
import type { TcpEndpoint } from '../net/tcp.ts';
import type { SimProcess } from '../sim-process.ts';
import type { Frame, ResponseHead } from './frames.ts';
import { encodeBody, encodeEnd, encodeHead, readFrames } from './frames.ts';
import type { ConnectionPool } from './pool.ts';

const statusesWithoutBody = new Set([101, 103, 204, 205, 304]);
const BODY_BUFFER_BYTES = 64 * 1024;

export class HttpExchange implements TcpHandler {
  readonly #process: SimProcess;
  readonly #pool: ConnectionPool;
  readonly #url: URL;
  readonly #init: HttpInit;
  readonly #settle: { resolve: (response: Response) => void; reject: (error: unknown) => void };
  #connection: TcpEndpoint | undefined;
  #body: ReadableStreamDefaultController<Uint8Array> | undefined;
  #phase: 'head' | 'body' | 'done' = 'head';
  #isHeld = false;
  readonly #onDone: () => void;

  constructor(
    components: { process: SimProcess; pool: ConnectionPool; onDone: () => void },
    url: URL,
    init: HttpInit,
    settle: { resolve: (response: Response) => void; reject: (error: unknown) => void },
  ) {
    this.#process = components.process;
    this.#pool = components.pool;
    this.#onDone = components.onDone;
    this.#url = url;
    this.#init = init;
    this.#settle = settle;
  }

  /** Connects to `host`, which is the server's resolved address, and sends the request. */
  start(host: string): void {
    if (this.#phase === 'done') return;
    try {
      this.#init.checkAddress?.(host);
    } catch (error) {
      this.fail(error as HostError);
      return;
    }
    const { protocol, port, pathname, search, host: authority } = this.#url;
    const remote = { host, port: port === '' ? (protocol === 'https:' ? 443 : 80) : Number(port) };
    const { method = 'GET', headers = {}, body } = this.#init;
    const connection = this.#pool.take(remote, this);
    this.#connection = connection;
    const head = { method, target: pathname + search, authority, headers: Object.entries(headers) };
    connection.send(encodeHead(head));
    const bytes = typeof body === 'string' ? new TextEncoder().encode(body) : body;
    if (bytes !== undefined) for (const frame of encodeBody(bytes)) connection.send(frame);
    connection.send(encodeEnd());
  }

  fail(error: HostError): void {
    if (this.#phase === 'done') return;
    const wasHead = this.#phase === 'head';
    this.#end();
    this.#connection?.destroy();
    if (wasHead) this.#settle.reject(error);
    else this.#body?.error(error);
  }

  onBytes(view: Uint8Array): number {
    return readFrames<ResponseHead>(view, (frame) => this.#take(frame));
  }

  onClose(error?: HostError): void {
    this.fail(error ?? new HostError('reset', `${this.#url.host} closed the connection early. Try again.`));
  }

  #take(frame: Frame<ResponseHead>): void {
    if (this.#phase === 'done') return;
    if (frame.kind === 'head') {
      this.#phase = 'body';
      this.#settle.resolve(this.#responseOf(frame.head));
    } else if (frame.kind === 'body') {
      this.#body?.enqueue(frame.bytes);
      if ((this.#body?.desiredSize ?? 1) <= 0) this.#hold(true);
    } else {
      this.#end();
      this.#body?.close();
      this.#hold(false);
      this.#pool.release(this.#connection!);
      this.#connection = undefined;
    }
  }

  #responseOf({ status, headers }: ResponseHead): Response {
    const init = { status, headers: headers.map(([name, value]): [string, string] => [name, value]) };
    if (statusesWithoutBody.has(status) || this.#init.method === 'HEAD') return new Response(null, init);
    const source = {
      start: (controller: ReadableStreamDefaultController<Uint8Array>) => {
        this.#body = controller;
      },
      pull: () => this.#hold(false),
      cancel: () => {
        this.#end();
        this.#connection?.destroy();
      },
    };
    const strategy = { highWaterMark: BODY_BUFFER_BYTES, size: (part?: Uint8Array) => part?.length ?? 0 };
    return new Response(new ReadableStream(source, strategy), init);
  }

  /** Pauses or resumes input, so that a slow reader applies backpressure to the server. */
  #hold(isHeld: boolean): void {
    if (this.#isHeld === isHeld || this.#process.isDead) return;
    this.#isHeld = isHeld;
    this.#connection?.holdInput(isHeld);
  }

  #end(): void {
    this.#phase = 'done';
    this.#onDone();
  }
}
