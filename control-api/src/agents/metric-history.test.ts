import type { Report } from '@skep/contract';
import { Readings } from '@skep/contract/study/readings';
import { expect, it } from 'vitest';
import { MetricHistory } from './metric-history.ts';

it('gives a page the past values once, and none for the times without a machine', () => {
  const history = new MetricHistory();
  for (const [place, generation] of [1, 1, 2, 2].entries()) {
    const program = { state: 'ready', metrics: { lost: 10 * generation } };
    const report = { machine: { slot: 'app-1', generation }, state: 'serving', program };
    history.record(report as unknown as Report, 1_000 * place);
  }
  const page = new Readings();
  function connect(...serving: string[]) {
    for (const line of history.lines(new Set(serving))) page.extend(JSON.parse(JSON.stringify(line)));
    return [500, 1_500, 2_500, 3_500].map((ms) => page.at('lost', 'app-1', ms));
  }
  expect(connect('app-1')).toEqual([10, undefined, 20, 20]);
  expect(connect()).toEqual([10, undefined, 20, undefined]);
  expect(page.lines.get('lost')!.get('app-1')).toHaveLength(4);
});
