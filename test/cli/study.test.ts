/** Tests studies through the command line. interrupted-study.test.ts sabotages them. */
import { globSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { parse } from 'yaml';
import { studyBench } from '../../cli/src/testing/study-bench.ts';

vi.setConfig({ testTimeout: 180_000 });

it('a study runs in parts, merges, continues, and any run repeats to the byte from its bundle', async () => {
  const { file, at, skep, read } = studyBench('');
  const study = ['--vary', 'content.0.seeders=1,2', '--repeats', '2'];
  expect(await skep('run', file, ...study, '--variant', 'seeders=1', '--out', at('a'))).toMatchObject({
    code: 0,
  });
  expect(await skep('study', 'merge', at('a'), '--out', at('b'))).toMatchObject({
    code: 9,
    stdout: expect.stringMatching(/missing +seeders=2 with seed 1, 2/),
  });
  const rest = await skep('run', at('b/tiny-study-sim'), '--jobs', '1', '--repeats', '3', '--json');
  expect(rest).toMatchObject({ code: 0, stderr: expect.stringContaining('Reusing 2 finished runs') });
  expect(JSON.parse(rest.stdout)).toMatchObject({ verdict: 'passed', summary: { runs: { passed: 6 } } });

  // The worker had already simulated three other runs before this one.
  const bundle = 'b/tiny-study-sim/runs/0006-seeders-2-seed-3';
  await skep('run', at(bundle), '--out', at('c'));
  expect(readdirSync(at(bundle))).toContain('report.html');
  for (const name of readdirSync(at(bundle)))
    expect(read(`c/tiny-3-sim/${name}`)).toBe(read(`${bundle}/${name}`));
});

it('--dry-run plans the runs of a shard and writes nothing', async () => {
  const { root, file, at, skep } = studyBench();
  const flags = ['--repeats', '6', '--shard', '1/3', '--runner', 'process', '--out', at('runs')];
  const plan = JSON.parse((await skep('run', file, ...flags, '--dry-run', '--json')).stdout);
  expect(plan).toMatchObject({ runs: 4, jobs: 1, dollars: 0, scratchBytes: 4 * 65_536 });
  expect(readdirSync(root)).toEqual(['study.yaml']);
});

it('study check lists the mistakes of all files, one per line', async () => {
  const { file, at, skep } = studyBench('runners: [moon]\nvary: { cluster.grace: [2s, 1ms] }');
  writeFileSync(at('binary'), Uint8Array.of(0xff));
  const { code, stdout } = await skep('study', 'check', at('none'), file, at('binary'));
  const lines = [
    /none: /,
    /yaml:5: runners\[0\]: Unknown runner/,
    /yaml:6: cluster\.grace: .*grace=1ms/,
    /UTF-8/,
  ];
  expect(stdout.trim().split('\n')).toEqual(lines.map((line) => expect.stringMatching(line)));
  expect(code).toBe(1);
});

it('the shipped scenarios are valid, have the name of their file, and point editors to the schema', async () => {
  const files = globSync(join(import.meta.dirname, '../../scenarios/*.yaml'));
  expect(await studyBench().skep('study', 'check', ...files)).toMatchObject({ code: 0 });
  for (const file of files) {
    const text = readFileSync(file, 'utf8');
    expect(parse(text)).toMatchObject({ name: basename(file, '.yaml'), description: expect.any(String) });
    expect(text).toContain('# yaml-language-server: $schema=../docs/reference/scenario.schema.json');
  }
});
