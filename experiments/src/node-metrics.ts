/**
 * The rules by which the metrics of programs and strategies are judged, on every runner. docs/reference/verdicts.md
 * has the same rules under the same numbers. This module is pure: it receives what the nodes have reported.
 */
import {
  type Condition,
  formatMetric,
  type MetricExpectation,
  metricNamed,
  OBSERVATION_SCALE,
  type OwnMetric,
  type OwnValue,
  parseOwnMetric,
  runsProgram,
} from '@skep/contract';
import { build, decodeFromCompressedBase64 } from 'hdr-histogram-js';
import { isMet } from './conditions.ts';
import { mean, quantile } from './statistics/bootstrap.ts';

/** One node at one sample. */
export interface Reading {
  readonly slot: string;
  /** A node is `down` while a fault has crashed, stopped or paused it. */
  readonly life: 'running' | 'down' | 'finished' | 'left';
  /** Numbers the starts of its program or its machine. */
  readonly start: number;
  /** The time of its latest report, or the time at which it left. */
  readonly atMs: number;
  /** True if it runs, but its reports are overdue. */
  readonly isSilent: boolean;
  /** The last values of this start. */
  readonly values: Readonly<Record<string, OwnValue>>;
  /** See `ProgramStatus.overdueMs`. */
  readonly overdueMs?: number | undefined;
  /** See `ProgramStatus.observed`. */
  readonly observed?: Readonly<Record<string, string>> | undefined;
}

/** A node's value from this time on. See the event `metric-crossed`. */
export interface Crossing {
  readonly slot: string;
  readonly start: number;
  readonly atMs: number;
  readonly value?: OwnValue | undefined;
  readonly skipped?: number | undefined;
}

export interface Judgement {
  readonly outcome: 'passed' | 'failed' | 'not-judged';
  /** What was measured. */
  readonly text: string;
  readonly violation?: { readonly atMs: number; readonly slot?: string | undefined };
}

type Plan = Condition & Omit<MetricExpectation, 'metric'> & { readonly metric: OwnMetric };

/** A value that the bounds apply to: that of one node, or a combination. */
interface Subject {
  readonly slot?: string | undefined;
  readonly value: OwnValue;
}

const MAX_NAMED = 5;
const MAX_OVERDUE_MS = 5_000;
/** An agent reports a skipped crossing within this time. */
const SKIP_MS = 2_000;
/** The times of two nodes' crossings can be wrong by this much, because their reports have different delays. */
const SUM_TOLERANCE_MS = 50;

function readingValue(metric: OwnMetric, { values, observed = {} }: Reading): OwnValue | undefined {
  const { name, percent } = parseOwnMetric(metric);
  const source = percent ? observed : values;
  return Object.hasOwn(source, name) ? source[name] : undefined;
}

function withValues(metric: OwnMetric, readings: readonly Reading[]): Subject[] {
  return readings.flatMap((reading) => {
    const value = readingValue(metric, reading);
    return value === undefined ? [] : { slot: reading.slot, value };
  });
}

/** Merges histograms from `ProgramStatus.observed`. */
function merged(nodes: readonly Subject[]) {
  const all = build({ numberOfSignificantValueDigits: 2 });
  for (const { value } of nodes) all.add(decodeFromCompressedBase64(String(value)));
  return {
    count: all.totalCount,
    at: (percent: number) => all.getValueAtPercentile(percent) / OBSERVATION_SCALE,
  };
}

/** Rule 1: the bounds apply to each node, unless the metric names a combination. */
function subjectsOf(metric: OwnMetric, nodes: readonly Subject[]): readonly Subject[] {
  const { combination, percent } = parseOwnMetric(metric);
  if (combination === undefined || nodes.length === 0) return nodes;
  if (percent) return [{ value: merged(nodes).at(percent) }];
  const values = nodes.map(({ value }) => value);
  if (combination === 'distinct') return [{ value: new Set(values).size }];
  if (!values.every((value) => typeof value === 'number')) return nodes.filter(isText);
  if (combination === 'sum') return [{ value: values.reduce((sum, value) => sum + value) }];
  if (combination === 'mean') return [{ value: mean(values)! }];
  if (combination === 'median') return [{ value: quantile(values, 0.5) }];
  return [nodes[values.indexOf(Math[combination as 'min' | 'max'](...values))]!];
}

const isText = ({ value }: Subject) => typeof value === 'string';

/** A text is neither inside nor outside of bounds, so it breaks every expectation. */
function breachAmong(plan: Plan, subjects: readonly Subject[], atMs: number): Judgement | undefined {
  const found = subjects.find(
    ({ value }) => typeof value === 'string' || isMet(plan, value) === (plan.holds === 'never'),
  );
  if (found === undefined) return undefined;
  const { slot, value } = found;
  const shown = isText(found)
    ? `the text ${JSON.stringify(value)} (only .distinct takes texts)`
    : show(plan, value);
  return failure(`${shown}${slot ? ` on ${slot}` : ''}`, atMs, slot);
}

function failure(text: string, atMs: number, slot?: string): Judgement {
  return {
    outcome: 'failed',
    text: `${text} at ${formatMetric(atMs, 'ms')}`,
    violation: { atMs, ...(slot && { slot }) },
  };
}

const show = ({ metric }: Plan, value: OwnValue) => formatMetric(Number(value), metricNamed(metric).unit);

function named(slots: readonly string[]): string {
  const more = slots.length > MAX_NAMED ? ` and ${slots.length - MAX_NAMED} more` : '';
  return slots.slice(0, MAX_NAMED).join(', ') + more;
}

const slotsOf = (nodes: readonly { slot: string }[]) => nodes.map(({ slot }) => slot);
const isPresent = ({ life }: Reading) => life === 'running' || life === 'finished';

/** Rule 3: names the nodes that were left out, and those whose values are from a program that has finished or left. */
function withSkipped(
  judgement: Judgement,
  slots: readonly string[],
  readings: readonly Reading[],
  when = '',
): Judgement {
  const skipped = slots.filter((slot) => slot !== judgement.violation?.slot);
  const finished = slotsOf(
    readings.filter(({ life, slot }) => ['finished', 'left'].includes(life) && !slots.includes(slot)),
  );
  const notes = [
    skipped.length > 0 ? ` (skipped ${named(skipped)}${when})` : '',
    finished.length > 0 ? ` (with the last values of ${named(finished)}, which exited or left)` : '',
  ];
  return { ...judgement, text: judgement.text + notes.join('') };
}

/** Rule 3: the nodes that count at the end. Observations are past events, so they count even for a node that is down. */
function countedAtEnd(metric: OwnMetric, readings: readonly Reading[]): Reading[] {
  const { combination, percent } = parseOwnMetric(metric);
  const keepsValue = ({ life }: Reading) => percent || (life === 'left' && combination !== 'distinct');
  return readings.filter(
    (each) => isPresent(each) || (keepsValue(each) && readingValue(metric, each) !== undefined),
  );
}

/** Rule 2. A misspelled name is the usual reason for a missing value, so the text lists the names that exist. */
function lackOf(plan: Plan, lacking: readonly Reading[], all: readonly Reading[], atMs: number): Judgement {
  const { group, name, percent } = parseOwnMetric(plan.metric);
  const names = new Set(
    all.flatMap(({ values, observed = {} }) => [
      ...Object.keys(values),
      ...Object.keys(observed).map((each) => `${each}.p50`),
    ]),
  );
  const isKnown = names.size === 0 || names.has(percent ? `${name}.p50` : name);
  const hint = isKnown ? '' : ` (the run has ${[...names].map((each) => `${group}.${each}`).join(', ')})`;
  const text = lacking.length === 0 ? 'no node left to judge' : `no value on ${named(slotsOf(lacking))}`;
  return failure(text + hint, atMs, lacking[0]?.slot);
}

function silenceIn(readings: readonly Reading[], atMs: number): Judgement | undefined {
  const silent = slotsOf(readings.filter(({ isSilent }) => isSilent));
  const text = `${named(silent)} did not report at ${formatMetric(atMs, 'ms')}`;
  return silent.length === 0 ? undefined : { outcome: 'not-judged', text };
}

/** Rule 2: a program that hangs keeps its last values. They are no evidence if it alone has stopped printing. */
function hangIn({ missing }: Plan, readings: readonly Reading[]): Judgement | undefined {
  const regular = readings.filter(({ life, overdueMs }) => life === 'running' && overdueMs !== undefined);
  const leastMs = Math.min(...regular.map(({ overdueMs }) => overdueMs!));
  const quiet = slotsOf(regular.filter(({ overdueMs }) => overdueMs! > leastMs + MAX_OVERDUE_MS));
  const text = `${named(quiet)} stopped printing values, unlike the others, and may hang (if that is normal, set missing: ignore)`;
  return quiet.length === 0 || missing === 'ignore' ? undefined : { outcome: 'not-judged', text };
}

/** Judges one moment by rules 1 to 3. A node that has left counts only at the end, or with its observations. */
export function judgeMoment(
  plan: Plan,
  readings: readonly Reading[],
  atMs: number,
  isEnd = false,
): Judgement {
  const keepsLeft = isEnd || parseOwnMetric(plan.metric).percent;
  const counted = countedAtEnd(plan.metric, keepsLeft ? readings : readings.filter(isPresent));
  const nodes = withValues(plan.metric, counted);
  const lacking = counted.filter((each) => readingValue(plan.metric, each) === undefined);
  const subjects = subjectsOf(plan.metric, nodes);
  const isLacking = nodes.length === 0 || (lacking.length > 0 && plan.missing !== 'ignore');
  const problem =
    silenceIn(counted, atMs) ??
    (isLacking ? lackOf(plan, lacking, readings, atMs) : breachAmong(plan, subjects, atMs)) ??
    hangIn(plan, counted);
  const skipped = readings.filter(
    (each) => !counted.includes(each) || (!isLacking && lacking.includes(each)),
  );
  return withSkipped(problem ?? success(plan, subjects), slotsOf(skipped), counted);
}

function success(plan: Plan, subjects: readonly Subject[]): Judgement {
  const values = subjects.map(({ value }) => Number(value));
  const range = [
    ...new Set([Math.min(...values), Math.max(...values)].map((value) => show(plan, value))),
  ].join(' to ');
  return { outcome: 'passed', text: subjects.length > 1 ? `${range} on ${subjects.length} nodes` : range };
}

/** Whether the condition of `when` holds. A combination takes the values that exist. */
export function holdsNow(plan: Plan, readings: readonly Reading[]): boolean {
  const missing = parseOwnMetric(plan.metric).combination && 'ignore';
  const present = readings
    .filter((each) => isPresent(each) && !(missing && each.isSilent))
    .map((each) => ({ ...each, overdueMs: undefined }));
  return judgeMoment({ ...plan, missing }, present, 0).outcome === 'passed';
}

/** Rule 5: a metric's value for a whole run, and how many nodes are behind it. Without a combination, the median. */
export function summaryOf(metric: OwnMetric, readings: readonly Reading[]) {
  const counted = countedAtEnd(metric, readings);
  const nodes = withValues(metric, counted);
  const skipped = readings.filter((each) =>
    readingValue(metric, each) === undefined ? each.life === 'down' : !counted.includes(each),
  );
  const [subject] = subjectsOf(parseOwnMetric(metric).combination ? metric : `${metric}.median`, nodes);
  const value = subject && !isText(subject) ? Number(subject.value) : undefined;
  return { value, withValue: nodes.length, nodes: readings.length, skipped: skipped.length || undefined };
}

/** See `RunRecord.distributions`. `metric` is `GROUP.NAME`. */
export function distributionOf(metric: OwnMetric, readings: readonly Reading[]) {
  const { count, at } = merged(withValues(`${metric}.p50`, readings));
  return { count, percentiles: Array.from({ length: 101 }, (_, percent) => at(percent)) };
}

/** Rule 4: whether the crossings decide. Other combinations need the values of all nodes at one time. */
export function seesEveryValue({ metric, holds }: Plan): boolean {
  const { combination = 'min' } = parseOwnMetric(metric);
  return (combination === 'min' || combination === 'max') && holds !== 'onAverage';
}

/**
 * Rule 4: whether a sum sees every value as long as all values are 0 or 1. Samples mix reports of different ages, so
 * they would count two leaders that never led at the same time, and miss two that briefly did.
 */
export function countsFlags({ metric, holds }: Plan): boolean {
  return parseOwnMetric(metric).combination === 'sum' && (holds === 'always' || holds === 'never');
}

const isFlag = (value: OwnValue | undefined) => value === undefined || value === 0 || value === 1;

/** Follows a metric through a time window. */
export class MetricHistory {
  /** The end of the window. It is infinite for a recovery, which lasts until the run ends. */
  readonly untilMs: number;
  readonly #plan: Plan;
  /** Rule 2: how long a node may lack a value that it once had. */
  readonly #maxGapMs: number;
  #seesEveryValue: boolean;
  readonly #countsFlags: boolean;
  /** The crossings, and the changes that the samples show, such as a machine that dies without a last word. */
  readonly #changes: Crossing[] = [];
  readonly #nodes = new Map<string, { state?: string; lackingSinceMs?: number | undefined }>();
  /** The time of the first value of each start, by `SLOT@START`. */
  readonly #firstValueMs = new Map<string, number>();
  readonly #skipped = new Set<string>();
  readonly #sums = new Map<string | undefined, { sum: number; count: number }>();
  #problem: Judgement | undefined;
  #last: { readings: readonly Reading[]; atMs: number } = { readings: [], atMs: 0 };
  /** Each node's newest report up to the end of the window. The first sample after the window can have it. */
  readonly #newest = new Map<string, Reading>();
  /** Each node's first report from the end of the window on. */
  readonly #next = new Map<string, Reading>();
  /** All running nodes have reported since this time, so no earlier crossing is still on its way. */
  reportedUntilMs = -Infinity;

  constructor(plan: Plan, reportIntervalMs: number) {
    const { fromMs = 0, withinMs, untilMs = Infinity } = plan;
    this.untilMs = withinMs === undefined || fromMs === 'lastFault' ? untilMs : fromMs + withinMs;
    this.#plan = plan;
    this.#maxGapMs = Math.max(5_000, 3 * reportIntervalMs);
    this.#countsFlags = countsFlags(plan);
    this.#seesEveryValue = seesEveryValue(plan) || this.#countsFlags;
  }

  #cross(crossing: Crossing): void {
    const { slot, start, value, atMs } = crossing;
    const key = `${slot}@${start}`;
    if (value !== undefined) this.#firstValueMs.set(key, Math.min(atMs, this.#firstValueMs.get(key) ?? atMs));
    if (this.#countsFlags && !isFlag(value)) this.#seesEveryValue = false;
    this.#changes.push(crossing);
  }

  /** Call this for each sample, also outside of the window. `crossings` are those since the last sample. */
  sample(
    readings: readonly Reading[],
    atMs: number,
    isInWindow: boolean,
    crossings: readonly Crossing[],
  ): void {
    const plan = this.#plan;
    const leftAtMs = new Map(
      readings.map(({ slot, life, atMs }) => [slot, life === 'left' ? atMs : Infinity]),
    );
    for (const each of crossings) if (each.atMs < (leftAtMs.get(each.slot) ?? -Infinity)) this.#cross(each);
    const running = readings.filter(({ life }) => life === 'running');
    this.reportedUntilMs = Math.min(atMs, ...running.map((each) => each.atMs));
    for (const reading of readings) this.#follow(reading, atMs, isInWindow);
    if (!isInWindow) return;
    this.#last = { readings, atMs };
    if (this.#seesEveryValue) return;
    const subjects = subjectsOf(plan.metric, withValues(plan.metric, readings.filter(isPresent)));
    const judged = plan.holds === 'onAverage' ? subjects.filter(isText) : subjects;
    this.#note(silenceIn(readings, atMs) ?? breachAmong(plan, judged, atMs));
    const isPerNode = parseOwnMetric(plan.metric).combination === undefined;
    for (const { slot, value } of subjects) {
      const { sum = 0, count = 0 } = this.#sums.get(isPerNode ? slot : undefined) ?? {};
      this.#sums.set(isPerNode ? slot : undefined, { sum: sum + Number(value), count: count + 1 });
    }
  }

  #follow(reading: Reading, nowMs: number, isInWindow: boolean): void {
    const { slot, start, life, atMs, isSilent } = reading;
    const node = this.#nodes.get(slot) ?? {};
    this.#nodes.set(slot, node);
    const value = isPresent(reading) ? readingValue(this.#plan.metric, reading) : undefined;
    const side = typeof value === 'number' ? isMet(this.#plan, value) : typeof value;
    const state = `${start} ${life} ${this.#countsFlags ? isFlag(value) && value : side}`;
    if (state !== node.state) this.#cross({ slot, start, value, atMs });
    node.state = state;
    // A node without a program cannot report that it is down, so its fault may have begun after the window.
    const isReported = atMs <= this.untilMs && !isSilent && (life !== 'down' || runsProgram(slot));
    if (nowMs <= this.untilMs || isReported) this.#newest.set(slot, reading);
    if (atMs >= this.untilMs && !this.#next.has(slot)) this.#next.set(slot, reading);
    if (!isInWindow) return;
    const isIgnored = value === undefined && this.#plan.missing === 'ignore';
    if (!isPresent(reading) || isIgnored) this.#skipped.add(slot);
    const isLacking =
      isPresent(reading) && !isIgnored && !isSilent && value === undefined && this.#hasStarted(reading);
    node.lackingSinceMs = isLacking ? (node.lackingSinceMs ?? nowMs) : undefined;
    if (nowMs - (node.lackingSinceMs ?? nowMs) > this.#maxGapMs)
      this.#note(failure(`no value on ${slot} for over ${formatMetric(this.#maxGapMs, 'ms')}`, nowMs, slot));
  }

  #hasStarted({ slot, start, atMs }: Reading): boolean {
    return (this.#firstValueMs.get(`${slot}@${start}`) ?? Infinity) <= atMs;
  }

  /** Keeps the first failure, or else the first doubt. */
  #note(problem: Judgement | undefined): void {
    if (this.#problem === undefined || (problem?.outcome === 'failed' && this.#problem.outcome !== 'failed'))
      this.#problem = problem;
  }

  /** Rule 4: replays the crossings, and returns each moment in the window at which the bounds were broken. */
  *breaches(fromMs: number, untilMs: number): Generator<Judgement> {
    const plan = this.#plan;
    const isCombined = parseOwnMetric(plan.metric).combination !== undefined;
    const endMs = Math.min(untilMs, isCombined ? this.reportedUntilMs : Infinity);
    if (!(this.#seesEveryValue || this.#countsFlags) || this.reportedUntilMs < fromMs) return;
    const changes = this.#changes.sort((one, other) => one.atMs - other.atMs);
    const nodes = new Map<string, Subject>();
    for (const [index, { slot, value, atMs }] of changes.entries()) {
      if (atMs > endMs || (this.#countsFlags && !isFlag(value))) return;
      if (value === undefined) nodes.delete(slot);
      else nodes.set(slot, { slot, value });
      const { atMs: nextMs = Infinity, slot: nextSlot } = changes[index + 1] ?? {};
      // The last change before the window still holds when the window begins.
      if (atMs < fromMs && nextMs <= fromMs) continue;
      // Nobody knows the order of two nodes' changes within one millisecond.
      if (isCombined && nextMs === atMs && nextSlot !== slot) continue;
      if (this.#countsFlags && Math.min(nextMs, this.reportedUntilMs) - atMs < SUM_TOLERANCE_MS) continue;
      const breach = breachAmong(plan, subjectsOf(plan.metric, [...nodes.values()]), Math.max(atMs, fromMs));
      if (breach !== undefined) yield breach;
    }
  }

  /**
   * Rule 4: judges the end of the window. Unless a crossing shows it, a node's value at that time is unknown. Its
   * reports before and after the end must then give the same outcome.
   */
  judgeEnd(endMs: number): Judgement {
    const plan = this.#plan;
    const { name } = parseOwnMetric(plan.metric);
    const nodes = [...this.#newest.values()].map((reading): [Reading, Reading] => {
      const crossing = this.#changes.findLast(
        ({ slot, atMs }) => slot === reading.slot && atMs > reading.atMs && atMs <= this.untilMs,
      );
      const value = crossing?.value;
      const before: Reading =
        value === undefined ? reading : { ...reading, life: 'running', values: { [name]: value } };
      const isKnown = this.#seesEveryValue && (crossing === undefined || value !== undefined);
      const next = this.#next.get(reading.slot);
      return [before, !isKnown && next && isPresent(next) ? next : before];
    });
    const isWithin = plan.withinMs !== undefined;
    const judge = (side: 0 | 1) =>
      judgeMoment(
        plan,
        nodes.map((each) => each[side]),
        endMs,
        !isWithin,
      );
    const [before, after] = [judge(0), judge(1)];
    if (before.outcome === after.outcome || (isWithin && before.outcome === 'passed')) return before;
    const text = 'the value changed too close to the deadline (move the deadline, or lower reportInterval)';
    return before.outcome === 'not-judged' ? before : { outcome: 'not-judged', text };
  }

  /** The last time at which a node came inside the bounds. Undefined if only the samples can tell. */
  get lastReturnMs(): number | undefined {
    if (!this.#seesEveryValue || parseOwnMetric(this.#plan.metric).combination) return undefined;
    const inside = new Set<string>();
    let lastMs = -Infinity;
    for (const { slot, value, atMs } of this.#changes.sort((one, other) => one.atMs - other.atMs)) {
      if (typeof value !== 'number' || !isMet(this.#plan, value)) inside.delete(slot);
      else if (inside.size < inside.add(slot).size) lastMs = atMs;
    }
    return lastMs;
  }

  /** The first failure so far. A run that waits longer cannot undo it. */
  firstFailure(fromMs: number, untilMs: number): Judgement | undefined {
    const found = [this.breaches(fromMs, untilMs).next().value, this.#problem].filter(
      (each) => each?.violation,
    );
    return found.sort((one, other) => one.violation.atMs - other.violation.atMs)[0];
  }

  /** Judges the whole window, once it is over. */
  judge(fromMs: number, untilMs: number): Judgement {
    const plan = this.#plan;
    const { readings, atMs } = this.#last;
    const present = readings.filter(isPresent);
    const lacking = present.filter((each) => !this.#hasStarted(each));
    const isLacking = lacking.length === present.length || (lacking.length > 0 && plan.missing !== 'ignore');
    const averages = [...this.#sums].map(([slot, { sum, count }]) => ({ slot, value: sum / count }));
    const hasSkipped = this.#changes.some(
      (each) => each.skipped && each.atMs >= fromMs && each.atMs <= untilMs + SKIP_MS,
    );
    const text = 'the value crossed a bound too often to see each time';
    const judgement =
      this.firstFailure(fromMs, untilMs) ??
      this.#problem ??
      silenceIn(readings, atMs) ??
      (isLacking ? lackOf(plan, lacking, readings, atMs) : undefined) ??
      hangIn(plan, readings) ??
      (hasSkipped && this.#seesEveryValue ? ({ outcome: 'not-judged', text } as const) : undefined) ??
      (plan.holds === 'onAverage'
        ? (breachAmong(plan, averages, atMs) ?? success(plan, averages))
        : ({
            outcome: 'passed',
            text: `true for every ${this.#seesEveryValue ? 'value' : 'sample'}`,
          } as const));
    return withSkipped(judgement, [...this.#skipped], readings, ' only at times without a value');
  }
}
