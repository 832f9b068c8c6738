/** Separate from fault.ts so that agents do not load the fault schemas. */
import * as z from 'zod';

export const FaultId = z.string().regex(/^[0-9]{1,9}$/);

/** How many faults may be active in a cluster at once. */
export const MAX_FAULTS = 1_000;

/** The latest network, disk and clock faults that a machine has applied, including those that ended. */
export const AppliedFaults = z.array(FaultId).max(MAX_FAULTS);

/** A report has the ages of this many faults. */
export const MAX_FAULT_AGES = 8;

export const FaultAges = z
  .record(FaultId, z.int().min(0))
  .refine((ages) => Object.keys(ages).length <= MAX_FAULT_AGES, 'too many faults')
  .describe(
    'With kernel shaping: the milliseconds since the node applied each of its latest network faults.',
  );
