import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { expect, it } from 'vitest';

it('a failed rehearsal only warns', { timeout: 120_000 }, async () => {
  const scenario = join(import.meta.dirname, '../../scenarios/index-heals.yaml');
  // A dry run writes nothing.
  const unused = join(tmpdir(), 'skep-rehearsal');
  const vary = ['--vary', 'expect.metrics.2.atMost=370s,10s'];
  const args = ['run', scenario, '--runner', 'aws', '--dry-run', '--out', unused, ...vary];
  const { code, stdout } = await runCli(args, unused);
  expect(stdout).toMatch(
    /money +about.*\n +rehearsal +atMost=370s: passed.*\n +rehearsal +atMost=10s: failed/,
  );
  expect(stdout).toMatch(/indexHealingTime: .*at most 10s\nWarning: /);
  expect(code).toBe(0);
});
