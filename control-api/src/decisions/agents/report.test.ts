import { expect, it } from 'vitest';
import { apply, reportOf, serving, T0 } from '../../testing/serving-cluster.ts';
import { decideReport } from './report.ts';

it('ignores the events of a report from before a reboot that arrives after newer ones', () => {
  const state = serving();
  const take = (...times: number[]) => {
    const events = times.map((lamport, at) => ({ sequence: at + 1, lamport, kind: 'any', data: {} }));
    const report = { ...reportOf('peer-1', 1, 'serving'), lamport: times.at(-1)!, events };
    return apply(state, decideReport(state, report, T0)).eventsTaken;
  };
  expect(take(498)).toBe(1);
  expect(take(361, 362)).toBe(1);
  expect(take(498, 499)).toBe(2);
});
