/** The page's side of one worker. */
import type { Answer, Clock, Order, Report } from '../worker/protocol.ts';

/** The worker's script. It is part of the page, so that the page also works as a local file. */
declare const SKEP_WORKER: string;
const workerUrl = URL.createObjectURL(new Blob([SKEP_WORKER], { type: 'text/javascript' }));

/** Max real time for one call of a strategy. */
const STUCK_SECONDS = 10;
const STUCK = `The strategy did not return within ${STUCK_SECONDS} s, so the page stopped it. Look for an endless loop.`;

export class Simulator {
  readonly #worker = new Worker(workerUrl);
  readonly #listeners = new Map<number, (answer: Answer) => void>();
  #lastId = 0;
  /** The age of the strategy's current call, if there is one. */
  #callSeconds: number | undefined;
  /** Counts ticks instead of reading a clock, so that a frozen tab or a sleeping computer adds only one second. */
  readonly #watchdog = setInterval(() => {
    if (this.#callSeconds === undefined) return;
    this.#callSeconds++;
    if (this.#callSeconds >= STUCK_SECONDS) this.close(STUCK);
  }, 1_000);

  constructor() {
    this.#worker.onmessage = ({ data }: MessageEvent<Report>) => {
      if (typeof data === 'string') {
        this.#callSeconds = data === 'strategy-called' ? 0 : undefined;
        return;
      }
      const [id, answer] = data;
      this.#listeners.get(id)?.(answer);
      if (answer.kind !== 'status' && answer.kind !== 'part') this.#listeners.delete(id);
    };
    this.#worker.onerror = ({ message }) => this.close(message);
  }

  /** Opens the cluster or advances its time. Rejects if the simulation fails. */
  run(order: Extract<Order, { kind: 'open' | 'advance' }>): Promise<Clock> {
    return new Promise((resolve, reject) => {
      this.#send(order, (answer) => {
        if (answer.kind === 'clock') resolve(answer.clock);
        if (answer.kind === 'failure') reject(new Error(answer.message));
      });
    });
  }

  /** Calls the simulated control API. */
  call(order: Extract<Order, { kind: 'read' | 'change' }>, signal?: AbortSignal): Promise<Response> {
    return new Promise((resolve, reject) => {
      let body!: ReadableStreamDefaultController<Uint8Array>;
      const cancel = () => this.#listeners.delete(id) && this.#worker.postMessage([id, { kind: 'cancel' }]);
      const stream = new ReadableStream<Uint8Array>({
        start(controller) {
          body = controller;
        },
        cancel: () => void cancel(),
      });
      const fail = (error: unknown) => {
        reject(error);
        body.error(error);
      };
      const id = this.#send(order, (answer) => {
        if (answer.kind === 'status') resolve(new Response(answer.status === 204 ? null : stream, answer));
        if (answer.kind === 'part') body.enqueue(answer.bytes);
        if (answer.kind === 'end') body.close();
        if (answer.kind === 'failure') fail(new Error(answer.message));
      });
      signal?.addEventListener('abort', () => cancel() !== false && fail(signal.reason));
    });
  }

  /** Ends the worker. Unfinished calls reject. */
  close(message = 'The run has started again.'): void {
    clearInterval(this.#watchdog);
    this.#worker.terminate();
    for (const listener of this.#listeners.values()) listener({ kind: 'failure', message });
    this.#listeners.clear();
  }

  #send(order: Order, listener: (answer: Answer) => void): number {
    this.#listeners.set(++this.#lastId, listener);
    this.#worker.postMessage([this.#lastId, order]);
    return this.#lastId;
  }
}
