/** The disk on which a program of a lasting cluster keeps `SKEP_DATA`. See docs/how-to/keep-data.md. */
import * as z from 'zod';
import { sizes, standardSizes } from '../scenario/units.ts';
import { currentDisks } from './disk-names.ts';
import { Address, ClusterName, SlotName } from './identity.ts';

export const GIB = 2 ** 30;
const DEFAULT_DISK = '10GiB';
const DISK_HINT = 'Write a size from 1GiB to 16TiB, or none.';

export const DiskSetting = z
  .string(DISK_HINT)
  .refine((text) => text === 'none' || (sizes.parse(text) >= 1e9 && sizes.parse(text) <= 2 ** 44), DISK_HINT)
  // The store keeps this text, so `20Gi` and `20GiB` would otherwise count as a change.
  .overwrite((text) =>
    text === 'none' || standardSizes.pattern.test(text) ? text : `${diskGiBOf({ disk: text })}GiB`,
  );

/** The minimum size of a group's disks, rounded up to whole GiB. 0 for `disk: none`. */
export function diskGiBOf({ disk = DEFAULT_DISK }: { readonly disk?: string | undefined }): number {
  return disk === 'none' ? 0 : Math.ceil(sizes.parse(disk) / GIB);
}

/** The disk that a launch must give to its machine. All launches of one generation have the same `isUsed`. */
export const DiskOrder = z.strictObject({
  /** The size of a new disk. A smaller disk should grow to it. */
  minGiB: z.int().min(1),
  /** Whether the store knows that the slot has had a disk with data. A launcher must then never create or format one. */
  isUsed: z.boolean(),
  /** Set after a restore. The runner's listing may still show the replaced disk, and the machine must not get that. */
  id: z.string().optional(),
  /** See `Disk`. */
  project: z.string().optional(),
  /** Set in a rehearsal. The runner marks a new disk, so that a clean-up without the control API can delete it. */
  endsWithRun: z.literal(true).optional(),
});
export type DiskOrder = z.infer<typeof DiskOrder>;

export const Volume = z
  .object({
    id: z.string().describe('The ID of the EBS volume, or the name of the claim.'),
    sizeGiB: z.number(),
    problem: z.string().optional().describe('Why the volume is smaller than the spec says.'),
  })
  .meta({ id: 'Volume', description: 'A disk on AWS or Kubernetes.' });
export type Volume = z.infer<typeof Volume>;

export const Disk = z
  .object({
    id: z.string().describe('The ID of the EBS volume, or the name of the claim, the volume or the folder.'),
    deployment: z.string(),
    cluster: ClusterName,
    slot: SlotName,
    state: z
      .enum(['in-use', 'unused', 'unknown-machine', 'deleting'])
      .describe(
        'With `unknown-machine`, a machine runs on the disk, but the store does not list that machine.',
      ),
    assignment: z
      .enum(['prepared', 'replaced'])
      .optional()
      .describe(
        'Set if its node does not find it by name. A restore has `prepared` it for that node. It is `replaced` after a restore, or if its node has joined again with a new disk.',
      ),
    machine: z.string().optional().describe('The runner’s name for the machine that has the disk now.'),
    createdAtMs: z.number(),
    createdBy: z.string().describe('The uid of the cluster that has created it.'),
    mayHaveData: z.boolean().describe('False only if the runner knows that no program has had the disk.'),
    address: Address.optional().describe('The first address of its node, which gets it again if it is free.'),
    project: z.string().optional().describe('On a local runner, the folder of the spec that has created it.'),
    folder: z.string().optional().describe('Its place on the process runner.'),
    zone: z.string().optional(),
    sizeGiB: z.number().optional().describe('Missing on a local runner.'),
    damage: z.string().optional().describe('Why no machine can use the disk.'),
  })
  .meta({ id: 'Disk', description: 'The disk of a program, as its runner records it.' });
export type Disk = z.infer<typeof Disk>;

/** Without a field, all disks of the deployment match. */
export interface DiskFilter {
  readonly cluster?: string | undefined;
  readonly slot?: string | undefined;
}

/**
 * Chooses the disk for a new machine from `found`, which are the disks with the names of its cluster and its slot. Without a
 * `disk` in the result, the launcher must create one. A `problem` is a sentence, and the machine must then not start.
 */
export function chooseDisk<D extends Disk>(
  slot: string,
  { isUsed, id }: Pick<DiskOrder, 'isUsed' | 'id'>,
  found: readonly D[],
): { readonly disk: D | undefined } | { readonly problem: string; readonly isTemporary?: true } {
  const candidates = currentDisks(found);
  const [disk] = candidates;
  if (id !== undefined && (disk?.id !== id || candidates.length > 1))
    return { problem: `The runner does not list ${id} as the only disk of ${slot} yet.`, isTemporary: true };
  if (candidates.length > 1) return { problem: describeCandidates(candidates) };
  if (disk === undefined)
    return isUsed ? { problem: describeLostDisk(slot, 'The runner no longer has it.') } : { disk };
  if (disk.damage !== undefined) return { problem: describeLostDisk(slot, disk.damage) };
  if (disk.machine === undefined) return { disk };
  return {
    problem: `The machine ${disk.machine} still has the disk of ${slot}. See \`skep disks\`.`,
    isTemporary: true,
  };
}

/** The reason why a node with several disks stays down. */
export function describeCandidates(disks: readonly Disk[]): string {
  const ids = disks.map(({ id }) => id).join(' and ');
  const { slot } = disks[0]!;
  return (
    `${slot} has ${disks.length} disks, ${ids}, and Skep cannot tell which has its data. In a running cluster, choose one with ` +
    `\`skep nodes restore ${slot} --backup ID\`. Otherwise delete all but one, or remove the others from the deployment. See \`skep disks\`.`
  );
}

/** Only the presence of this object counts. */
export const EmptyData = z.object({});
export type EmptyData = z.infer<typeof EmptyData>;

export const DiskUsage = z
  .object({
    usedBytes: z.number().min(0),
    totalBytes: z.number().min(0).describe('On a local runner, all nodes share the computer’s file system.'),
    emptyData: EmptyData.optional().describe('Set while the program of an image has no file on its disk.'),
    problem: z.string().max(300).optional().describe('Why the file system is smaller than its volume.'),
  })
  .meta({ id: 'DiskUsage' });
export type DiskUsage = z.infer<typeof DiskUsage>;

/** Whether at least 90 % of a disk is in use. */
export function isNearlyFull(usage: DiskUsage | undefined): boolean {
  return usage !== undefined && usage.totalBytes > 0 && usage.usedBytes >= 0.9 * usage.totalBytes;
}

/** The reason why a node stays down. `problem` is a sentence. */
function describeLostDisk(slot: string, problem: string): string {
  return (
    `The disk of ${slot} is lost. ${problem} On AWS and Kubernetes, \`skep nodes restore ${slot}\` brings a backup back. ` +
    `To start with an empty disk, run \`skep nodes redeploy ${slot} --empty-disk\`.`
  );
}
