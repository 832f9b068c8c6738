/**
 * `grows: true`. This turns a counter into a metric that is 1 while the counter rises, and 0 otherwise. The ordinary
 * judge can then handle deadlines, recoveries and nodes that are down.
 */
import type { MetricExpectation } from '@skep/contract';
import { partsOf, type Reading, type Sample, valueIn } from '../../evidence/readings.ts';
import { faultEndBefore, maxAgeMs } from '../../figures/expiry.ts';
import type { Judgement } from '../reasons.ts';

const FLAG = 'skep_grows';

export class Growth {
  /** The expectation for the derived metric. */
  readonly plan: MetricExpectation;
  readonly #counter: MetricExpectation;
  readonly #maxAgeMs: number;
  /** Each node's previous reading, and the two times between which its counter last rose. */
  readonly #nodes = new Map<
    string,
    { previous: Reading; rise?: { afterMs: number; byMs: number } | undefined }
  >();

  constructor(counter: MetricExpectation, reportIntervalMs: number) {
    const { group, combination } = partsOf(counter.metric);
    // A sum grows if any of its counters does. Its value could hide that, because a restart resets a counter.
    const metric = `${group}.${FLAG}${combination === 'sum' ? '.max' : ''}` as const;
    this.plan = { ...counter, metric, atLeast: 1 };
    this.#counter = counter;
    this.#maxAgeMs = maxAgeMs(reportIntervalMs);
  }

  /** Call this once for each sample. */
  derive(sample: Sample): Sample {
    const readings = sample.readingsOf(this.#counter).map((reading) => this.#derive(reading, sample));
    return { ...sample, crossings: [], readingsOf: () => readings };
  }

  /** Replaces the values of the derived metric in a judgement, because they would mean nothing to the user. */
  explain(judgement: Judgement): Judgement {
    const { reason, outcome } = judgement;
    if (reason.kind === 'in-bounds') return { ...judgement, reason: { kind: 'growth' } };
    if (reason.kind === 'recovery' && outcome === 'passed')
      return { ...judgement, reason: { kind: 'growth', tookMs: reason.tookMs } };
    if (reason.kind === 'recovery')
      return { ...judgement, reason: { kind: 'recovery', tookMs: reason.tookMs } };
    if (reason.kind !== 'wrong-value') return judgement;
    return { ...judgement, reason: { kind: 'no-growth', slot: reason.slot, atMs: reason.atMs } };
  }

  #derive(reading: Reading, { faults, atMs }: Sample): Reading {
    const { metric, fromMs } = this.#counter;
    const value = valueIn(metric, reading);
    // A rise shows that the values are current, so the derived metric needs no expiry.
    const timeless = { ...reading, printedAtMs: undefined, metricsAtMs: undefined };
    if (typeof value !== 'number') return timeless;
    let { previous = reading, rise } = this.#nodes.get(reading.slot) ?? {};
    if (previous.start === reading.start && value > Number(valueIn(metric, previous)))
      rise = { afterMs: previous.metricsAtMs ?? previous.atMs, byMs: reading.atMs };
    this.#nodes.set(reading.slot, { previous: reading, rise });
    const sinceMs = Math.max(faultEndBefore(faults, atMs), typeof fromMs === 'number' ? fromMs : -Infinity);
    // A program that has finished is judged as it was at its end.
    const nowMs = reading.life === 'finished' ? (reading.metricsAtMs ?? reading.atMs) : reading.atMs;
    const isRising = rise !== undefined && rise.afterMs >= sinceMs && nowMs - rise.byMs <= this.#maxAgeMs;
    return { ...timeless, values: { [FLAG]: Number(isRising) } };
  }
}
