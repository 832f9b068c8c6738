/** A condition that has never held fails a run that reaches its limit, because the program has had all that time. */
import { describeCondition } from './criterion.ts';
import type { Judge } from './judge.ts';

export const judgeTimeline: Judge = ({ timeline: { awaited, stopReason }, ending }) => {
  if (stopReason !== undefined)
    return [{ expectation: 'timeline', outcome: 'not-judged', detail: stopReason, isCertain: true }];
  return (ending === 'complete' ? awaited : []).map((condition) => ({
    expectation: 'timeline',
    outcome: 'failed',
    detail: `the condition never held: ${describeCondition(condition)}`,
    miss: { mayNeedFault: true },
  }));
};
