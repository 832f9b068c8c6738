/** Measures the load of the cores that Skep may use. It reads only the kernel's totals, so more nodes do not make it slower. */
import { readFileSync } from 'node:fs';
import type { RunLoad } from '@skep/contract';
import { type ProcessorUse, processorUse } from '@skep/linux/computer';
import type { ExperimentProgress } from '../run/experiment.ts';

interface ProcessorTimes {
  readonly atMs: number;
  /** The use of each limit on processor time. */
  readonly limits: readonly ProcessorUse[];
  readonly waitMs: number | undefined;
}

const processorTimes = (): ProcessorTimes => ({
  atMs: performance.now(),
  limits: processorUse(),
  waitMs: readWaitMs(),
});

/** The time for which some process has waited for a core. Not every kernel counts it. */
function readWaitMs(): number | undefined {
  try {
    const match = /^some .*total=(\d+)/.exec(readFileSync('/proc/pressure/cpu', 'utf8'));
    return match === null ? undefined : Number(match[1]) / 1_000;
  } catch {
    return undefined;
  }
}

function shareOf(part: number, whole: number): number {
  const share = Math.min(1, Math.max(0, part) / Math.max(1, whole));
  return Number(share.toPrecision(3));
}

/**
 * Measures the load of one run. Even a light program keeps all cores busy while its cluster starts and ends. So
 * the times cover only the timeline. If the run ends before its timeline starts, they cover the whole run.
 */
export class LoadMeter {
  readonly #readTimes: typeof processorTimes;
  readonly #freeBytes = process.availableMemory();
  #leastBytes = this.#freeBytes;
  #hasTimeline = false;
  #from: ProcessorTimes;
  #to: ProcessorTimes | undefined;

  constructor(readTimes = processorTimes) {
    this.#readTimes = readTimes;
    this.#from = readTimes();
  }

  /** Call this with each progress of the run, because the meter sees the memory only then. */
  update(phase: ExperimentProgress['phase']): void {
    this.#leastBytes = Math.min(this.#leastBytes, process.availableMemory());
    if (phase === 'running' && !this.#hasTimeline) {
      this.#hasTimeline = true;
      this.#from = this.#readTimes();
    }
    if (phase === 'ending' && this.#hasTimeline) this.#to ??= this.#readTimes();
  }

  get load(): RunLoad {
    const from = this.#from;
    const to = this.#to ?? this.#readTimes();
    const shares = to.limits.map((end, at) => {
      const start = from.limits[at] ?? end;
      return shareOf(end.usedMs - start.usedMs, end.allowedMs - start.allowedMs);
    });
    const load: RunLoad = {
      forMs: Math.round(to.atMs - from.atMs),
      busyShare: Math.max(...shares),
      memoryShare: shareOf(this.#freeBytes - this.#leastBytes, this.#freeBytes),
      isRoot: process.getuid?.() === 0,
    };
    if (from.waitMs !== undefined && to.waitMs !== undefined)
      load.waitShare = shareOf(to.waitMs - from.waitMs, to.atMs - from.atMs);
    return load;
  }
}
