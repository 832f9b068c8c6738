/**
 * `grows: true`. This turns a counter into a metric that is 1 while the counter rises, and 0 otherwise. The ordinary
 * judge can then handle deadlines, recoveries and nodes that are down.
 */

import type { Reading, Sample } from '../../evidence/nodes.ts';
import { valueIn } from '../../figures/current-values.ts';
import { faultEndBefore } from '../../figures/old-values.ts';
import type { Criterion } from '../criterion.ts';
import type { Judgement } from '../reasons.ts';

const FLAG = 'skep_grows';

export class Growth {
  /** The criterion for the derived metric. */
  readonly criterion: Criterion;
  readonly #counter: Criterion;
  /** Each node's previous reading, and the two times between which its counter last rose. */
  readonly #nodes = new Map<
    string,
    { previous: Reading; rise?: { afterMs: number; byMs: number } | undefined }
  >();

  constructor(counter: Criterion) {
    // A sum grows if any of its counters does. Its value could hide that, because a restart resets a counter.
    const statistic = counter.metric.statistic === 'sum' ? 'max' : undefined;
    this.criterion = { ...counter, metric: { ...counter.metric, name: FLAG, statistic }, atLeast: 1 };
    this.#counter = counter;
  }

  /** Call this once for each sample. */
  derive(sample: Sample): Sample {
    const { metric, of } = this.#counter;
    const readings = sample.readingsOf(metric, of).map((reading) => this.#derive(reading, sample));
    return { ...sample, crossings: [], readingsOf: () => readings };
  }

  #derive(reading: Reading, { nodes, atMs, addsEndedMs = Infinity }: Sample): Reading {
    const { metric, fromMs } = this.#counter;
    const value = valueIn(metric, reading);
    if (typeof value !== 'number') return reading;
    let { previous = reading, rise } = this.#nodes.get(reading.slot) ?? {};
    if (previous.start === reading.start && value > Number(valueIn(metric, previous)))
      rise = { afterMs: previous.metricsAtMs ?? previous.atMs, byMs: reading.atMs };
    this.#nodes.set(reading.slot, { previous: reading, rise });
    const sinceMs = Math.max(faultEndBefore(nodes, atMs), typeof fromMs === 'number' ? fromMs : -Infinity);
    // A program that has finished is judged as it was at its end.
    const nowMs = reading.life === 'finished' ? (reading.metricsAtMs ?? reading.atMs) : reading.atMs;
    // A counter may stand still just because Skep has ended its workload.
    const recentMs = Math.min(nowMs, addsEndedMs) - nodes.maxAgeMs;
    const isRising = rise !== undefined && rise.afterMs >= sinceMs && rise.byMs >= recentMs;
    return { ...reading, values: { [FLAG]: Number(isRising) } };
  }
}

/** Replaces the values of the derived metric in a judgement, because they would mean nothing to the user. */
export function explainGrowth(judgement: Judgement): Judgement {
  const { reason, outcome } = judgement;
  if (reason.kind === 'in-bounds') return { ...judgement, reason: { kind: 'growth' } };
  if (reason.kind === 'recovery' && outcome === 'passed')
    return { ...judgement, reason: { kind: 'growth', tookMs: reason.tookMs } };
  if (reason.kind === 'recovery')
    return { ...judgement, reason: { kind: 'recovery', tookMs: reason.tookMs } };
  if (reason.kind !== 'wrong-value') return judgement;
  return { ...judgement, reason: { kind: 'no-growth', slot: reason.slot, atMs: reason.atMs } };
}
