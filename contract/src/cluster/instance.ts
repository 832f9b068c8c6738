import * as z from 'zod';

/** Shows whether EC2 has slowed a node down. The counters of a report start at the boot. */
export const InstanceCounters = z
  .object({
    type: z.string().max(60),
    /** The time of all CPUs, including idle time, and the part of it that the hypervisor withheld. */
    cpuMs: z.number(),
    stealMs: z.number(),
    /** Packets that EC2 queued or dropped, by network allowance, such as `bw_in`. Empty without the ENA driver. */
    exceeded: z.record(z.string().max(20), z.number()).refine((counts) => Object.keys(counts).length < 9),
  })
  .meta({ id: 'InstanceCounters' });
export type InstanceCounters = z.infer<typeof InstanceCounters>;
