/** A run on a lasting cluster. See docs/how-to/rehearse-a-release.md#test-a-deployed-cluster. */
import * as z from 'zod';
import { ClusterName } from './identity.ts';

/** It is random, and so differs between runs with the same seed. The ids of the run's scripts begin with it. */
export const RunKey = z
  .string()
  .regex(/^[0-9a-f]{8}$/)
  .describe('Marks what one run has brought into a lasting cluster.');

export const RunKeyQuery = z.object({ runKey: RunKey.optional() });

/** The lasting cluster of a run. */
export const RunTarget = z
  .strictObject({
    cluster: ClusterName,
    /** Takes the place of the scenario's `cluster`. It has the sizes, but no commands or variables, which may hold secrets. */
    shape: z.record(z.string(), z.unknown()),
    awaitsUpdate: z.literal(true).optional(),
  })
  .meta({ id: 'RunTarget' });
export type RunTarget = z.infer<typeof RunTarget>;
