/** Separate from fault.ts so that agents do not load the fault schemas. */
import * as z from 'zod';

export const FaultId = z.string().regex(/^[0-9]{1,9}$/);

/** How many faults may be active in a cluster at once. */
export const MAX_FAULTS = 1_000;

/** The latest network, disk and clock faults that a machine has applied, including those that ended. */
export const AppliedFaults = z.array(FaultId).max(MAX_FAULTS);
