/** Decides how many real runs of a hunt share this computer, from the load that they cause. */
import { availableParallelism, cpus } from 'node:os';
import type { Abilities } from '@skep/contract';

const MAX_JOBS = 16;
/** A computer whose cores are busy for more than this share of a run may have delayed the programs. */
const OVERLOAD_SHARE = 0.85;
/** Faults cause bursts of work, so the runs together should normally need only this share of the cores. */
const TARGET_SHARE = 0.7;
/** The runs together may take this share of the free memory. */
const MEMORY_SHARE = 0.7;

export interface Load {
  /** The share of the time for which the cores were busy, also with other programs. */
  readonly busyShare: number;
  /** The share of the memory that was free before the run, and that it then took. */
  readonly memoryShare: number;
  /** The mean number of the hunt's runs during this one, with itself. @default 1 */
  readonly runs?: number;
}

export const isOverload = ({ busyShare }: Load): boolean => busyShare > OVERLOAD_SHARE;

/** How many runs with this load fit at the same time. The load of other programs counts as that of the runs. */
export function jobsFor({ busyShare, memoryShare, runs = 1 }: Load): number {
  const fitting = Math.floor(Math.min((runs * TARGET_SHARE) / busyShare, MEMORY_SHARE / memoryShare));
  return Math.max(1, Math.min(MAX_JOBS, fitting));
}

/** The number of runs at a time. Without --jobs, the load of the runs on this computer decides it. */
export class Jobs {
  count: number;
  readonly max: number;
  readonly #adapts: boolean;
  /** The number of runs that would have fitted, by the load of the previous run. */
  #fitted = 1;
  /** A run that starts while another ends seems to need no memory. So the first run's need counts for all. */
  #memoryShare = 0;

  constructor({ isLocal = false, simulates }: Abilities, given: number | undefined) {
    this.#adapts = isLocal && given === undefined;
    this.count = given ?? (simulates ? availableParallelism() : 1);
    this.max = this.#adapts ? MAX_JOBS : this.count;
  }

  /** Takes the load of a finished run into account. The run began when the number was `countAtStart`. */
  adapt(load: Load, isBaseline: boolean, countAtStart: number): void {
    if (!this.#adapts) return;
    if (isBaseline) this.#memoryShare = load.memoryShare;
    const fitting = isOverload(load) ? 1 : jobsFor({ ...load, memoryShare: this.#memoryShare });
    if (isBaseline) this.count = fitting;
    // The runs that share an overload end at about the same time, and must lower the number only once.
    else if (isOverload(load)) this.count = Math.min(this.count, Math.max(1, countAtStart - 1));
    // One run can be light only because its nodes were down, so a higher number needs two in a row.
    else this.count = Math.max(this.count, Math.min(fitting, this.#fitted));
    this.#fitted = fitting;
  }
}

/** Milliseconds, summed over all cores. */
interface ProcessorTimes {
  readonly idle: number;
  readonly total: number;
}

function processorTimes(): ProcessorTimes {
  const all = cpus().map(({ times }) => times);
  const sum = (values: number[]) => values.reduce((total, value) => total + value, 0);
  return { idle: sum(all.map(({ idle }) => idle)), total: sum(all.flatMap(Object.values)) };
}

/**
 * Measures the load of one run. Even a light program keeps all cores busy while its cluster starts and ends. So
 * `busyShare` covers only the timeline. If the run ends before its timeline starts, it covers the whole run.
 */
export class LoadMeter {
  readonly #readTimes: typeof processorTimes;
  readonly #freeBytes = process.availableMemory();
  #leastBytes = this.#freeBytes;
  #hasTimeline = false;
  #from: ProcessorTimes;
  #to: ProcessorTimes | undefined;
  readonly #runs = { sum: 0, samples: 0 };

  constructor(readTimes = processorTimes) {
    this.#readTimes = readTimes;
    this.#from = readTimes();
  }

  /** Call this with each progress of the run, because the meter sees the memory and the number of runs only then. */
  observe(phase: string | undefined, runs = 1): void {
    if (phase === 'running') {
      this.#runs.sum += runs;
      this.#runs.samples += 1;
    }
    this.#leastBytes = Math.min(this.#leastBytes, process.availableMemory());
    if (phase === 'running' && !this.#hasTimeline) {
      this.#hasTimeline = true;
      this.#from = this.#readTimes();
    }
    if (phase === 'ending' && this.#hasTimeline) this.#to ??= this.#readTimes();
  }

  get load(): Load {
    const to = this.#to ?? this.#readTimes();
    return {
      busyShare: 1 - (to.idle - this.#from.idle) / Math.max(1, to.total - this.#from.total),
      memoryShare: 1 - this.#leastBytes / this.#freeBytes,
      runs: this.#runs.sum / this.#runs.samples || 1,
    };
  }
}
