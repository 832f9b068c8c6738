/** A part of the timeline that never happened fails a run that reaches its limit. A check that never ran is no pass. */

import type { Assessment } from './assessment.ts';
import { describeCondition } from './criterion.ts';
import type { Judge } from './judge.ts';

export const judgeTimeline: Judge = ({
  timeline: { scripts, openChecks, withoutEffect, awaited, isBusy },
  ending,
}) => {
  const unchecked = openChecks.map(
    (title): Assessment => ({
      expectation: 'check',
      outcome: 'not-judged',
      detail: `the run ended before \`${title}\` had a result: increase limit`,
    }),
  );
  const ofScripts = [...scripts, ...unchecked];
  if (ending !== 'complete') return ofScripts;
  if (withoutEffect !== undefined)
    ofScripts.push({
      expectation: 'faults',
      outcome: 'not-judged',
      detail: `no fault has happened. ${withoutEffect}`,
    });
  const missed = awaited.map((condition) => `the condition never held: ${describeCondition(condition)}`);
  if (isBusy) missed.push('the run ended before all actions had finished: increase limit');
  return [
    ...ofScripts,
    ...missed.map((detail): Assessment => ({ expectation: 'timeline', outcome: 'failed', detail })),
  ];
};
