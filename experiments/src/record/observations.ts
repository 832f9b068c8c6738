/**
 * Collects the single observations of a run from the journal. The reports of the nodes have histograms with the number of
 * observations, so the recorder can tell whether it has them all.
 */
import { describeWindow, type JournalEvent, type RunRecord, type TimeWindow } from '@skep/contract';
import { DROPPED_SPAN_MS, parseEntries } from '@skep/contract/study/entry-log';
import { toCsv } from '../basics/csv.ts';
import type { Sample } from '../evidence/nodes.ts';
import {
  nameInGroup,
  type ObservationEvidence,
  type ObservationRow,
  type Series,
  summariseSeries,
} from '../evidence/observations.ts';
import { reportedUntilMs } from '../figures/figure.ts';
import { rounded } from '../figures/messages.ts';
import { countInHistogram } from '../figures/observations.ts';
import { endOfWindows } from '../plan/named-metrics.ts';
import type { Collector, Monitor } from './monitor.ts';
import type { Recorder } from './recorder.ts';

/** A run keeps all rows in memory. */
const MAX_ROWS = 2_000_000;
/** The nodes of a large cluster send their entries every 8 s. */
const lastEntries = { timeoutMs: 20_000, pollMs: 200 };

/** The entries of one name that have arrived from one node. */
interface Received {
  readonly rows: ObservationRow[];
  readonly gaps: { fromMs: number; untilMs: number }[];
  /** This includes the observations that have no row. */
  count: number;
}

export class ObservationRecorder implements Recorder {
  readonly #monitor: Monitor;
  readonly #sleep: (ms: number) => Promise<void>;
  /** The run must go on until all nodes have reported past this time. */
  readonly #dueMs: number;
  /** By `SLOT NAME`. */
  readonly #received = new Map<string, Received>();
  #rowCount = 0;
  #reportedUntilMs = 0;
  #series: Series[] | undefined;

  /** Create it before the monitor reads its first events. */
  constructor(monitor: Monitor, sleep: (ms: number) => Promise<void>) {
    this.#monitor = monitor;
    this.#sleep = sleep;
    this.#dueMs = endOfWindows(monitor.plan, 'observations');
    monitor.listeners.push((event) => this.#take(event));
  }

  sample({ nodes }: Sample): void {
    this.#reportedUntilMs = reportedUntilMs(nodes.histories, nodes);
    this.#series = undefined;
  }

  isWorking(): boolean {
    return this.#dueMs > 0 && this.#reportedUntilMs < this.#dueMs;
  }

  /** Waits for the entries that the last sample has already counted. */
  async finish(): Promise<void> {
    const deadlineMs = this.#monitor.now() + lastEntries.timeoutMs;
    const expected = this.#reported().map((each) => ({ ...each, count: countInHistogram(each.histogram) }));
    const isComplete = () =>
      expected.every(({ node, name, count }) => this.#receivedOf(node, name).count >= count);
    while (!isComplete() && this.#monitor.now() < deadlineMs) {
      await this.#sleep(lastEntries.pollMs);
      await this.#monitor.readEvents();
    }
  }

  get evidence(): ObservationEvidence {
    return { names: new Set(this.#reported().map(nameInGroup)), series: () => this.#allSeries() };
  }

  save(collector: Collector): Partial<RunRecord> {
    const all = this.#allSeries();
    if (all.length === 0) return {};
    const rows = all.flatMap((series) => series.rows).sort((one, other) => one.atMs - other.atMs);
    if (rows.length > 0) collector.onTable?.('observations.csv', toCsv(rows));
    const observations = summariseSeries(all);
    const warnings = [...Map.groupBy(observations.gaps, nameInGroup)].map(([name, gaps]) =>
      gapWarning(name, gaps),
    );
    return { observations, warnings };
  }

  /** The histogram of each series at the latest sample. */
  #reported() {
    return [...this.#monitor.nodeValues.histograms].flatMap(([node, byName]) =>
      Object.entries(byName).map(([name, histogram]) => ({ node, name, histogram })),
    );
  }

  #allSeries(): Series[] {
    this.#series ??= this.#reported().map(({ node, name, histogram }) => {
      const received = this.#receivedOf(node, name);
      const count = countInHistogram(histogram);
      const gaps = received.gaps.map((gap) => ({ ...gap }));
      if (received.count < count) addGap(gaps, received.rows.at(-1)?.atMs ?? 0, this.#monitor.now());
      // Later rows are from after the latest sample, unless the node has left in the meantime.
      const rows = this.#monitor.audit.departed.has(node) ? received.rows : received.rows.slice(0, count);
      return { node, name, rows, gaps, histogram: gaps.length > 0 ? histogram : undefined };
    });
    return this.#series;
  }

  #receivedOf(node: string, name: string): Received {
    const received = this.#received.get(`${node} ${name}`) ?? { rows: [], gaps: [], count: 0 };
    this.#received.set(`${node} ${name}`, received);
    return received;
  }

  #take({ kind, data, slot = '' }: JournalEvent): void {
    if (kind !== 'entry-log') return;
    for (const entry of parseEntries(data.text).filter((each) => 'name' in each)) {
      const { name, value } = entry;
      const atMs = rounded(entry.atMs - this.#monitor.zeroWallMs);
      const received = this.#receivedOf(slot, name);
      received.count += entry.kind === 'dropped' ? value : 1;
      if (entry.kind === 'observed' && this.#rowCount < MAX_ROWS) {
        received.rows.push({ atMs, node: slot, name, value });
        this.#rowCount += 1;
      } else addGap(received.gaps, atMs, atMs + DROPPED_SPAN_MS);
      this.#series = undefined;
    }
  }
}

/** Adds a gap in whole milliseconds. If it overlaps the last one, the two become one. */
function addGap(gaps: Received['gaps'], startMs: number, endMs: number): void {
  const [fromMs, untilMs] = [Math.floor(startMs), Math.ceil(Math.max(startMs, endMs))];
  const last = gaps.at(-1);
  if (last === undefined || fromMs > last.untilMs) gaps.push({ fromMs, untilMs });
  else
    Object.assign(last, { fromMs: Math.min(last.fromMs, fromMs), untilMs: Math.max(last.untilMs, untilMs) });
}

function gapWarning(name: string, gaps: readonly TimeWindow[]): string {
  const fromMs = gaps.reduce((first, gap) => Math.min(first, gap.fromMs), Infinity);
  const untilMs = gaps.reduce((last, gap) => Math.max(last, gap.untilMs), -Infinity);
  return (
    `observations.csv lacks some observations of ${name} ${describeWindow({ fromMs, untilMs })}, so a window in that ` +
    'time has no value. The figures of the whole run have them all. If the nodes print them too fast, print a sample.'
  );
}
