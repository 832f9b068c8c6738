import { expect, it } from 'vitest';
import { studyBench } from '../../cli/src/testing/study-bench.ts';

it('a failed rehearsal only warns', { timeout: 120_000 }, async () => {
  const { at, file, skep } = studyBench('');
  const vary = ['--vary', 'expect.downloads.within=60s,1ms'];
  const { code, stdout } = await skep(
    'run',
    file,
    '--runner',
    'aws',
    '--dry-run',
    '--out',
    at('runs'),
    ...vary,
  );
  expect(stdout).toMatch(
    /money +about.*\n +rehearsal +within=60s: passed.*\n +rehearsal +within=1ms: failed/,
  );
  expect(stdout).toMatch(/downloads: .*\nWarning: /);
  expect(code).toBe(0);
});
