/**
 * Measures whether a program gets the processor time that it wants. One node cannot tell who has taken that time, because
 * other nodes may share its computer. experiments/src/record/starvation.ts therefore adds up their reports.
 */
import type { NodeLoad } from '@skep/contract';
import type { ProcessLoad } from '@skep/linux';
import type { computerUse } from '@skep/linux/computer';
import { UsageMeter } from './usage.ts';

/** All nodes of a cluster together measure at most 25 times per second, because they may share one computer. */
export const loadIntervalMs = (nodes: number) => Math.max(2_000, 40 * nodes);

interface Counters {
  readonly atMs: number;
  readonly computer: ReturnType<typeof computerUse>;
  readonly program: readonly ProcessLoad[];
  /** The processes of the workload. Their processor time counts as Skep's, but their waits also make a store look slow. */
  readonly commands: readonly ProcessLoad[];
}

const rounded = (value: number) => Math.round(value * 100) / 100;

/** Follows one start of a program. */
export class LoadMeter {
  /** The load between the last two calls of `add`. */
  load: NodeLoad | undefined;
  readonly #usage = new UsageMeter();
  #before:
    | (Pick<Counters, 'atMs' | 'computer'> & { cpuMs: number; waitsMs: Map<string, number> })
    | undefined;

  add({ atMs, computer, program, commands }: Counters): void {
    this.#usage.add(program);
    const cpuMs = this.#usage.values?.cpuMs ?? 0;
    const waitsMs = new Map(
      [...program, ...commands].map((each) => [`${each.pid} ${each.startTime}`, each.waitMs]),
    );
    const before = this.#before;
    this.#before = { atMs, computer, cpuMs, waitsMs };
    if (before === undefined) return;
    const forMs = Math.max(1, atMs - before.atMs);
    let waitMs = 0;
    // The sum of a process falls when one of its threads ends.
    for (const [key, totalMs] of waitsMs) waitMs += Math.max(0, totalMs - (before.waitsMs.get(key) ?? 0));
    const busyShare =
      (computer.usedMs - before.computer.usedMs) /
      Math.max(1, computer.allowedMs - before.computer.allowedMs);
    this.load = {
      forMs: Math.round(forMs),
      waiting: rounded(waitMs / forMs),
      ownCores: rounded((cpuMs - before.cpuMs) / forMs),
      busyCores: rounded(busyShare * computer.cores),
      cores: computer.cores,
      computer: computer.computer,
    };
  }
}
