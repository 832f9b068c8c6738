/** The workload: unique values that nodes add to a program and read back. See docs/reference/workload.md. */

import * as z from 'zod';
import { MAX_OLDER_RANGES } from '../study/history.ts';
import { RunKey } from './lasting-run.ts';

const ShellCommand = z
  .string({ error: 'Write one shell command.' })
  .regex(/\S/, 'Write a shell command.')
  .max(4_096);

/** The fields that a scenario and the nodes share. */
export const workloadFields = {
  nodes: z
    .string({ error: 'Name one group.' })
    .max(30)
    .describe('The group whose nodes run the two commands.'),
  add: ShellCommand.describe(
    'Adds the value in `$SKEP_VALUE`. It must exit with 0 only if the program has acknowledged it.',
  ),
  read: ShellCommand.describe(
    'Prints all values, in any format. It must exit with 0 only if it has succeeded.',
  ),
  rate: z
    .number()
    .min(0.1)
    .max(1_000)
    .default(15)
    .describe('Adds per second, for the whole group. At most 50 for each node.'),
};

export const WorkloadState = z
  .strictObject({
    ...workloadFields,
    run: z
      .strictObject({ key: RunKey, limitMs: z.int().min(1) })
      .optional()
      .describe(
        'On a lasting cluster, a new key starts a new workload. A node ends that after `limitMs` at the latest.',
      ),
    keepsOrder: z.boolean().describe('Whether the history keeps the order of the values in each read.'),
    timeoutMs: z.int().min(1).describe('A node kills a command after this time.'),
    retryMs: z.int().min(0).describe('How long a node tries to get an add acknowledged in `final-adds`.'),
    minDownMs: z
      .int()
      .min(0)
      .optional()
      .describe('From now on, a fault that ends a program keeps it down for at least this long.'),
    addsForMs: z.int().min(0).optional().describe('After this time, a node adds nothing until `final-adds`.'),
    older: z
      .array(z.string().regex(/^(v[0-9a-f]{6}\d{4})\d{7}(\.\.\1\d{7})?$/))
      .max(MAX_OLDER_RANGES)
      .optional()
      .describe('The values of earlier runs that the final reads must have, as ranges such as `A..B`.'),
    phase: z
      .enum(['first-adds', 'faults', 'recovery', 'quiet-reads', 'final-adds', 'final-reads', 'done'])
      .describe(
        'In `first-adds` and `final-adds`, a node retries quickly until one add succeeds. During `faults`, it keeps ' +
          'only a few operations open. In `quiet-reads`, it repeats its reads as in `final-reads`.',
      ),
  })
  .meta({ id: 'WorkloadState' });
export type WorkloadState = z.infer<typeof WorkloadState>;

export const WorkloadCounts = z.object({ acknowledged: z.int(), unknown: z.int(), reads: z.int() });
export type WorkloadCounts = z.infer<typeof WorkloadCounts>;
