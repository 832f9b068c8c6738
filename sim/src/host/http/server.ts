/** The server side of a simulated HTTP connection. It serves one request after the other. */
import type { Address, HostError, HttpHandler, TcpHandler } from '@skep/host';
import { joinSlices } from '../disk/extent.ts';
import type { TcpEndpoint } from '../net/tcp.ts';
import type { SimProcess } from '../sim-process.ts';
import type { Frame, RequestHead } from './frames.ts';
import { encodeBody, encodeEnd, encodeHead, readFrames } from './frames.ts';

export class ServedConnection implements TcpHandler {
  readonly #process: SimProcess;
  readonly #connection: TcpEndpoint;
  readonly #handler: HttpHandler;
  readonly #onDone: () => void;
  #aborter = new AbortController();
  #head: RequestHead | undefined;
  readonly #body: Uint8Array[] = [];
  #isAnswered = false;
  #isClosed = false;
  #reader: ReadableStreamDefaultReader<Uint8Array> | undefined;
  #resumeWriting: (() => void) | undefined;

  constructor(
    components: { process: SimProcess; connection: TcpEndpoint; onDone: () => void },
    handler: HttpHandler,
  ) {
    this.#process = components.process;
    this.#connection = components.connection;
    this.#onDone = components.onDone;
    this.#handler = handler;
  }

  onBytes(view: Uint8Array): number {
    return readFrames<RequestHead>(view, (frame) => this.#take(frame));
  }

  onDrain(): void {
    const resumeWriting = this.#resumeWriting;
    this.#resumeWriting = undefined;
    resumeWriting?.();
  }

  onClose(_error?: HostError): void {
    this.#isClosed = true;
    this.#onDone();
    this.#aborter.abort();
    this.#reader?.cancel().catch(() => undefined);
  }

  #take(frame: Frame<RequestHead>): void {
    if (frame.kind === 'head') {
      this.#head = frame.head;
      this.#body.length = 0;
      this.#isAnswered = false;
      this.#aborter = new AbortController();
    } else if (frame.kind === 'body') {
      this.#body.push(frame.bytes);
    } else if (this.#head !== undefined && !this.#isAnswered) {
      this.#isAnswered = true;
      void this.#answer(this.#head);
    }
  }

  async #answer(head: RequestHead): Promise<void> {
    try {
      const response = await this.#respond(head);
      if (this.#isClosed || this.#process.isDead) {
        await response.body?.cancel();
        return;
      }
      this.#connection.send(encodeHead({ status: response.status, headers: [...response.headers] }));
      if (head.method !== 'HEAD' && response.body !== null) await this.#stream(response.body);
      this.#connection.send(encodeEnd());
    } catch (error) {
      // The response body failed. Report this as a handler bug unless the connection or process is gone.
      if (!this.#isClosed && !this.#process.isDead) this.#process.report(error);
      this.#connection.destroy();
    }
  }

  async #respond(head: RequestHead): Promise<Response> {
    try {
      return await this.#handler(this.#requestOf(head), this.#remote());
    } catch (error) {
      this.#process.report(error);
      return new Response('The server failed to handle this request.', { status: 500 });
    }
  }

  #requestOf({ method, target, authority, headers }: RequestHead): Request {
    const hasBody = method !== 'GET' && method !== 'HEAD';
    return new Request(`http://${authority}${target}`, {
      method,
      headers: headers.map(([name, value]): [string, string] => [name, value]),
      signal: this.#aborter.signal,
      ...(hasBody && this.#body.length > 0 ? { body: new Uint8Array(joinSlices(this.#body)) } : {}),
    });
  }

  async #stream(body: ReadableStream<Uint8Array>): Promise<void> {
    const reader = body.getReader();
    this.#reader = reader;
    for (;;) {
      const { done, value } = await reader.read();
      if (done || this.#isClosed) return;
      for (const frame of encodeBody(value)) this.#connection.send(frame);
      if (this.#connection.queuedBytes > this.#connection.highWaterBytes)
        await new Promise<void>((resolve) => {
          this.#resumeWriting = resolve;
        });
    }
  }

  #remote(): Address {
    return this.#connection.remote;
  }
}
