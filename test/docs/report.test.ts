/** Checks that the report's numbers agree with its tables of runs, and the tables with their commands. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { planStudy } from '@skep/experiments';
import { beforeAll, expect, it, vi } from 'vitest';
import { buildReport, type Report } from '../../tools/report/build.ts';
import { readOrigins, readTable, reportFolder, root } from '../../tools/report/data.ts';
import { commandOf, studies } from '../../tools/report/studies.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

/** The size of each printed unit in the tables. */
const units: Record<string, number> = {
  ...{ '': 1, ms: 1, s: 1_000, '%': 0.01, '×': 1 },
  ...{ KiB: 2 ** 10, 'KiB/s': 2 ** 10, MiB: 2 ** 20 },
};
const read = (file: string) => readFileSync(join(reportFolder, file), 'utf8');
let report: Report;

beforeAll(() => {
  report = buildReport();
});

it('has 10 to 15 pages, and an abstract of about 150 words', () => {
  expect(report.pages).toSatisfy((pages: number) => pages >= 10 && pages <= 15);
  const words = /\*Abstract\.\*([^\]]*)/.exec(read('report.typ'))![1]!.trim().split(/\s+/);
  expect(Math.abs(words.length - 150)).toBeLessThanOrEqual(5);
});

it('prints the medians of the saved runs', () => {
  expect(new Set(report.numbers.map(({ study }) => study))).toEqual(new Set(Object.keys(studies)));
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

it.each(Object.entries(studies))('has the runs that the command of %s plans', (name, study) => {
  expect(readOrigins()[name]?.command).toBe(commandOf(study));
  if (study.isBenchmark) return;
  const { values, positionals } = parseArgs({
    args: [...study.args],
    allowPositionals: true,
    options: {
      ...{
        repeats: { type: 'string' },
        image: { type: 'string' },
        variant: { type: 'string', multiple: true },
      },
      runner: { type: 'string', default: 'sim' },
    } as const,
  });
  const { runner, repeats, variant: only } = values;
  const scenario = readFileSync(join(root, positionals[0]!), 'utf8');
  const planned = planStudy(scenario, { seed: '1', runner, repeats: Number(repeats), version: '' })
    .runs.filter(({ variant }) => only?.includes(variant.name) ?? true)
    .map(({ variant, seed }) => `${variant.name} ${seed} ${runner}`);
  const saved = readTable(name).map((run) => `${run.variant} ${run.seed} ${run.runner}`);
  // The report says that this study is incomplete.
  if (name === 'reputation') expect(planned).toEqual(expect.arrayContaining(saved));
  else expect(saved).toEqual(planned);
});

it('has no measurement that was typed by hand', () => {
  for (const file of readdirSync(reportFolder).filter((name) => name.endsWith('.typ'))) {
    const prose = read(file).replace(/"[^"\n]*"|\/\/.*|95~%/g, '');
    expect(prose.match(/\d[ ~](m?s|min|%|[kKMG]i?B)(?!\w)|\d ?×/g), file).toBeNull();
  }
});

it('refuses to build if the data contradict a claim', () => {
  const withFasterSkep = (name: string) =>
    readTable(name).map((run) =>
      name === 'clients' && run.variant === 'skep' ? { ...run, downloadMedian: '1000' } : run,
    );
  expect(() => buildReport(withFasterSkep)).toThrow('Skep is fourth of five');
});
