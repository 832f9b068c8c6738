/** The results of a study belong to one build of Skep. */
import { globSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { studyBench } from '../../cli/src/testing/study-bench.ts';

it('neither continues nor merges the study of another build, but reads and compares it', async () => {
  const { file, at, read, root, skep } = studyBench();
  const [old, next] = [at('runs/tiny-study-sim'), at('runs/tiny-study-sim-2')];
  const shard = (part: string) => skep('run', file, '--shard', part, '--out', at('runs'));
  await shard('1/2');
  const { skep: build } = JSON.parse(read('runs/tiny-study-sim/study.json')).versions;
  for (const path of globSync('runs/**/{study,run}.json', { cwd: root }))
    writeFileSync(at(path), read(path).replace(build, '0.2.0+other'));
  for (const path of globSync('runs/**/checksums.json', { cwd: root })) rmSync(at(path));

  const refusals = [await skep('run', old), await skep('run', old, '--shard', '2/2')];
  expect((await shard('2/2')).stderr).toContain(next);
  refusals.push(await skep('study', 'merge', old, next, '--out', at('merged')));
  for (const { code, stderr } of refusals) {
    expect(code, stderr).toBe(2);
    expect(stderr).toContain('0.2.0+other');
    expect(stderr).toContain(build);
  }
  expect(readdirSync(`${old}/runs`)).toHaveLength(1);
  expect((await skep('study', 'report', old)).code).toBe(0);
  expect((await skep('study', 'compare', old, next)).stdout).toContain(
    `A ran with Skep 0.2.0+other, and B with Skep ${build}.`,
  );
}, 120_000);
