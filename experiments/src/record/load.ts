/** Records how late the delayed packets of a run were, and warns if its computer has distorted it. */
import { formatMachineId, latenessMsAt, type NodeView, type RunLoad, type RunRecord } from '@skep/contract';

/** A computer whose cores are busy for more than this share of a run may have delayed the programs. */
const OVERLOAD_SHARE = 0.85;
/** Even light programs can keep the cores busy for the first seconds, so a shorter run gets no warning of overload. */
const MIN_DURATION_MS = 5_000;
/** The scheduler can hold a packet back for a few milliseconds on an idle computer too. */
const MAX_LATE_MS = 10;
/** With fewer packets, one short stall would decide the p99. The median decides about the warning then. */
const MIN_PACKETS_FOR_P99 = 500;

type Run = Pick<RunRecord, 'load' | 'lateness' | 'durationMs'> & { readonly runner?: string };

/** Whether the computer was so busy that it may have delayed the programs. */
export const isOverload = ({ busyShare }: RunLoad): boolean => busyShare > OVERLOAD_SHARE;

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

/** At most one warning of overload and one of late packets, each with the worst figures of the runs. */
export function loadWarnings(runs: readonly Run[]): string[] {
  return [...overloadWarning(runs), ...latenessWarning(runs)];
}

function overloadWarning(runs: readonly Run[]): string[] {
  const loads = runs
    .filter(({ durationMs = 0 }) => durationMs >= MIN_DURATION_MS)
    .flatMap(({ load }) => load ?? [])
    .filter(isOverload);
  const [worst] = loads.toSorted((one, other) => other.busyShare - one.busyShare);
  if (worst === undefined) return [];
  const percent = (share: number) => `${Math.round(share * 100)}%`;
  const waits = loads.flatMap(({ waitShare }) => waitShare ?? []);
  const waiting =
    waits.length === 0 ? '' : `, and processes waited for one for ${percent(Math.max(...waits))}`;
  return [
    `The computer was overloaded${inRuns(loads.length, runs)} the cores that Skep may use were busy for ` +
      `${percent(worst.busyShare)} of the time${waiting}. Measured times may be too long. ` +
      'Stop other work, or use fewer nodes or more cores.',
  ];
}

function latenessWarning(runs: readonly Run[]): string[] {
  const late = runs
    .flatMap(({ lateness }) => lateness ?? [])
    .filter(
      ({ packets, medianMs, p99Ms }) => (packets < MIN_PACKETS_FOR_P99 ? medianMs : p99Ms) > MAX_LATE_MS,
    );
  const [worst] = late.toSorted((one, other) => other.p99Ms - one.p99Ms);
  if (worst === undefined) return [];
  const mayUseRoot = runs.some(({ runner, load }) => runner === 'process' && !load?.isRoot);
  return [
    `Packets took longer than the scenario says${inRuns(late.length, runs)} they were ${worst.medianMs} ms ` +
      `late at the median, and ${worst.p99Ms} ms at p99. Use less traffic, more cores or a kernel with netem.` +
      (mayUseRoot ? ' Running as root helps too.' : ''),
  ];
}

/** The words between a warning's claim and its figures. */
function inRuns(count: number, runs: readonly Run[]): string {
  return runs.length === 1 ? ':' : ` in ${count} of ${runs.length} runs. At worst,`;
}
