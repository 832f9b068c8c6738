/** Records how late the delayed packets of a run were. */
import { formatMachineId, latenessMsAt, type NodeView, type RunRecord } from '@skep/contract';

/** Sums the histograms of lateness of all machines, including those that have ended. */
export class LatenessWatch {
  readonly #latest: Map<string, readonly number[] | undefined>;
  readonly #counts: number[] = [];

  /** The packets that `nodes` have reported so far belong to the start, and do not count. */
  constructor(nodes: readonly NodeView[]) {
    this.#latest = new Map(nodes.map((node) => [formatMachineId(node), node.traffic?.lateness]));
  }

  update(nodes: readonly NodeView[]): void {
    for (const node of nodes) {
      const counts = node.traffic?.lateness;
      if (counts === undefined) continue;
      const machine = formatMachineId(node);
      const before = this.#latest.get(machine) ?? [];
      this.#latest.set(machine, counts);
      for (const [step, count] of counts.entries()) {
        const rise = Math.max(0, count - (before[step] ?? 0));
        this.#counts[step] = (this.#counts[step] ?? 0) + rise;
      }
    }
  }

  /** Undefined if no packet has left a queue. */
  get summary(): RunRecord['lateness'] {
    const packets = this.#counts.reduce((sum, count) => sum + count, 0);
    if (packets === 0) return undefined;
    return { packets, medianMs: this.#msAtRank(packets * 0.5), p99Ms: this.#msAtRank(packets * 0.99) };
  }

  #msAtRank(rank: number): number {
    let packets = 0;
    const step = this.#counts.findIndex((count) => {
      packets += count;
      return packets >= rank;
    });
    return latenessMsAt(step);
  }
}
