/** Performs the copies of `skep cp`. Their archives bypass injected faults, and never delay a report. */
import type { CopyOrder, ReportAnswer } from '@skep/contract';
import { COPY_STALL_MS } from '@skep/contract/cluster/copies';
import { messageOf } from '@skep/contract/unknown-values';
import type { MachineContext, Service } from '../ports/service.ts';
import type { ProgramService } from './program.ts';

const MAX_PROBLEM_LENGTH = 1_000;

export class CopyService implements Service {
  readonly #context: MachineContext;
  readonly #program: ProgramService;
  /** All copies that this machine has begun, because a late answer can repeat an order. */
  readonly #copies = new Map<string, Promise<void>>();
  readonly #closing = new AbortController();

  constructor(context: MachineContext, program: ProgramService) {
    this.#context = context;
    this.#program = program;
  }

  apply(): void {}

  onResponse({ copies = [] }: ReportAnswer): void {
    for (const order of copies) if (!this.#copies.has(order.id)) this.#copies.set(order.id, this.#run(order));
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all(this.#copies.values());
  }

  async #run(order: CopyOrder): Promise<void> {
    const { config, directClient, log } = this.#context;
    const { signal } = this.#closing;
    const params = { cluster: config.cluster, copy: order.id };
    const body = await this.#copy(order, params).then(
      () => ({}),
      (error) => ({ problem: messageOf(error).slice(0, MAX_PROBLEM_LENGTH).toWellFormed() }),
    );
    await directClient()
      .endCopy({ params, body, signal })
      .catch((error) => log.warn('cannot report the end of a copy', { ...body, error: messageOf(error) }));
  }

  #copy(order: CopyOrder, params: { cluster: string; copy: string }): Promise<void> {
    const { archives, groupPrograms, directClient } = this.#context;
    const place = this.#program.placeOf(order.path);
    // With `onProgress`, the timeout counts only the time without progress.
    const call = { params, signal: this.#closing.signal, timeoutMs: COPY_STALL_MS, onProgress() {} };
    if (order.direction === 'from-node')
      return archives!.pack(groupPrograms!, place, (body, bytes) =>
        directClient().sendCopy({ ...call, query: { bytes }, body }),
      );
    return archives!.unpack(
      groupPrograms!,
      { ...order, ...place },
      async () => (await directClient().receiveCopy(call)).body!,
    );
  }
}
