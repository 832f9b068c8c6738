import { planStudy } from '@skep/experiments';
import { expect, it } from 'vitest';
import { parseShard, runsOfShard } from './shard.ts';
import { parseVary } from './vary-option.ts';

const slurm = (id: number, min: number, max: number, count: number) => ({
  SLURM_ARRAY_TASK_ID: `${id}`,
  SLURM_ARRAY_TASK_MIN: `${min}`,
  SLURM_ARRAY_TASK_MAX: `${max}`,
  SLURM_ARRAY_TASK_COUNT: `${count}`,
});

it.each([
  ['3/16', {}, 3],
  ['auto', slurm(3, 1, 16, 16), 3],
  ['auto', slurm(0, 0, 15, 16), 16],
  ['auto/16', slurm(7, 3, 7, 2), 7],
  ['auto/16', { AWS_BATCH_JOB_ARRAY_INDEX: '0' }, 1],
  ['auto/16', { JOB_COMPLETION_INDEX: '15' }, 16],
])('--shard %s with %j is shard %i of 16', (text, env, number) => {
  expect(parseShard(text, env)).toEqual({ number, count: 16 });
});

it.each([
  ['3', {}, /such as/],
  ['0/4', {}, /from 1 to 4/],
  ['auto/4', { JOB_COMPLETION_INDEX: '4' }, /from 1 to 4/],
  ['auto', {}, /not an array job/],
  ['auto', slurm(7, 1, 7, 2), /gaps/],
  ['auto', { JOB_COMPLETION_INDEX: '1' }, /auto\/16/],
])('rejects --shard %s with %j', (text, env, message) => {
  expect(() => parseShard(text, env)).toThrow(message);
});

it.each([1, 2, 3, 9])('%i shards cover each run once, and mix the variants', (count) => {
  const text = 'name: ab\nexpect: { invariants: true }\nrepeats: 4\nvary: { limit: [1m, 2m] }';
  const { runs } = planStudy(text, { seed: '1', runner: 'sim', version: '1' });
  const shards = Array.from({ length: count }, (_, index) => runsOfShard(runs, { number: index + 1, count }));
  expect(shards.flat().sort((a, b) => a.number - b.number)).toEqual(runs);
  for (const shard of shards)
    expect(new Set(shard.map((run) => run.variant)).size).toBe(Math.min(2, shard.length));
});

it('--vary reads its values as YAML', () => {
  expect(parseVary('a.0=1,8 MiB,{ b: 2, c: 3 }', { d: [1] })).toEqual({
    d: [1],
    'a.0': [1, '8 MiB', { b: 2, c: 3 }],
  });
  for (const text of ['a', 'a=', 'a=[', 'd=2']) expect(() => parseVary(text, { d: [1] })).toThrow();
});
