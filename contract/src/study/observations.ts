/** What a run's record says about observations.csv. docs/reference/observations.md has the rules. */
import * as z from 'zod';
import { SlotName } from '../cluster/identity.ts';

const period = { fromMs: z.number(), untilMs: z.number() };

export const ObservationSummary = z.strictObject({
  /** The number of rows. */
  rows: z.int(),
  /** The table has all observations up to this time, except in its gaps. */
  endMs: z.number(),
  /** The times in which the table lacks observations of a `GROUP.NAME`. */
  gaps: z.array(z.strictObject({ metric: z.string(), ...period })),
  /** When each node of a group that observes was ready, as far as the samples show. */
  uptimes: z.array(z.strictObject({ slot: SlotName, ...period })),
});
export type ObservationSummary = z.infer<typeof ObservationSummary>;
