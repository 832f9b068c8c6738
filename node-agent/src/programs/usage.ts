/** Adds up the processor time of a program from repeated lists of its processes. */
import type { ProcessUsage } from '@skep/linux';

/** Larger clusters measure less often, because their nodes may share one computer. */
export const usageIntervalMs = (nodes: number) => Math.min(2_000, Math.max(250, 40 * nodes));

export class UsageMeter {
  /** Undefined until a process has been seen. A program that has ended keeps its last value. */
  cpuMs: number | undefined;
  /** The processes of the last list by their ID, with the times that `cpuMs` already includes. */
  #counted = new Map<number, ProcessUsage>();

  /** Takes the current processes, which may belong to a new start of the program. */
  add(processes: readonly ProcessUsage[]): void {
    if (processes.length === 0) return;
    const survivors = this.#survivorsAmong(processes);
    let cpuMs = this.cpuMs ?? 0;
    this.#counted = new Map();
    for (const each of processes) {
      const before = survivors.get(each.pid) ?? { ownMs: 0, childrenMs: 0 };
      const childrenMs = Math.max(each.childrenMs, before.childrenMs);
      cpuMs += each.ownMs - before.ownMs;
      cpuMs += childrenMs - before.childrenMs;
      this.#counted.set(each.pid, { ...each, childrenMs });
    }
    this.cpuMs = cpuMs;
  }

  /**
   * The counted times of the processes that still run. The kernel adds the time of an ended process to its parent's
   * `childrenMs`. This does the same with the counted part, which would otherwise count twice.
   */
  #survivorsAmong(processes: readonly ProcessUsage[]) {
    const survivors = new Map<number, { ownMs: number; childrenMs: number }>();
    for (const { pid, startTime } of processes) {
      const before = this.#counted.get(pid);
      if (before?.startTime === startTime) survivors.set(pid, { ...before });
    }
    const nearestSurvivor = new Map(survivors);
    for (const { pid, parent, ownMs, childrenMs } of this.#counted.values()) {
      const ancestor = nearestSurvivor.get(parent);
      if (survivors.has(pid) || ancestor === undefined) continue;
      ancestor.childrenMs += ownMs + childrenMs;
      nearestSurvivor.set(pid, ancestor);
    }
    return survivors;
  }
}
