/** Decides how many real runs of a hunt share this computer, from the load that they cause. */
import { cpus } from 'node:os';

export const MAX_JOBS = 16;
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
}

export const isOverload = ({ busyShare }: Load): boolean => busyShare > OVERLOAD_SHARE;

/** How many runs with this load fit at the same time. */
export function jobsFor({ busyShare, memoryShare }: Load): number {
  const fitting = Math.floor(Math.min(TARGET_SHARE / busyShare, MEMORY_SHARE / memoryShare));
  return Math.max(1, Math.min(MAX_JOBS, fitting));
}

function processorTimes() {
  const all = cpus().map(({ times }) => times);
  const sum = (values: number[]) => values.reduce((total, value) => total + value, 0);
  return { idle: sum(all.map(({ idle }) => idle)), total: sum(all.flatMap(Object.values)) };
}

/** Returns a function that gives the load since now. Call it often, because it sees the memory only then. */
export function watchLoad(): () => Load {
  const start = processorTimes();
  const freeBytes = process.availableMemory();
  let leastBytes = freeBytes;
  return () => {
    const end = processorTimes();
    leastBytes = Math.min(leastBytes, process.availableMemory());
    return {
      busyShare: 1 - (end.idle - start.idle) / (end.total - start.total),
      memoryShare: 1 - leastBytes / freeBytes,
    };
  };
}
