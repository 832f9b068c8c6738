/** Measures a program's disk, and notices while the program of an image has nothing on it. */
import type { DiskUsage } from '@skep/contract/cluster/disks';
import { sleep } from '@skep/host/timing';
import { hasData } from '@skep/linux';
import type { MachineContext } from '../ports/service.ts';

/** Most programs create their files right after the start, so the first checks come quickly. */
const intervals = { firstMs: 250, maxMs: 5_000 };

type DataPlace = Parameters<typeof hasData>[1];

export class DiskWatch {
  /** Undefined before the first measurement. */
  usage: DiskUsage | undefined;
  readonly #context: MachineContext;
  readonly #place: () => DataPlace;
  #mayBeEmpty: boolean;

  constructor(context: MachineContext, place: () => DataPlace) {
    this.#context = context;
    this.#place = place;
    // Without an image, a program has no other folder that ends with its machine.
    this.#mayBeEmpty = context.config.image !== undefined;
  }

  /** Measures until `signal` aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { host, log } = this.#context;
    for (let waitMs = intervals.firstMs; !signal.aborted; waitMs = Math.min(intervals.maxMs, waitMs * 1.3)) {
      await this.#measure().catch((error) => log.warn('cannot measure the disk', { error: String(error) }));
      await sleep(host.clock, waitMs, signal).catch(() => undefined);
    }
  }

  async #measure(): Promise<void> {
    const { measureDisk, groupPrograms } = this.#context;
    const space = await measureDisk!();
    this.#mayBeEmpty &&= !(await hasData(groupPrograms!, this.#place()));
    this.usage = { ...space, ...(this.#mayBeEmpty && { emptyData: {} }) };
  }
}
