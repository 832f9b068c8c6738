/** A part of the timeline that never happened fails a run that reaches its limit. */
import { describeCondition } from './criterion.ts';
import type { Judge } from './judge.ts';

export const judgeTimeline: Judge = ({ timeline: { awaited, isBusy }, ending }) => {
  if (ending !== 'complete') return [];
  const missed = awaited.map((condition) => `the condition never held: ${describeCondition(condition)}`);
  if (isBusy) missed.push('the run ended before all actions had finished: increase limit');
  const miss = { mayNeedFault: true };
  return missed.map((detail) => ({ expectation: 'timeline', outcome: 'failed', detail, miss }));
};
