/** Runs the cheaper shipped scenarios. `npm run results` runs all of them with all their repeats. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';

// A rehearsal has a budget of real time, so these tests cannot run at the low priority of the simulations.
vi.setConfig({ testTimeout: 900_000, hookTimeout: 900_000 });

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
])('%s passes', async (name, repeats) => {
  const directory = mkdtempSync(join(tmpdir(), 'skep-scenarios-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const args = ['run', join(scenarios, `${name}.yaml`), '--repeats', `${repeats}`, '--out', directory];
  const { code, stdout } = await runCli(args, join(directory, 'state'));
  expect(code, stdout).toBe(0);
});

const rehearse = (name: string, ...args: string[]) =>
  runCli(
    ['run', join(scenarios, `${name}.yaml`), '--runner', 'aws', '--dry-run', '--out', unused, ...args],
    unused,
  );
/** A dry run writes nothing. */
const unused = join(tmpdir(), 'skep-rehearsal');

/** Each of these waits for a machine to start or stop, so it depends on the speeds. */
it.each([
  'all-bootstraps-die',
  'bootstrap-dies',
  'churn',
  // Its nine variants together would use most of the budget.
  'false-alarms --variant lossRate=0',
  'false-alarms --variant lossRate=0.05',
  'false-alarms --variant lossRate=0.2',
  'fidelity',
  'healing-steps',
  'index-heals',
  'leader-dies',
  'partition',
])('%s passes at the speeds of EC2', async (line) => {
  const [name, ...options] = line.split(' ');
  const { stdout } = await rehearse(name!, ...options, '--repeats', '1', '--json');
  const verdicts = JSON.parse(stdout).rehearsals.map(({ verdict }: { verdict: string }) => verdict);
  expect(new Set(verdicts), stdout).toEqual(new Set(['passed']));
});

it('a failed rehearsal only warns', async () => {
  const { code, stdout } = await rehearse('index-heals', '--vary', 'expect.metrics.2.atMost=370s,10s');
  expect(stdout).toMatch(
    /money +about.*\n +rehearsal +atMost=370s: passed.*\n +rehearsal +atMost=10s: failed/,
  );
  expect(stdout).toMatch(/indexHealingTime: .*at most 10s\nWarning: /);
  expect(code).toBe(0);
});
