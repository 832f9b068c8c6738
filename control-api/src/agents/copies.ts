/** Passes the archive of a copy between an admin and a node. It stores nothing, so the slower end sets the pace. */
import type { CopyOrder, CopyResult, MachineId } from '@skep/contract';
import type { Clock } from '@skep/host';
import { machineTopic, type Wakeups } from '../basics/wakeups.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Clusters } from '../clusters/clusters.ts';
import { ProblemError } from '../decisions/problem-error.ts';
import { machineKey } from '../decisions/rows.ts';

type Archive = ReadableStream<Uint8Array>;

interface Copy {
  readonly order: CopyOrder;
  readonly record: ClusterRecord;
  readonly machine: MachineId;
  readonly archive: PromiseWithResolvers<{ readonly body: Archive; readonly bytes?: number }>;
  readonly result: PromiseWithResolvers<CopyResult>;
  /** `new`: no answer has named it. `offered`: the node has not begun it. */
  state: 'new' | 'offered' | 'begun' | 'ended';
}

/** The time in which a node must begin. It first adds up the sizes of all files. */
const BEGIN_MS = 120_000;
const REASON_MS = 10_000;
const KEEP_RESULT_MS = 60_000;

export class Copies {
  readonly #clock: Clock;
  readonly #wakeups: Wakeups;
  readonly #copies = new Map<string, Copy>();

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
    const sent = await Promise.race([copy.archive.promise, this.#succeeded(copy)]);
    return sent ?? Promise.reject(failure(copy, 'It has sent nothing.'));
  }

  /** Resolves when the node has saved the files. Rejects with ProblemError `copy-failed`. */
  upload(
    record: ClusterRecord,
    machine: MachineId,
    order: CopyOrder,
    body: Archive,
    signal: AbortSignal,
  ): Promise<undefined> {
    const copy = this.#open(record, machine, order, signal);
    copy.archive.resolve({ body: untilFailure(copy, body) });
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
    body: Archive,
    bytes: number,
  ): Promise<void> {
    const copy = this.#begin(record, machine, id, 'from-node');
    const flush = () => this.#end(copy, undefined);
    copy.archive.resolve({ body: untilFailure(copy, body, flush), bytes });
    await copy.result.promise;
  }

  async receive(record: ClusterRecord, machine: MachineId, id: string): Promise<Archive> {
    return (await this.#begin(record, machine, id, 'to-node').archive.promise).body;
  }

  finish(record: ClusterRecord, machine: MachineId, id: string, { problem }: CopyResult): void {
    this.#end(this.#find(record, id, machine), problem);
  }

  #open(record: ClusterRecord, machine: MachineId, order: CopyOrder, signal: AbortSignal): Copy {
    const copy: Copy = {
      order,
      record,
      machine,
      archive: Promise.withResolvers(),
      result: Promise.withResolvers(),
      state: 'new',
    };
    this.#copies.set(order.id, copy);
    const timer = this.#clock.setTimer(BEGIN_MS, () => {
      if (copy.state !== 'begun') this.#end(copy, 'It has not answered. Check `skep nodes`.');
    });
    void copy.result.promise.then(() => timer.cancel());
    // If the node has broken the copy off, its own reason is on the way.
    signal.addEventListener('abort', () => {
      const waitMs = copy.state === 'begun' ? REASON_MS : 0;
      if (copy.state !== 'ended')
        this.#clock.setTimer(waitMs, () => this.#end(copy, 'The connection has broken off.'));
    });
    this.#wakeups.wake(machineTopic(record.uid, machine));
    return copy;
  }

  #begin(record: ClusterRecord, machine: MachineId, id: string, direction: CopyOrder['direction']): Copy {
    const copy = this.#find(record, id, machine);
    if (copy.order.direction !== direction || copy.state === 'begun' || copy.state === 'ended')
      throw unknown(id);
    copy.state = 'begun';
    return copy;
  }

  #end(copy: Copy, problem: string | undefined): void {
    if (copy.state === 'ended') return;
    copy.state = 'ended';
    copy.result.resolve(problem === undefined ? {} : { problem });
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
function untilFailure(copy: Copy, body: Archive, flush?: () => void): Archive {
  const start = (controller: TransformStreamDefaultController) =>
    void copy.result.promise.then(({ problem }) => problem && controller.error(failure(copy, problem)));
  return body.pipeThrough(new TransformStream({ start, flush }));
}

const unknown = (id: string) => new ProblemError({ code: 'not-found', detail: `there is no copy ${id}` });
const failure = ({ machine }: Copy, problem: string) =>
  new ProblemError({ code: 'copy-failed', detail: `${machine.slot}: ${problem}` });
