/**
 * The cluster spec, in the format that `skep up` and `skep aws cost` read.
 *
 * This schema validates only the values that the constructs need; the control API validates the rest. It
 * lists all top-level fields so that a typo fails before deployment. A test compares the names with the contract.
 */
import * as z from 'zod';

/** Coerces because command-line values such as `-c bootstrap=5` are strings. */
const count = (min: number, max: number) => z.coerce.number().int().min(min).max(max);
const unchecked = z.unknown().optional();

/** In lower case, a deployment's name is also the default name of its cluster and part of a DNS name. */
export const DeploymentName = z
  .string()
  .regex(
    /^[a-z][a-z0-9-]{0,37}[a-z0-9]$/i,
    'must be 2 to 39 letters, digits and dashes, start with a letter and not end with a dash',
  );

export const ClusterSpec = z.strictObject({
  name: z
    .string()
    .regex(
      /^[a-z][a-z0-9-]{0,38}[a-z0-9]$/,
      'must be 2 to 40 lower-case letters, digits and dashes, start with a letter and not end with a dash',
    )
    .optional(),
  bootstrap: count(1, 100).optional(),
  index: count(0, 100).optional(),
  peers: count(0, 10_000).optional(),
  placement: z
    .strictObject({
      instanceTypes: z.array(z.string().min(1)).min(1).max(8).optional(),
      zones: z.array(z.string().min(1)).min(1).max(8).optional(),
    })
    .optional(),
  reputation: unchecked,
  groups: z.record(z.string(), z.looseObject({ strategy: z.string().optional() })).optional(),
  sources: z.record(z.string(), z.string()).optional(),
  directory: unchecked,
  seed: unchecked,
  shaping: unchecked,
  seedForMs: unchecked,
  heal: unchecked,
  graceMs: unchecked,
  leaseMs: unchecked,
  watchdogMs: unchecked,
  reportIntervalMs: unchecked,
  orphanMs: unchecked,
  redeploymentsPerSlot: unchecked,
  redeploymentsPerCluster: unchecked,
  uploadBytesPerSecond: unchecked,
  downloadBytesPerSecond: unchecked,
  network: unchecked,
  ephemeral: unchecked,
});
export type ClusterSpec = z.infer<typeof ClusterSpec>;
