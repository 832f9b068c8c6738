/** Measures a program's disk, and notices if the program keeps its data somewhere else. */
import { type DiskUsage, describeMisplacedData, type EmptyData } from '@skep/contract/cluster/disks';
import { defined } from '@skep/contract/unknown-values';
import { sleep } from '@skep/host/timing';
import { findData } from '@skep/linux';
import type { MachineContext } from '../ports/service.ts';

/** Most programs create their files right after the start, so the first checks come quickly. */
const intervals = { firstMs: 250, maxMs: 5_000 };

/** Create it before the program's first start. */
export class DiskWatch {
  /** Undefined before the first measurement. */
  usage: DiskUsage | undefined;
  readonly #context: MachineContext;
  readonly #dataFolder: string;
  readonly #warn: (message: string) => void;
  /** Files in a `VOLUME` that are older than this came with the image. */
  #sinceMs: number;
  #container: string | undefined;
  #mayBeEmpty: boolean;

  constructor(context: MachineContext, dataFolder: string, warn: (message: string) => void) {
    this.#context = context;
    this.#dataFolder = dataFolder;
    this.#warn = warn;
    this.#sinceMs = context.host.clock.wallTime();
    // Without an image, a program has no VOLUME, and no other folder that ends with its machine.
    this.#mayBeEmpty = context.config.image !== undefined;
  }

  /** Call this before the program first starts in a new container. */
  follow(container: string | undefined): void {
    this.#container = container;
    this.#sinceMs = this.#context.host.clock.wallTime();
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
    const { config, measureDisk } = this.#context;
    const space = await measureDisk!();
    const emptyData = this.#mayBeEmpty ? await this.#findEmptyData() : undefined;
    this.#mayBeEmpty = emptyData !== undefined;
    this.usage = defined({ ...space, emptyData });
    if (emptyData?.imageVolume) this.#warn(describeMisplacedData(config.slot, emptyData.imageVolume));
  }

  async #findEmptyData(): Promise<EmptyData | undefined> {
    const { config, groupPrograms } = this.#context;
    const ignored = [config.dataDirectory, config.diskDirectory!] as const;
    const place = await findData(groupPrograms!, {
      dataFolder: this.#dataFolder,
      sinceMs: this.#sinceMs,
      ignored,
      container: this.#container,
    });
    return place === this.#dataFolder ? undefined : defined({ imageVolume: place?.slice(0, 300) });
  }
}
