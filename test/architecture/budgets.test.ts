/** Keeps the full suite within its time. These tests read the record in `.ci/times`, and time nothing. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { root } from '../../tools/current-build.ts';
import { notSources, projects } from '../../vitest.config.ts';
import { readRecord } from '../setup/record.ts';

const record = readRecord();
const budgetLines = readFileSync(join(root, '.ci/budgets'), 'utf8').matchAll(/^ *(\d+) +(\S+)$/gm);
const budgets = new Map(budgetLines.map(([, seconds, folder]) => [folder!, Number(seconds)]));

/** `.` stands for all folders that have no budget of their own. */
const folderOf = (path: string) => [...budgets.keys()].find((folder) => path.startsWith(`${folder}/`)) ?? '.';

it('the record has each test file outside the project `unit`, and only files that exist', () => {
  const files = globSync(Object.values(projects).flat(), { cwd: root, exclude: notSources });
  expect(files.length).toBeGreaterThan(100);
  const missing = files.filter((path) => !record.has(path));
  expect(missing, `Run: .ci/run record ${missing.join(' ')}`).toEqual([]);
  expect([...record.keys()].filter((path) => !existsSync(join(root, path)))).toEqual([]);
});

it.each([...budgets])('the tests of %s need at most %i s of processor time', (folder, budget) => {
  const costs = [...record].filter(([path]) => folderOf(path) === folder);
  const sum = costs.reduce((total, [, { processorSeconds }]) => total + processorSeconds, 0);
  expect(sum, `The budget names ${folder}, but the record has no tests there.`).toBeGreaterThan(0);
  expect(
    sum,
    'Replace or extend an old test instead, or move the rule to simulated time.',
  ).toBeLessThanOrEqual(budget);
});
