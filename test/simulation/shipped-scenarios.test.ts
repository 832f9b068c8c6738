/** Runs the cheapest shipped scenarios, and more in the soak. `npm run results` runs all of them with all their repeats. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { planStudy } from '@skep/experiments';
import { runInSim } from '@skep/sim';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { sized } from '../bug-search/soak/size.ts';

const scenarios = join(import.meta.dirname, '../../scenarios');

async function expectToPass(name: string): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'skep-scenarios-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  // A comparison of variants needs five repeats.
  const repeats = name === 'leech-resumes' ? '5' : '1';
  const args = ['run', join(scenarios, `${name}.yaml`), '--repeats', repeats, '--out', directory];
  const { code, stdout } = await runCli(args, join(directory, 'state'));
  expect(code, stdout).toBe(0);
}

const slower = ['all-bootstraps-die', 'bootstrap-dies', 'distribution-bound', 'kraken', 'partition'];
it.each(['leader-dies', 'leech-resumes', ...sized([], slower)])('%s passes', expectToPass);

async function expectToPassOnEc2(name: string): Promise<void> {
  const text = readFileSync(join(scenarios, `${name}.yaml`), 'utf8');
  const { runs } = planStudy(text, { seed: '1', runner: 'aws', version: '', repeats: 1 });
  const silent = { onEvent() {}, onSample() {}, onProgress() {}, signal: new AbortController().signal };
  for (const { variant, seed } of runs) {
    const record = await runInSim(variant.plan, { ...silent, seed, version: '', fleet: 'aws' });
    expect(record.verdict, `${variant.name}: ${JSON.stringify(record.expectations)}`).toBe('passed');
  }
}

// Each of these waits for a machine to start or stop, so it depends on the speeds.
const slowerOnEc2 = ['churn', 'false-alarms', 'fidelity', 'healing-steps', 'index-heals', 'leader-dies'];
it.each(['all-bootstraps-die', 'bootstrap-dies', 'partition', ...sized([], slowerOnEc2)])(
  '%s passes at the speeds of EC2',
  expectToPassOnEc2,
);
