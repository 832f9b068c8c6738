import { type Hunt, UsualLines } from '@skep/experiments/hunt';
import { expect, it } from 'vitest';
import type { Output } from '../../basics/terminal/output.ts';
import { Watch } from '../watch/watch.ts';
import { HuntReport } from './report.ts';

const run = (verdict: string, entry: object, phase = 'long') => ({
  phase,
  bundle: 'run',
  timeline: [entry],
  record: { verdict, expectations: [], faults: [], metrics: { acknowledged: 40 } },
});

function summaryOf(results: object[], settings: object = {}, more: object = {}): string[] {
  const targets = { plan: { name: 'app', hunt: settings, workload: {} }, arePrograms: true };
  const hunt = {
    findings: [],
    doubts: [],
    failedStarts: [],
    otherRuns: 0,
    results,
    targets,
    ...more,
  } as unknown as Hunt;
  const lines: string[] = [];
  const output = { line: (text: string) => lines.push(text), result() {} } as unknown as Output;
  new HuntReport(hunt, {
    file: 'app.yaml',
    text: '',
    flags: {},
    runner: 'kubernetes',
    watch: new Watch('hunt', 'test'),
    usualLines: new UsualLines(),
  }).print(output, true);
  return lines;
}

it('does not count the faults of a run that could not be completed', () => {
  const results = [
    run('passed', { atMs: 0, kind: 'stop', fault: { kind: 'stop' } }),
    run('inconclusive', { atMs: 0, kind: 'crash', fault: { kind: 'crash' } }),
  ];
  expect(summaryOf(results)).toContain('  faults        1 stop');
});

it('counts the completed runs that had an action among their faults', () => {
  const action = { action: 0 };
  const results = [run('passed', action, 'baseline'), run('passed', action), run('inconclusive', action)];
  expect(summaryOf(results, { actions: [{}] })).toContain('  actions       among the faults of 1 run');
});

it('names the kinds that it has not tried, counts the adds, and advises power only if it is not listed', () => {
  const results = [1, 2].map(() => run('passed', { atMs: 0, kind: 'crash', fault: { kind: 'crash' } }));
  const lines = summaryOf(results, { faults: ['crash', 'one-way', 'power'] });
  expect(lines).toContain('  not tried     one-way and power');
  expect(lines).toContain('  adds          80 acknowledged');
  expect(lines.join()).not.toContain('add `power`');
  expect(summaryOf(results).join()).toContain('add `power`');
});

it('counts how often a fault really happened, and says why one never did', () => {
  const withFaults = (...faults: object[]) => {
    const result = run('passed', { action: 0 });
    return { ...result, record: { ...result.record, faults } };
  };
  const first = { kind: 'custom', name: 'first-only' };
  const never = { kind: 'custom', name: 'never', problem: 'It was refused.' };
  const results = [
    withFaults({ ...first, hasHappened: true }, never),
    withFaults(
      { ...first, problem: 'It is the second.' },
      { kind: 'reset', problem: 'It had no connection.' },
    ),
  ];
  expect(summaryOf(results, { faults: [first, never, 'reset'] }).join('\n')).toMatch(
    /faults +1 of 2 first-only\n +not tried +reset and never\n +It was refused\.\n +It had no connection\.\n/,
  );
});

it('advises a crash if only full disks were tried', () => {
  const results = [run('passed', { atMs: 0, kind: 'disk', fault: { kind: 'disk' } })];
  expect(summaryOf(results, { faults: ['disk'] }).join()).toContain('Add `crash`');
  expect(summaryOf(results, { faults: ['disk', 'crash'] }).join()).not.toContain('Add `crash`');
});

it('counts the runs outside the search too', () => {
  const results = [1, 2].map(() => run('passed', { action: 0 }));
  expect(summaryOf(results, {}, { otherRuns: 9 }).join()).toMatch(
    /No finding in 11 runs: .* and 9 to examine failures/,
  );
});

it('reports a crash at the start once, with its count', () => {
  const failedStarts = [1, 2].map((number) => {
    const failedStart = { slot: `app-${number}`, crash: `panic: peer ${number}` };
    return {
      ...run('', {}),
      record: { verdict: 'inconclusive', expectations: [], faults: [], problem: 'It died.', failedStart },
    };
  });
  const lines = summaryOf([run('passed', { action: 0 }), failedStarts[1]!], {}, { failedStarts });
  expect(lines.filter((line) => line.includes('It died'))).toEqual([
    'A program failed at its start in 2 runs, before any fault had happened. It died.',
  ]);
});

it('does not say "No finding" after it has set a failure aside, and warns that load hides bugs', () => {
  const overloaded = {
    ...run('passed', { atMs: 0, kind: 'stop', fault: { kind: 'stop' } }),
    wasOverloaded: true,
  };
  const symptom = { key: 'converges', text: 'app-2 lacks 3 values' };
  const doubts = [{ run: overloaded, symptom, runsAlone: 0, excusedAlone: 2 }];
  const text = summaryOf([overloaded, overloaded], {}, { doubts }).join('\n');
  expect(text).toContain('2 runs alone failed too, but the computer was too busy then as well.');
  expect(text).toMatch(/^1 possible failure in 2 runs/m);
  expect(text).toContain('2 of 2 runs were overloaded. Load can also hide bugs');
});
