/**
 * Measures whether a node gets the processor time that it wants. One node cannot tell who has taken that time, because
 * other nodes may share its computer. experiments/src/record/starvation.ts therefore adds up their reports.
 */
import type { NodeLoad } from '@skep/contract';
import type { ProcessLoad, Program, Programs } from '@skep/linux';
import type { ComputerUse } from '@skep/linux/computer';
import { UsageMeter } from './usage.ts';

/** All nodes of a cluster together measure at most 25 times per second, because they may share one computer. */
export const loadIntervalMs = (nodes: number) => Math.max(2_000, 40 * nodes);

/** Returns the same `programs`, but `running` has each of them until it has ended. */
export function listedIn(running: Set<Program>, programs: Programs): Programs {
  return {
    killTogether: (all) => programs.killTogether(all),
    newMark: () => programs.newMark(),
    async start(spec) {
      const program = await programs.start(spec);
      running.add(program);
      void program.exited.then(() => running.delete(program));
      return program;
    },
  };
}

interface Counters {
  readonly atMs: number;
  readonly computer: ComputerUse;
  /** The processes of the program, and of the user's scripts, checks, probes and faults. */
  readonly own: readonly ProcessLoad[];
  /** Their processor time counts as Skep's, but their waits also make a store look slow. */
  readonly workload: readonly ProcessLoad[];
}

interface Totals extends Pick<Counters, 'atMs' | 'computer'> {
  readonly ownMs: number;
  readonly workloadMs: number;
  /** By process. */
  readonly waitsMs: ReadonlyMap<string, number>;
}

const rounded = (value: number) => Math.round(value * 1_000) / 1_000;

export class LoadMeter {
  /** The load between the last two calls of `add`. */
  load: NodeLoad | undefined;
  readonly #own = new UsageMeter();
  readonly #workload = new UsageMeter();
  #before: Totals | undefined;

  add({ atMs, computer, own, workload }: Counters): void {
    this.#own.add(own);
    this.#workload.add(workload);
    const ownMs = this.#own.cpuMs ?? 0;
    const workloadMs = this.#workload.cpuMs ?? 0;
    const waitsMs = new Map(
      [...own, ...workload].map((each) => [`${each.pid} ${each.startTime}`, each.waitMs]),
    );
    const before = this.#before;
    this.#before = { atMs, computer, ownMs, workloadMs, waitsMs };
    if (before === undefined) return;
    const forMs = Math.max(1, atMs - before.atMs);
    let waitMs = 0;
    // The sum of a process falls when one of its threads ends.
    for (const [key, totalMs] of waitsMs) waitMs += Math.max(0, totalMs - (before.waitsMs.get(key) ?? 0));
    const ownCores = (ownMs - before.ownMs) / forMs;
    const { cores, busyCores, throttledShare } = tightestLimit(before.computer, computer, forMs);
    this.load = {
      forMs: Math.round(forMs),
      // New kernels do not count the time in which a quota holds a thread back as waiting.
      waiting: rounded(Math.max(waitMs / forMs, throttledShare)),
      running: rounded(ownCores + (workloadMs - before.workloadMs) / forMs),
      ownCores: rounded(ownCores),
      busyCores: rounded(busyCores),
      cores,
      computer: computer.computer,
    };
  }
}

/** A quota takes the place of the cores while it throttles. */
function tightestLimit(before: ComputerUse, after: ComputerUse, forMs: number) {
  const [ofCores, ...quotas] = after.limits.map(({ cores, usedMs, allowedMs, throttledMs }, at) => {
    const old = before.limits[at] ?? { usedMs, allowedMs, throttledMs };
    const busyCores = (cores * (usedMs - old.usedMs)) / Math.max(1, allowedMs - old.allowedMs);
    // The kernel adds up the throttled time of all cores.
    return {
      cores,
      busyCores,
      throttledShare: (throttledMs - old.throttledMs) / after.limits[0]!.cores / forMs,
    };
  });
  return quotas.findLast(({ throttledShare }) => throttledShare > 0) ?? ofCores!;
}
