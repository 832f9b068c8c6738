import type { Hunt } from '@skep/experiments/hunt';
import { expect, it } from 'vitest';
import type { Output } from '../terminal/output.ts';
import { HuntReport } from './report.ts';

it('does not count the faults of a run that could not be completed', () => {
  const run = (verdict: string, kind: string) => ({
    ...{ phase: 'long', bundle: 'run', timeline: [{ fault: { kind } }] },
    record: { verdict },
  });
  const results = [run('passed', 'stop'), run('inconclusive', 'crash')];
  const hunt = {
    findings: [],
    dismissed: [],
    results,
    targets: { plan: { name: 'app' } },
  } as unknown as Hunt;
  const lines: string[] = [];
  const output = { line: (text: string) => lines.push(text), result() {} } as unknown as Output;
  new HuntReport(hunt, { file: 'app.yaml', text: '', flags: {}, runner: 'kubernetes' }).print(output, true);
  expect(lines).toContain('  faults        1 stop');
});
