/**
 * Collects the single observations of a run from the journal. The reports of the nodes have histograms with the number of
 * observations, so the run can tell whether it has them all.
 */
import {
  describeWindow,
  type JournalEvent,
  mayUseObservations,
  type ObservationSummary,
  prefixOf,
  type RunRecord,
} from '@skep/contract';
import { DROPPED_SPAN_MS, parseEntries } from '@skep/contract/study/entry-log';
import { observationCount } from '../evidence/readings.ts';
import { rounded } from '../figures/messages.ts';
import type { ObservationRow, ProgramData } from '../figures/program-metrics.ts';
import { endOfWindows } from '../plan/named-metrics.ts';
import { toCsv } from '../statistics/table.ts';
import type { Collector, Monitor } from './monitor.ts';
import type { RunCheck } from './run-checks.ts';

/** A run keeps all rows in memory. */
const MAX_ROWS = 2_000_000;
/** The nodes of a large cluster send their entries every 8 s. */
const lastEntries = { timeoutMs: 20_000, pollMs: 200 };

type Gap = ObservationSummary['gaps'][number];

/** The observations of one name on one node. */
interface Series {
  readonly rows: ObservationRow[];
  /** This includes the observations that have no row. */
  count: number;
}

export class ObservationRun implements RunCheck {
  readonly #monitor: Monitor;
  readonly #sleep: (ms: number) => Promise<void>;
  /** By `SLOT NAME`. */
  readonly #series = new Map<string, Series>();
  readonly #gaps: Gap[] = [];
  readonly #uptimes: ObservationSummary['uptimes'] = [];
  /** The entries of `#uptimes` that lasted until the latest sample. */
  #openUptimes = new Map<string, ObservationSummary['uptimes'][number]>();
  #rowCount = 0;
  /** All running nodes have reported since this time. */
  #endMs = 0;
  #table: { rows: ObservationRow[]; gaps: Gap[] } | undefined;

  /** Create it before the monitor reads its first events. */
  constructor(monitor: Monitor, sleep: (ms: number) => Promise<void>) {
    this.#monitor = monitor;
    this.#sleep = sleep;
    monitor.listeners.push((event) => this.#take(event));
  }

  sample({ atMs }: { atMs: number }): void {
    const { view, nodeValues } = this.#monitor;
    const isFirst = this.#uptimes.length === 0;
    const open = new Map<string, ObservationSummary['uptimes'][number]>();
    for (const { slot, program } of view.nodes) {
      if (program?.state !== 'ready' && program?.state !== 'exited') continue;
      const uptime = this.#openUptimes.get(slot) ?? { slot, fromMs: isFirst ? 0 : atMs, untilMs: atMs };
      if (!this.#openUptimes.has(slot)) this.#uptimes.push(uptime);
      uptime.untilMs = atMs;
      open.set(slot, uptime);
    }
    this.#openUptimes = open;
    const running = nodeValues.all.filter(({ life }) => life === 'running');
    this.#endMs = Math.min(atMs, ...running.map((reading) => reading.atMs));
    this.#table = undefined;
  }

  endsRun(): boolean {
    return false;
  }

  isWorking(): boolean {
    return !this.isDecided();
  }

  isDecided(): boolean {
    const dueMs = endOfWindows(this.#monitor.plan, mayUseObservations);
    return dueMs === 0 || this.#endMs >= dueMs;
  }

  /** Waits for the entries that the last sample has already counted. */
  async finish(): Promise<void> {
    const deadlineMs = this.#monitor.now() + lastEntries.timeoutMs;
    const expected = this.#expected();
    const isComplete = () => expected.every(({ key, count }) => (this.#series.get(key)?.count ?? 0) >= count);
    while (!isComplete() && this.#monitor.now() < deadlineMs) {
      await this.#sleep(lastEntries.pollMs);
      await this.#monitor.readEvents();
    }
  }

  outcomes() {
    return [];
  }

  outcomesSoFar() {
    return [];
  }

  warnings(): string[] {
    return [...Map.groupBy(this.#result.gaps, ({ metric }) => metric)].map(([metric, gaps]) => {
      const [fromMs, untilMs] = [gaps[0]!.fromMs, gaps.at(-1)!.untilMs];
      return (
        `observations.csv lacks some observations of ${metric} ${describeWindow({ fromMs, untilMs })}, so a window in that ` +
        'time has no value. The figures of the whole run have them all. If the nodes print them too fast, print a sample.'
      );
    });
  }

  record(): Pick<RunRecord, 'observations'> {
    const { observations } = this.data();
    return observations ? { observations: { ...observations, rows: observations.rows.length } } : {};
  }

  data(): ProgramData {
    const { rows, gaps } = this.#result;
    if (rows.length + gaps.length === 0) return {};
    const observers = this.#monitor.nodeValues.all.filter(({ observed }) => observed !== undefined);
    const groups = new Set(observers.map(({ group }) => group));
    const uptimes = this.#uptimes.filter(({ slot }) => groups.has(prefixOf(slot)));
    return { observations: { rows, gaps, uptimes, endMs: this.#endMs } };
  }

  save(collector: Collector): void {
    const { rows } = this.#result;
    if (rows.length > 0) collector.onTable?.('observations.csv', toCsv(rows));
  }

  /** The number of observations of each series at the latest sample. */
  #expected() {
    return this.#monitor.nodeValues.all.flatMap(({ slot, life, observed = {} }) =>
      Object.entries(observed).map(([name, histogram]) => ({
        key: `${slot} ${name}`,
        slot,
        name,
        hasLeft: life === 'left',
        count: observationCount(histogram),
      })),
    );
  }

  /** The rows behind the figures of the latest sample, in order of time, and the gaps among them. */
  get #result(): { rows: ObservationRow[]; gaps: Gap[] } {
    if (this.#table !== undefined) return this.#table;
    const gaps = [...this.#gaps];
    const rows = this.#expected().flatMap(({ key, slot, name, hasLeft, count }) => {
      const series = this.#series.get(key) ?? { rows: [], count: 0 };
      const fromMs = series.rows.at(-1)?.atMs ?? 0;
      const untilMs = Math.max(fromMs, this.#monitor.now());
      if (series.count < count) gaps.push({ metric: `${prefixOf(slot)}.${name}`, fromMs, untilMs });
      // Later rows are from after the end of the run, unless the node has left in the meantime.
      return hasLeft ? series.rows : series.rows.slice(0, count);
    });
    this.#table = { rows: rows.sort((one, other) => one.atMs - other.atMs), gaps: joinGaps(gaps) };
    return this.#table;
  }

  #take({ kind, data, slot = '' }: JournalEvent): void {
    if (kind !== 'entry-log') return;
    for (const entry of parseEntries(data.text).filter((each) => 'name' in each)) {
      const { name, value } = entry;
      const atMs = rounded(entry.atMs - this.#monitor.zeroWallMs);
      const series = this.#series.get(`${slot} ${name}`) ?? { rows: [], count: 0 };
      this.#series.set(`${slot} ${name}`, series);
      series.count += entry.kind === 'dropped' ? value : 1;
      if (entry.kind === 'observed' && this.#rowCount < MAX_ROWS) {
        series.rows.push({ atMs, node: slot, name, value });
        this.#rowCount += 1;
      } else this.#addGap(`${prefixOf(slot)}.${name}`, atMs);
      this.#table = undefined;
    }
  }

  #addGap(metric: string, fromMs: number): void {
    const untilMs = fromMs + DROPPED_SPAN_MS;
    const near = this.#gaps.findLast(
      (gap) => gap.metric === metric && gap.fromMs <= untilMs && fromMs <= gap.untilMs,
    );
    if (near === undefined) this.#gaps.push({ metric, fromMs, untilMs });
    else
      Object.assign(near, {
        fromMs: Math.min(near.fromMs, fromMs),
        untilMs: Math.max(near.untilMs, untilMs),
      });
  }
}

/** Returns the gaps in order of time, with whole milliseconds. Those of one metric that overlap become one. */
function joinGaps(gaps: readonly Gap[]): Gap[] {
  const joined: Gap[] = [];
  for (const { metric, fromMs, untilMs } of gaps.toSorted((one, other) => one.fromMs - other.fromMs)) {
    const last = joined.findLast((gap) => gap.metric === metric);
    if (last !== undefined && fromMs <= last.untilMs)
      last.untilMs = Math.max(last.untilMs, Math.ceil(untilMs));
    else joined.push({ metric, fromMs: Math.floor(fromMs), untilMs: Math.ceil(untilMs) });
  }
  return joined;
}
