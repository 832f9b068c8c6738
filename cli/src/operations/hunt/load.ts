/** Decides how many real runs of a hunt share this computer, from the load that they cause. */
import { availableParallelism } from 'node:os';
import type { Abilities, RunLoad } from '@skep/contract';
import { isOverload } from '@skep/experiments';

const MAX_JOBS = 16;
/** Faults cause bursts of work, so the runs together should normally need only this share of the cores. */
const TARGET_SHARE = 0.7;
/** The runs together may take this share of the free memory. */
const MEMORY_SHARE = 0.7;

interface Load extends Omit<RunLoad, 'forMs'> {
  /** The mean number of the hunt's runs during this one, with itself. @default 1 */
  readonly runs?: number;
}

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
  /** The hunt's share of the cores whose load the runs measure. */
  readonly #coreShare: number;
  /** The number of runs that would have fitted, by the load of the previous run. */
  #fitted = 1;
  /** A run that starts while another ends seems to need no memory. So the first run's need counts for all. */
  #memoryShare = 0;

  /** `cores` is the number of cores that the hunt may use. */
  constructor(
    { isLocal = false, simulates }: Abilities,
    given: number | undefined,
    cores = availableParallelism(),
  ) {
    this.#adapts = isLocal && given === undefined;
    this.count = given ?? (simulates ? cores : 1);
    this.#coreShare = cores / availableParallelism();
    this.max = this.#adapts ? MAX_JOBS : this.count;
  }

  /** Takes the load of a finished run into account. The run began when the number was `countAtStart`. */
  adapt(load: Load, isBaseline: boolean, countAtStart: number): void {
    if (!this.#adapts) return;
    if (isBaseline) this.#memoryShare = load.memoryShare;
    const busyShare = load.busyShare / this.#coreShare;
    const fitting = isOverload(load) ? 1 : jobsFor({ ...load, busyShare, memoryShare: this.#memoryShare });
    if (isBaseline) this.count = fitting;
    // The runs that share an overload end at about the same time, and must lower the number only once.
    else if (isOverload(load)) this.count = Math.min(this.count, Math.max(1, countAtStart - 1));
    // One run can be light only because its nodes were down, so a higher number needs two in a row.
    else this.count = Math.max(this.count, Math.min(fitting, this.#fitted));
    this.#fitted = fitting;
  }
}
