/**
 * Notes when other work has starved the programs of a run. A node is starved if its threads wait for a core, and work outside
 * the run's programs has taken the cores. So programs that only compete with each other have no such excuse.
 */
import type { NodeView, TimeWindow } from '@skep/contract';

/** The mean number of a node's threads that wait for a core. With one thread, this is half of the time. */
const MIN_WAITING = 0.5;
/** The share of the cores that other work takes. */
const MIN_OTHER_SHARE = 0.5;

/** The nodes that were starved just before their latest reports. */
export function starvedNodes(nodes: readonly NodeView[]): NodeView[] {
  const measured = nodes.filter(({ program }) => program?.load !== undefined);
  return [...Map.groupBy(measured, ({ program }) => program!.load!.computer).values()].flatMap((together) => {
    const ownCores = together.reduce((sum, { program }) => sum + program!.load!.ownCores, 0);
    return together.filter(({ program }) => {
      const { waiting, busyCores, cores } = program!.load!;
      return waiting >= MIN_WAITING && busyCores - ownCores >= MIN_OTHER_SHARE * cores;
    });
  });
}

export class StarvationWatch {
  /** The times in which at least one node was starved, in order. */
  times: TimeWindow[] = [];

  /** Call this with each view of the cluster. */
  update(nodes: readonly NodeView[], nowMs: number): void {
    for (const { program, heardAgoMs = 0 } of starvedNodes(nodes)) {
      const reportedMs = Math.round(nowMs - heardAgoMs);
      const time = { fromMs: Math.max(0, reportedMs - program!.load!.forMs), untilMs: reportedMs };
      if (time.untilMs <= 0) continue;
      const overlaps = (other: TimeWindow) => other.fromMs <= time.untilMs && time.fromMs <= other.untilMs;
      const joined = [time, ...this.times.filter(overlaps)];
      const fromMs = Math.min(...joined.map((each) => each.fromMs));
      const untilMs = Math.max(...joined.map((each) => each.untilMs));
      const others = this.times.filter((other) => !overlaps(other));
      this.times = [...others, { fromMs, untilMs }].sort((one, other) => one.fromMs - other.fromMs);
    }
  }
}
