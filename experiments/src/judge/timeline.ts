/** A script that fails ends the run. A part of the timeline that never happened fails a run that reaches its limit. */

import type { Assessment } from './assessment.ts';
import { describeCondition } from './criterion.ts';
import type { Judge } from './judge.ts';
export const judgeTimeline: Judge = ({ timeline: { scripts, awaited, isBusy }, ending }) => {
  const ofScripts = scripts.map((each) => ({ ...each, isCertain: true, endsRun: each.outcome === 'failed' }));
  if (ending !== 'complete') return ofScripts;
  const missed = awaited.map((condition) => `the condition never held: ${describeCondition(condition)}`);
  if (isBusy) missed.push('the run ended before all actions had finished: increase limit');
  return [
    ...ofScripts,
    ...missed.map((detail): Assessment => ({ expectation: 'timeline', outcome: 'failed', detail })),
  ];
};
