/** Mistakes in a placement that Skep can find without an account. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { afterAll, expect, it } from 'vitest';

const folder = mkdtempSync(join(tmpdir(), 'skep-placement-'));
afterAll(() => rmSync(folder, { recursive: true }));

it.each([
  [{ instanceTypes: ['m7i.large', 'c7g.medium'] }, 'run', 2, 'mix arm64 and x86_64'],
  [{ zones: ['us-west-2a'] }, 'run', 2, 'us-west-2a is not in eu-central-1'],
  [{ zones: ['eu-central-1a'] }, 'cost', 0, 'Using the cluster'],
])('answers %j in skep %s', async (placement, command, code, text) => {
  const path = join(folder, 'placed.yaml');
  const scenario = {
    name: 'placed',
    cluster: { placement },
    expect: { metrics: [{ metric: 'serving', atLeast: 1 }] },
  };
  writeFileSync(path, JSON.stringify(scenario));
  const args = command === 'run' ? ['run', path, '--runner', 'aws', '--dry-run'] : ['aws', 'cost', path];
  const result = await runCli([...args, '--region', 'eu-central-1'], join(folder, 'state'));
  expect(result).toMatchObject({ code, stderr: expect.stringContaining(text) });
});
