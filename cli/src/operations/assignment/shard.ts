/** Splits a study into shards, which the jobs of an array run independently. */
import type { PlannedRun } from '@skep/experiments';
import { InvalidArgumentError } from 'commander';
import type { Context } from '../../basics/context.ts';

export interface Shard {
  /** From 1 to `count`. */
  readonly number: number;
  readonly count: number;
}

type Env = Context['env'];

/** Parses `3/16`, `auto` or `auto/16`. Throws `InvalidArgumentError`. */
export function parseShard(text: string, env: Env): Shard {
  const [, part, total] = /^(auto|\d{1,6}(?=\/))(?:\/([1-9]\d{0,5}))?$/.exec(text) ?? [];
  if (part === undefined) throw new InvalidArgumentError('Use a value such as 3/16, auto or auto/16.');
  const shard =
    part === 'auto'
      ? shardOfJob(env, total === undefined ? undefined : Number(total))
      : { number: Number(part), count: Number(total) };
  if (Number.isInteger(shard.number) && shard.number >= 1 && shard.number <= shard.count) return shard;
  throw new InvalidArgumentError(`There is no shard ${shard.number}. Shards go from 1 to ${shard.count}.`);
}

function shardOfJob(env: Env, count: number | undefined): Shard {
  if (env.SLURM_ARRAY_TASK_ID) {
    const size = count ?? slurmArraySize(env);
    // Task 0 takes the last shard, so that both --array=0-15 and --array=1-16 work.
    return { number: Number(env.SLURM_ARRAY_TASK_ID) || size, count: size };
  }
  const index = env.AWS_BATCH_JOB_ARRAY_INDEX || env.JOB_COMPLETION_INDEX;
  if (!index) {
    throw new InvalidArgumentError(
      'This is not an array job of Slurm, AWS Batch or Kubernetes. Name the shard, as in --shard 3/16.',
    );
  }
  if (count === undefined)
    throw unknownCount('AWS Batch and Kubernetes do not tell a job the size of its array');
  return { number: Number(index) + 1, count };
}

function slurmArraySize(env: Env): number {
  const [first, last] = [Number(env.SLURM_ARRAY_TASK_MIN), Number(env.SLURM_ARRAY_TASK_MAX)];
  const count = Number(env.SLURM_ARRAY_TASK_COUNT);
  if (first <= 1 && last - first + 1 === count) return count;
  throw unknownCount('The Slurm array has gaps, or does not start at 0 or 1');
}

function unknownCount(reason: string): Error {
  return new InvalidArgumentError(`${reason}. Add the number of shards, as in --shard auto/16.`);
}

/**
 * Deals out the runs variant by variant. Dealing them by number could give a shard only one variant. That
 * shard might take much longer, and its computer's speed would look like an effect of the variant.
 */
export function runsOfShard(runs: readonly PlannedRun[], { number, count }: Shard): PlannedRun[] {
  return [...Map.groupBy(runs, ({ variant }) => variant).values()]
    .flat()
    .filter((_, index) => index % count === number - 1)
    .sort((one, other) => one.number - other.number);
}
