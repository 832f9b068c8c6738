/** Skep must name the reason for a real crash, however much follows it. crash-reason.test.ts has the other languages. */
import { globSync, writeFileSync } from 'node:fs';
import type { RunRecord } from '@skep/contract';
import { expect, it } from 'vitest';
import { studyBench } from '../../cli/src/testing/study-bench.ts';

it('fails a run whose program crashes after a restart, and names the reason without its colours', async () => {
  const { root, at, file, read, skep } = studyBench();
  const source = `const step = (n) => (n === 0 ? require('fs').readFileSync('lease') : step(n - 1)); step(30);`;
  writeFileSync(at('main.js'), source);
  const app = { command: '[ $SKEP_INCARNATION = 2 ] || sleep 99; FORCE_COLOR=1 node main.js' };
  const timeline = [{ at: '0s', fault: { kind: 'restart', nodes: 'app', disk: 'keep' } }];
  writeFileSync(file, JSON.stringify({ name: 'crash', cluster: { groups: { app } }, timeline, for: '40s' }));
  const { code, stdout, stderr } = await skep('run', file, '--out', at('runs'));
  expect(code, stdout + stderr).toBe(1);
  expect(stdout).toMatch(/✗ programs .*exit code 1\b.*Its log ends with:/);

  const readResult = (name: string) => read(globSync(`runs/*/**/${name}`, { cwd: root })[0]!);
  const { expectations }: RunRecord = JSON.parse(readResult('run.json'));
  const { reason, detail } = expectations.find(({ outcome }) => outcome === 'failed')!;
  const crash = "Error: ENOENT: no such file or directory, open 'lease'";
  expect(reason).toMatchObject({ crash });
  expect(detail.split('\n')).toContain(crash);
  expect(readResult('merged.log')).not.toContain('\x1b');
});
