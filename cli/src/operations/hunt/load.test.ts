import { availableParallelism } from 'node:os';
import type { Abilities } from '@skep/contract';
import { expect, test } from 'vitest';
import { usableCores } from '../../basics/cores.ts';
import { Jobs, jobsFor } from './load.ts';

test('the cores or the memory limit the number of jobs', () => {
  const busyShare = 0.15;
  expect(jobsFor({ busyShare, memoryShare: 0.01 })).toBe(4);
  expect(jobsFor({ busyShare, memoryShare: 0.3 })).toBe(2);
});

test('a hunt uses only the cores that Slurm grants', () => {
  const cores = usableCores({ SLURM_CPUS_PER_TASK: '1' });
  expect(new Jobs({ simulates: true } as Abilities, undefined, cores).count).toBe(1);
  const jobs = new Jobs({ isLocal: true } as Abilities, undefined, cores);
  jobs.adapt({ busyShare: 0.3 / availableParallelism(), memoryShare: 0.01 }, true, 1);
  expect(jobs.count).toBe(2);
});

test('the number of jobs rises after two light runs in a row, and falls after an overload', () => {
  const jobs = new Jobs({ isLocal: true } as Abilities, undefined);
  const counts = [0.95, 0.1, 0.6, 0.2, 0.2, 0.6, 0.9].map((busyShare, index) => {
    jobs.adapt({ busyShare, memoryShare: 0.01, runs: jobs.count }, index === 0, jobs.count);
    return jobs.count;
  });
  expect(counts).toEqual([1, 1, 1, 1, 3, 3, 2]);
});
