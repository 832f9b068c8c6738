/** Results belong to the code that made them. See rule 6 in docs/reference/verdicts.md. */
import { writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { studyBench } from '../../cli/src/testing/study-bench.ts';

it('never mixes the runs of a program before and after an edit', { timeout: 120_000 }, async () => {
  const { at, file, read, skep } = studyBench();
  const scenario = {
    name: 'edit',
    setup: 'cp source.sh app.sh',
    cluster: { groups: { app: { command: 'sh ./app.sh >> out.log; sh app.sh; sleep 99' } } },
    for: '1s',
    vary: { 'cluster.grace': ['1s', '2s'] },
  };
  writeFileSync(file, JSON.stringify(scenario));
  const edit = (value: number) => writeFileSync(at('source.sh'), `echo '{"metrics": {"value": ${value}}}'`);
  const flags = ['--runner', 'process', '--out', at('runs')];
  const folder = 'runs/edit-study-process';
  const values = (path: string) => read(`${path}/runs.ndjson`).match(/(?<="app.value":)\d+/g);

  edit(10);
  expect(await skep('run', file, ...flags, '--shard', '1/2')).toMatchObject({ code: 0 });
  edit(70);
  const refusal = { code: 2, stderr: expect.stringMatching(/app.sh has changed/) };
  expect(await skep('run', at(folder))).toMatchObject(refusal);
  expect(await skep('run', file, ...flags, '--shard', '2/2')).toMatchObject(refusal);
  edit(10);
  await skep('run', file, ...flags, '--shard', '1/1', '--variant', 'grace=1s');
  expect(values(`${folder}-2`)).toEqual(['10']);
  expect(await skep('run', at(folder))).toMatchObject({ code: 0 });
  expect(values(folder)).toEqual(['10', '10']);
  expect(values(`${folder}-2`)).toEqual(['10']);

  // A bundle finds the program beside the original scenario, whether it is part of a study or not.
  const { bundle } = JSON.parse(read(`${folder}-2/runs.ndjson`));
  expect(await skep('run', at(`${folder}-2/${bundle}`), ...flags)).toMatchObject({ code: 0 });
  expect(await skep('run', at('runs/edit-1-process'), ...flags)).toMatchObject({ code: 0 });
});
