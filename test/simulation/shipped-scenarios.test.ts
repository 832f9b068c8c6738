/** Runs the cheaper shipped scenarios. `npm run results` runs all of them with all their repeats. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';

const scenarios = join(import.meta.dirname, '../../scenarios');

it.each([
  ['all-bootstraps-die', 1],
  ['bootstrap-dies', 1],
  ['distribution-bound', 1],
  ['kraken', 1],
  ['leader-dies', 1],
  // A comparison of variants needs five repeats.
  ['leech-resumes', 5],
  ['partition', 1],
])('%s passes', { timeout: 180_000 }, async (name, repeats) => {
  const directory = mkdtempSync(join(tmpdir(), 'skep-scenarios-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const args = ['run', join(scenarios, `${name}.yaml`), '--repeats', `${repeats}`, '--out', directory];
  const { code, stdout } = await runCli(args, join(directory, 'state'));
  expect(code, stdout).toBe(0);
});
