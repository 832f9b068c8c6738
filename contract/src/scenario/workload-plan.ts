/** The field `workload` of a scenario. */
import * as z from 'zod';
import { workloadFields } from '../cluster/workload.ts';

export const WorkloadPlan = z.strictObject({
  ...workloadFields,
  promises: z
    .array(z.enum(['durable', 'linearizable', 'ordered']), {
      error: 'Write a list, such as [durable, ordered].',
    })
    .default(['durable'])
    .describe(
      'The checks besides `recovers`, `converges` and `integrity`. Every list but the empty one includes `durable`.',
    ),
  quietRecovery: z
    .boolean()
    .optional()
    .describe(
      'If true, the adds stop just before the last fault ends. The nodes must then converge without new writes.',
    ),
});
export type WorkloadPlan = z.infer<typeof WorkloadPlan>;
