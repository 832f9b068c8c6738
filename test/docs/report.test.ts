/** Checks that the report's numbers agree with the saved results, and the results with their commands. */
import { globSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { planStudy } from '@skep/experiments';
import { beforeAll, expect, it, vi } from 'vitest';
import { buildReport, type Report, reportFolder } from '../../tools/report/build.ts';
import { readRecord, readTable, root } from '../../tools/results/data.ts';
import { unmetGoalsOf } from '../../tools/results/pages.ts';
import { commandOf, studies } from '../../tools/results/studies.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

/** The size of each printed unit in the tables. */
const units: Record<string, number> = {
  '': 1,
  ms: 1,
  s: 1_000,
  '%': 0.01,
  '×': 1,
  KiB: 2 ** 10,
  'KiB/s': 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
};
const read = (file: string) => readFileSync(join(reportFolder, file), 'utf8');
let report: Report;

beforeAll(() => {
  report = buildReport();
});

it('prints the medians of the saved runs', () => {
  expect(report.numbers.length).toBeGreaterThan(50);
  for (const { study, variant, metric, text } of report.numbers) {
    const runs = readTable(study).filter((run) => run.variant === variant && run[metric] !== '');
    const values = runs.map((run) => Number(run[metric])).sort((a, b) => a - b);
    const where = `${study}, ${variant}, ${metric}: ${text}`;
    if (text.includes(' of ')) {
      expect(text, where).toBe(`${values.filter(Boolean).length} of ${values.length}`);
      continue;
    }
    const median = (values[(values.length - 1) >> 1]! + values[values.length >> 1]!) / 2;
    const [, number, unit] = /^([\d.]+) ?([^\s(]*)/.exec(text)!;
    // The report prints three significant digits.
    expect(Math.abs(Number(number) * units[unit!]! - median), where).toBeLessThanOrEqual(0.0051 * median);
  }
});

it('every shipped scenario is a study', () => {
  const listed = Object.values(studies).flatMap((study) => ('scenario' in study ? study.scenario : []));
  expect(listed).toEqual(expect.arrayContaining(globSync('scenarios/*.yaml', { cwd: root })));
});

it.each(Object.entries(studies))('%s has passed, with all the runs that its command plans', (name, study) => {
  const commit = expect.stringMatching(/^[0-9a-f]+$/);
  expect(readRecord(name)).toMatchObject({ command: commandOf(name), passed: true, commit });
  if ('args' in study) return;
  const { runner, repeats } = study;
  const options = { seed: '1', runner, version: '', ...(repeats && { repeats }) };
  const { runs } = planStudy(readFileSync(join(root, study.scenario), 'utf8'), options);
  // A single run has no table.
  expect(readTable(name).map((run) => `${run.variant} ${run.seed} ${run.runner}`)).toEqual(
    runs.length > 1 ? runs.map(({ variant, seed }) => `${variant.name} ${seed} ${runner}`) : [],
  );
});

it('names the exceeded budgets of a benchmark', () => {
  const output = [
    'first picture: 438, 1012, 493 ms (budget: 1,000)',
    'Swarm, 200 peers, drag: 5.9 ms (budget: 8)',
    'Swarm, 200 peers, select: 8.1 ms (budget: 8)',
    'peak memory: 1486 MB (budget: 1,500)',
    'false replacements: 0 (budget: 0)',
    'reports per second: 499',
  ].join('\n');
  expect(unmetGoalsOf({ passed: true, output })).toEqual([
    'Skep exceeds these budgets: first picture; Swarm, 200 peers, select.',
  ]);
});

it('has no measurement that was typed by hand', () => {
  for (const file of readdirSync(reportFolder).filter((name) => name.endsWith('.typ'))) {
    const prose = read(file).replace(/"[^"\n]*"|\/\/.*|95~%/g, '');
    expect(prose.match(/\d[ ~](m?s|min|%|[kKMG]i?B)(?!\w)|\d ?×/g), file).toBeNull();
  }
});

it('makes no claim that the data contradict, and would notice one', { tags: ['slow'] }, () => {
  expect(report.contradicted).toEqual([]);
  const withSlowerSkep = (name: string) =>
    readTable(name).map((run) =>
      name === 'clients' && run.variant === 'skep' ? { ...run, downloadMedian: '900000' } : run,
    );
  expect(buildReport(withSlowerSkep).contradicted.join()).toContain('Skep has the lowest median');
});
