/** Judges one expectation for a metric on given samples, without a run. */
import type { ExpectationOutcome, MetricExpectation } from '@skep/contract';
import type { Sample } from '../evidence/nodes.ts';
import { MetricHistory } from '../judge/metrics/history.ts';
import { judgeMetric, type MetricEvidence } from '../judge/metrics/metrics.ts';
import { outcomeOf } from '../judge/verdict.ts';

/** `sample` takes each sample in turn. `outcome` is that of a run which is complete after the last one. */
export function judgedMetric(expectation: MetricExpectation) {
  const history = new MetricHistory(expectation);
  let latest: Sample;
  return {
    sample(sample: Sample): void {
      latest = sample;
      history.sample(sample);
    },
    outcome(healing: MetricEvidence['healing'] = { lastEndMs: undefined, settleMs: 0 }): ExpectationOutcome {
      const run = {
        ...latest,
        nowMs: latest.atMs,
        timelineDone: true,
        isSettled: true,
        healing,
        actions: () => [],
      };
      return outcomeOf({ expectation: expectation.metric, ...judgeMetric(history, run) });
    },
  };
}
