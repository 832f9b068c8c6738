import { availableParallelism } from 'node:os';
import type { Context } from './context.ts';

/** The number of cores that this command may use. Slurm does not always hide the cores of other jobs. */
export const usableCores = (env: Context['env']): number =>
  Math.min(availableParallelism(), Number(env.SLURM_CPUS_PER_TASK) || Infinity);
