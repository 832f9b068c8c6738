import type { Hunt } from '@skep/experiments/hunt';
import { expect, it } from 'vitest';
import type { Output } from '../../basics/terminal/output.ts';
import { HuntReport } from './report.ts';

const run = (verdict: string, entry: object, phase = 'long') => ({
  phase,
  bundle: 'run',
  timeline: [entry],
  record: { verdict },
});

function summaryOf(results: object[], settings: object = {}): string[] {
  const targets = { plan: { name: 'app', hunt: settings } };
  const hunt = { findings: [], dismissed: [], results, targets } as unknown as Hunt;
  const lines: string[] = [];
  const output = { line: (text: string) => lines.push(text), result() {} } as unknown as Output;
  new HuntReport(hunt, { file: 'app.yaml', text: '', flags: {}, runner: 'kubernetes' }).print(output, true);
  return lines;
}

it('does not count the faults of a run that could not be completed', () => {
  const results = [
    run('passed', { fault: { kind: 'stop' } }),
    run('inconclusive', { fault: { kind: 'crash' } }),
  ];
  expect(summaryOf(results)).toContain('  faults        1 stop');
});

it('counts the completed runs that had an action among their faults', () => {
  const action = { action: 0 };
  const results = [run('passed', action, 'baseline'), run('passed', action), run('inconclusive', action)];
  expect(summaryOf(results, { actions: [{}] })).toContain('  actions       among the faults of 1 run');
});
