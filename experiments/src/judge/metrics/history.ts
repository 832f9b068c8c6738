/**
 * The history of each node for one expectation. A long run has too many samples to keep, so `add` notes only what
 * judge.ts will ask about.
 */
import { isOwnMetric, type MetricExpectation, runsProgram } from '@skep/contract';
import {
  type Change,
  combine,
  countedIn,
  isPresent,
  isText,
  partsOf,
  type Reading,
  type Sample,
  valueIn,
  valuesIn,
} from '../../evidence/readings.ts';
import { Expiry, maxAgeMs } from '../../figures/expiry.ts';
import { isMet } from '../conditions.ts';
import { failure, findBreach, findSilence, judgeMoment } from '../moment.ts';
import { doubt, type Judgement } from '../reasons.ts';
import { countsFlags, fitsFlag, seesEveryValue } from './crossings.ts';

interface NodeHistory {
  /** Its start, its life and its side of the bounds at the latest sample. */
  state?: string;
  /** Its newest report up to the end of the window. The first sample after the window can still bring it. */
  beforeEnd?: Reading;
  /** Its first report from the end of the window on that has values from after the last fault. */
  afterEnd?: Reading;
  /** Set while it lacks a value that it once had. */
  lackingSinceMs?: number | undefined;
}

export class History {
  readonly plan: MetricExpectation;
  /** The time window. It has no end if it lasts as long as the run, as that of a recovery does. */
  readonly fromMs: number;
  readonly untilMs: number;
  readonly nodes = new Map<string, NodeHistory>();
  readonly expiry: Expiry;
  faults: Sample['faults'] = [];
  /** The changes of all nodes, in order of time. */
  readonly changes: Change[] = [];
  /** All running nodes have reported since this time, so no earlier crossing is still on its way. */
  reportedUntilMs = -Infinity;

  /** The latest sample in the window. */
  last: { readonly readings: readonly Reading[]; readonly atMs: number } | undefined;
  /** The latest sample in the window at which a node was silent. */
  lastSilentMs: number | undefined;
  /** The number of samples in the window that had a value. */
  samplesWithValue = 0;

  /** For `always`, `never` and `onAverage`: the first failure and the first silence that a sample has shown. */
  sampledFailure: Judgement | undefined;
  sampledSilence: Judgement | undefined;
  /** For the same three: the nodes that were left out of a sample. */
  readonly skipped = new Set<string>();
  /** For `onAverage`: the totals by node. A combination has one total, without a node. */
  readonly totals = new Map<string | undefined, { sum: number; count: number }>();

  /** For `within`: the judgement of the latest sample, and of the first one in the window that passed. */
  now: Judgement = doubt('no-sample', { atMs: 0 });
  firstPass: { readonly judgement: Judgement; readonly atMs: number } | undefined;
  /** For `within`: the sample at which the metric last entered its bounds. Undefined while it is outside. */
  passingSinceMs: number | undefined;

  /** Rule 2: how long a node may lack a value that it once had. */
  readonly #maxGapMs: number;
  #crossingsRead = 0;
  /** The time of the first value, by slot and start. */
  readonly #firstValuesMs = new Map<string, number>();

  constructor(plan: MetricExpectation, reportIntervalMs: number) {
    const { fromMs = 0, withinMs, untilMs = Infinity } = plan;
    this.plan = plan;
    this.fromMs = fromMs === 'lastFault' ? 0 : fromMs;
    this.untilMs = withinMs === undefined || fromMs === 'lastFault' ? untilMs : fromMs + withinMs;
    // Skep's own metrics may lack a value for any time. For example, there is no progress before a file is added.
    this.#maxGapMs = isOwnMetric(plan.metric) ? maxAgeMs(reportIntervalMs) : Infinity;
    this.expiry = new Expiry(plan, reportIntervalMs);
  }

  /** Call this for each sample, also outside of the window. */
  add({ atMs, readingsOf, crossings, faults }: Sample): void {
    const { plan } = this;
    const readings = readingsOf(plan);
    this.faults = faults;
    this.expiry.add(readings, faults);
    this.#addCrossings(crossings, readings);
    for (const reading of readings) this.#addReading(reading, atMs);
    this.changes.sort((one, other) => one.atMs - other.atMs);
    const running = readings.filter(({ life }) => life === 'running');
    this.reportedUntilMs = Math.min(atMs, ...running.map((each) => each.atMs));
    if (plan.withinMs !== undefined) {
      this.now = judgeMoment(plan, readings, atMs);
      this.passingSinceMs = this.now.outcome === 'passed' ? (this.passingSinceMs ?? atMs) : undefined;
    }
    if (atMs < this.fromMs || atMs > this.untilMs) return;
    this.last = { readings, atMs };
    if (this.now.outcome === 'passed' && this.expiry.judge(readings, atMs) === undefined)
      this.firstPass ??= { judgement: this.now, atMs };
    if (readings.some(({ isSilent }) => isSilent)) this.lastSilentMs = atMs;
    if (valuesIn(plan.metric, readings).length > 0) this.samplesWithValue += 1;
    if (plan.holds === undefined || plan.holds === 'atEnd') return;
    for (const reading of readings) this.#checkGap(reading, atMs);
    if (!seesEveryValue(plan, this.changes)) this.#checkValues(readings, atMs);
  }

  /** Whether the node has had a value since its latest start. */
  hasHadValue({ slot, start, atMs }: Reading): boolean {
    return (this.#firstValuesMs.get(`${slot} ${start}`) ?? Infinity) <= atMs;
  }

  #addChange(change: Change): void {
    this.changes.push(change);
    if (change.value === undefined) return;
    const key = `${change.slot} ${change.start}`;
    this.#firstValuesMs.set(key, Math.min(change.atMs, this.#firstValuesMs.get(key) ?? Infinity));
  }

  #addCrossings(crossings: Sample['crossings'], readings: readonly Reading[]): void {
    const { name } = partsOf(this.plan.metric);
    const bySlot = new Map(readings.map((reading) => [reading.slot, reading]));
    for (const crossing of crossings.slice(this.#crossingsRead)) {
      const node = bySlot.get(crossing.slot);
      const hadLeft = node?.life === 'left' && node.atMs <= crossing.atMs;
      if (crossing.name === name && node !== undefined && !hadLeft) this.#addChange(crossing);
    }
    this.#crossingsRead = crossings.length;
  }

  #addReading(reading: Reading, nowMs: number): void {
    const { plan, untilMs } = this;
    const { slot, start, life, atMs, isSilent } = reading;
    const node = this.nodes.get(slot) ?? {};
    this.nodes.set(slot, node);
    // Samples show changes too. For example, a machine that dies cannot report that it has lost its value.
    const value = isPresent(reading) ? valueIn(plan.metric, reading) : undefined;
    const side = typeof value === 'number' ? isMet(plan, value) : typeof value;
    const flag = fitsFlag(value) ? value : 'other';
    const state = `${start} ${life} ${countsFlags(plan) ? flag : side}`;
    if (state !== node.state) this.#addChange({ slot, start, value, atMs });
    node.state = state;
    // A node without a program cannot report that it is down, so its fault may have begun after the window.
    const isReported = atMs <= untilMs && !isSilent && (life !== 'down' || runsProgram(slot));
    if (nowMs <= untilMs || isReported) node.beforeEnd = reading;
    const needsLater = node.afterEnd === undefined || this.expiry.predatesFault(node.afterEnd, untilMs);
    if (atMs >= untilMs && needsLater) node.afterEnd = reading;
  }

  /** Rules 2 and 3: a node without a value is either skipped, or must get its value back soon. */
  #checkGap(reading: Reading, atMs: number): void {
    const { slot, isSilent } = reading;
    const node = this.nodes.get(slot)!;
    const hasValue = valueIn(this.plan.metric, reading) !== undefined;
    const isSkipped = !isPresent(reading) || (!hasValue && this.plan.missing === 'ignore');
    if (isSkipped) this.skipped.add(slot);
    const isLacking = !hasValue && !isSkipped && !isSilent && this.hasHadValue(reading);
    node.lackingSinceMs = isLacking ? (node.lackingSinceMs ?? atMs) : undefined;
    if (node.lackingSinceMs !== undefined && atMs - node.lackingSinceMs > this.#maxGapMs)
      this.sampledFailure ??= failure({ kind: 'no-value', slots: [slot], forMs: this.#maxGapMs, atMs }, slot);
  }

  #checkValues(readings: readonly Reading[], atMs: number): void {
    const { plan } = this;
    const values = combine(plan.metric, valuesIn(plan.metric, countedIn(plan.metric, readings)));
    // An average allows single values outside of the bounds, but no texts.
    const bounded = plan.holds === 'onAverage' ? values.filter(isText) : values;
    const silence = findSilence(readings, atMs);
    if (silence !== undefined) this.sampledSilence ??= silence;
    else this.sampledFailure ??= findBreach(plan, bounded, atMs);
    for (const { slot, value } of values) {
      const key = partsOf(plan.metric).combination === undefined ? slot : undefined;
      const { sum = 0, count = 0 } = this.totals.get(key) ?? {};
      this.totals.set(key, { sum: sum + Number(value), count: count + 1 });
    }
  }
}
