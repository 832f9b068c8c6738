/** Passes the bytes of a copy between a caller and a node. It stores nothing, so the slower end sets the pace. */
import type { CopyOrder, CopyResult, MachineId } from '@skep/contract';
import { MAX_SCRAPE_BYTES } from '@skep/contract/cluster/copies';
import type { Clock } from '@skep/host';
import { readAtMost } from '@skep/host/bytes';
import { machineTopic, type Wakeups } from '../basics/wakeups.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Clusters } from '../clusters/clusters.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import { machineKey } from '../decisions/state/rows.ts';

type Bytes = ReadableStream<Uint8Array>;
/** The three requests that can join a copy: the node's two, and the admin's with the input of a command. */
type Part = 'send' | 'receive' | 'input';

interface Copy {
  readonly order: CopyOrder;
  readonly record: ClusterRecord;
  readonly machine: MachineId;
  readonly fromNode: PromiseWithResolvers<{ readonly body: Bytes; readonly bytes: number }>;
  readonly toNode: PromiseWithResolvers<Bytes>;
  /** The requests that have not come yet. */
  readonly awaited: Set<Part>;
  readonly result: PromiseWithResolvers<CopyResult>;
  /** `new`: no answer has named it. `offered`: the node has not begun it. */
  state: 'new' | 'offered' | 'begun' | 'ended';
}

const partsOf: Record<CopyOrder['direction'], readonly Part[]> = {
  'from-node': ['send'],
  'to-node': ['receive'],
  scrape: ['send'],
  command: ['send', 'receive', 'input'],
};

/** The time in which a node must begin. It first adds up the sizes of all files. */
const BEGIN_MS = 120_000;
const REASON_MS = 10_000;
const KEEP_RESULT_MS = 60_000;
/** The default timeout of Prometheus. */
const SCRAPE_MS = 10_000;

export class Copies {
  readonly #clock: Clock;
  readonly #wakeups: Wakeups;
  readonly #copies = new Map<string, Copy>();
  /** By the machine's topic. Callers share a scrape, so that many of them need no more memory than one. */
  readonly #scrapes = new Map<string, Promise<Uint8Array>>();

  constructor({ clock, wakeups, clusters }: { clock: Clock; wakeups: Wakeups; clusters: Clusters }) {
    this.#clock = clock;
    this.#wakeups = wakeups;
    clusters.onChange(() => {
      for (const copy of this.#copies.values()) {
        const { slot, generation } = copy.machine;
        const row = copy.record.machines.get(machineKey(slot, generation));
        if (copy.record.ended || row === undefined || row.gone || row.state === 'dead')
          this.#end(copy, 'Its machine has ended.');
      }
    });
  }

  // ---- For the admin. `signal` aborts when the admin's request has ended.

  /** Resolves when the node has begun to send. Rejects with ProblemError `copy-failed`. */
  async download(record: ClusterRecord, machine: MachineId, order: CopyOrder, signal: AbortSignal) {
    const copy = this.#open(record, machine, order, signal);
    return this.#beforeEnd(copy, copy.fromNode.promise);
  }

  /** Returns the metrics of the machine's program. Rejects with ProblemError `scrape-failed`. */
  scrape(record: ClusterRecord, machine: MachineId, id: string): Promise<Uint8Array> {
    const topic = machineTopic(record.uid, machine);
    const running = this.#scrapes.get(topic);
    if (running !== undefined) return running;
    const copy = this.#open(record, machine, { direction: 'scrape', id });
    const scrape = this.#readScrape(copy).finally(() => this.#scrapes.delete(topic));
    this.#scrapes.set(topic, scrape);
    return scrape;
  }

  /** Resolves when the command has ended. Rejects with ProblemError `not-found` or `copy-failed`. */
  sendInput(record: ClusterRecord, id: string, body: Bytes): Promise<undefined> {
    const copy = this.#join(this.#find(record, id), 'input');
    copy.toNode.resolve(untilFailure(copy, body));
    return this.#succeeded(copy);
  }

  /** Resolves when the node has saved the files. Rejects with ProblemError `copy-failed`. */
  upload(
    record: ClusterRecord,
    machine: MachineId,
    order: CopyOrder,
    body: Bytes,
    signal: AbortSignal,
  ): Promise<undefined> {
    const copy = this.#open(record, machine, order, signal);
    copy.toNode.resolve(untilFailure(copy, body));
    return this.#succeeded(copy);
  }

  resultOf(record: ClusterRecord, id: string): Promise<CopyResult> {
    return this.#find(record, id).result.promise;
  }

  // ---- For the node. A method throws ProblemError `not-found` if the copy is not the caller's, or is over.

  /** True once for each new copy, which then ends the node's long poll. */
  takeUnsent(record: ClusterRecord, machine: MachineId): boolean {
    const unsent = this.#of(record, machine).filter(({ state }) => state === 'new');
    for (const copy of unsent) copy.state = 'offered';
    return unsent.length > 0;
  }

  ordersFor(record: ClusterRecord, machine: MachineId): CopyOrder[] {
    const waiting = this.#of(record, machine).filter(({ state }) => state === 'new' || state === 'offered');
    return waiting.map(({ order }) => order);
  }

  /** Resolves when the copy has ended. */
  async send(
    record: ClusterRecord,
    machine: MachineId,
    id: string,
    body: Bytes,
    bytes: number,
  ): Promise<void> {
    const copy = this.#join(this.#find(record, id, machine), 'send');
    const flush = () => this.#end(copy, undefined);
    copy.fromNode.resolve({ body: untilFailure(copy, body, flush), bytes });
    await copy.result.promise;
  }

  async receive(record: ClusterRecord, machine: MachineId, id: string): Promise<Bytes> {
    const copy = this.#join(this.#find(record, id, machine), 'receive');
    return this.#beforeEnd(copy, copy.toNode.promise);
  }

  finish(record: ClusterRecord, machine: MachineId, id: string, { problem }: CopyResult): void {
    this.#end(this.#find(record, id, machine), problem);
  }

  #open(record: ClusterRecord, machine: MachineId, order: CopyOrder, signal?: AbortSignal): Copy {
    const copy: Copy = {
      order,
      record,
      machine,
      fromNode: Promise.withResolvers(),
      toNode: Promise.withResolvers(),
      awaited: new Set(partsOf[order.direction]),
      result: Promise.withResolvers(),
      state: 'new',
    };
    this.#copies.set(order.id, copy);
    const timer = this.#clock.setTimer(BEGIN_MS, () => {
      if (copy.state !== 'begun') this.#end(copy, 'It has not answered. Check `skep nodes`.');
    });
    void copy.result.promise.then(() => timer.cancel());
    // If the node has broken the copy off, its own reason is on the way.
    signal?.addEventListener('abort', () => {
      const waitMs = copy.state === 'begun' ? REASON_MS : 0;
      if (copy.state !== 'ended')
        this.#clock.setTimer(waitMs, () => this.#end(copy, 'The connection has broken off.'));
    });
    this.#wakeups.wake(machineTopic(record.uid, machine));
    return copy;
  }

  #join(copy: Copy, part: Part): Copy {
    if (copy.state === 'ended' || !copy.awaited.delete(part)) throw unknown(copy.order.id);
    copy.state = 'begun';
    return copy;
  }

  async #beforeEnd<T>(copy: Copy, arrival: Promise<T>): Promise<T> {
    const arrived = await Promise.race([arrival, this.#succeeded(copy)]);
    return arrived ?? Promise.reject(failure(copy, 'It has sent nothing.'));
  }

  async #readScrape(copy: Copy): Promise<Uint8Array> {
    const late = `It has not answered within ${SCRAPE_MS / 1_000} s. Check \`skep nodes\`.`;
    const timer = this.#clock.setTimer(SCRAPE_MS, () => this.#end(copy, late));
    try {
      const { body } = await this.#beforeEnd(copy, copy.fromNode.promise);
      const text = await readAtMost(body, MAX_SCRAPE_BYTES);
      if (text !== undefined) return text;
      throw failure(copy, `Its metrics are larger than ${MAX_SCRAPE_BYTES / 2 ** 20} MiB. Publish fewer.`);
    } catch (error) {
      throw error instanceof ProblemError
        ? error
        : failure(copy, 'The connection has broken off. Try again.');
    } finally {
      timer.cancel();
      this.#end(copy, 'The scrape has failed.');
      // Each report searches the copies, and nobody asks for the result of a scrape.
      this.#copies.delete(copy.order.id);
    }
  }

  #end(copy: Copy, problem: string | undefined): void {
    if (copy.state === 'ended') return;
    copy.state = 'ended';
    copy.result.resolve(problem === undefined ? {} : { problem });
    if (copy.order.direction !== 'scrape')
      this.#clock.setTimer(KEEP_RESULT_MS, () => this.#copies.delete(copy.order.id));
  }

  async #succeeded(copy: Copy): Promise<undefined> {
    const { problem } = await copy.result.promise;
    if (problem !== undefined) throw failure(copy, problem);
  }

  #of(record: ClusterRecord, { slot, generation }: MachineId): Copy[] {
    return [...this.#copies.values()].filter(
      (copy) =>
        copy.record === record && copy.machine.slot === slot && copy.machine.generation === generation,
    );
  }

  #find(record: ClusterRecord, id: string, machine?: MachineId): Copy {
    const copy = this.#copies.get(id);
    if (copy?.record !== record || (machine && !this.#of(record, machine).includes(copy))) throw unknown(id);
    return copy;
  }
}

/** The body of a request ends normally once that has its answer. The receiver must not take this for the end of the archive. */
function untilFailure(copy: Copy, body: Bytes, flush?: () => void): Bytes {
  const start = (controller: TransformStreamDefaultController) =>
    void copy.result.promise.then(({ problem }) => problem && controller.error(failure(copy, problem)));
  return body.pipeThrough(new TransformStream({ start, flush }));
}

const unknown = (id: string) => new ProblemError({ code: 'not-found', detail: `there is no copy ${id}` });
const failure = ({ machine, order }: Copy, problem: string) =>
  new ProblemError({
    code: order.direction === 'scrape' ? 'scrape-failed' : 'copy-failed',
    detail: `${machine.slot}: ${problem}`,
  });
