/** A restore gives nodes other disks, on AWS and Kubernetes. See docs/how-to/keep-data.md#restore-a-group. */
import * as z from 'zod';
import { Disk } from './disks.ts';
import { Address, ClusterName, ClusterUid, SlotName } from './identity.ts';
import { MaxUnavailable } from './programs.ts';

/** One commit must hold a row for each node. */
const MAX_RESTORED_NODES = 80;

/** The ID of an EBS snapshot or volume, or the name of a claim. */
export const SourceId = z
  .string()
  .regex(/^[a-z0-9][a-z0-9.-]{0,252}$/, 'Write the ID of a snapshot or a volume, or the name of a claim.');

export const RestoreSource = z
  .object({
    id: SourceId,
    isSnapshot: z.boolean(),
    cluster: z.string().optional(),
    slot: z.string().optional().describe('The node whose data it holds, if its tags or its volume say that.'),
    takenAtMs: z
      .number()
      .optional()
      .describe('The time of the snapshot, also for a volume that comes from one.'),
    volume: z.string().optional().describe('The volume of which the snapshot was taken.'),
    volumeRole: z
      .enum(['replaced', 'prepared', 'other'])
      .optional()
      .describe('Set if that volume is not the node’s disk. Such a snapshot is never chosen by its time.'),
    zone: z.string().optional(),
    sizeGiB: z.number().optional(),
    machine: z.string().optional().describe('The instance or the pod that has the volume now.'),
    problem: z.string().optional().describe('Why no node can get it, and what to do.'),
  })
  .meta({ id: 'RestoreSource', description: 'An EBS snapshot, an EBS volume or a claim.' });
export type RestoreSource = z.infer<typeof RestoreSource>;

export const NewRestore = z
  .strictObject({
    nodes: z
      .array(
        z.strictObject({
          slot: SlotName,
          from: SourceId.nullable().describe(
            'A snapshot, a volume or a claim. With `null`, the node gets an empty disk.',
          ),
          zone: z
            .string()
            .max(64)
            .optional()
            .describe('Moves the node. By default, only a volume in another zone does that.'),
        }),
      )
      .min(1)
      .max(
        MAX_RESTORED_NODES,
        `A restore takes at most ${MAX_RESTORED_NODES} nodes. Stop them all, and restore them in parts.`,
      ),
    force: z
      .boolean()
      .optional()
      .describe(
        'Goes on if the runner cannot confirm the end of an old machine. Two copies of its node may then run.',
      ),
    maxUnavailable: MaxUnavailable.optional().describe(
      'Replaces the value of the spec for this request. A whole group, and a request with `force`, have no limit.',
    ),
    start: z
      .boolean()
      .optional()
      .describe(
        'Starts the programs at once. By default, a node that gets earlier data stays stopped, because it has forgotten what it has signed or acknowledged since.',
      ),
  })
  .meta({ id: 'NewRestore' });
export type NewRestore = z.infer<typeof NewRestore>;

export const RestorePlan = z
  .object({
    nodes: z.array(
      z.object({
        slot: SlotName,
        source: RestoreSource.optional().describe('Missing for an empty disk.'),
        disk: Disk.shape.id
          .optional()
          .describe('Its new disk. Missing in a dry run, unless that disk exists.'),
        replaces: z.array(Disk.shape.id).describe('Its old disks. They stay.'),
        zone: z.string().optional(),
        leavesZone: z.string().optional().describe('Its old zone, if it moves.'),
      }),
    ),
    warnings: z.array(z.string()),
  })
  .meta({ id: 'RestorePlan' });
export type RestorePlan = z.infer<typeof RestorePlan>;

const DiskOwner = z.strictObject({
  clusterUid: ClusterUid,
  cluster: ClusterName,
  slot: SlotName,
  /** The IP address of the node, if it keeps one. */
  host: Address.shape.host.optional(),
});

/** Asks a runner for a disk that no node finds by name yet. It is empty without `snapshot`. */
export const DiskPreparation = DiskOwner.extend({
  snapshot: SourceId.optional(),
  zone: z.string().optional(),
  sizeGiB: z.int().min(1),
});
export type DiskPreparation = z.infer<typeof DiskPreparation>;

/** Tells a runner that the disk `id` takes the place of the disks in `replaces`. */
export const DiskAssignment = DiskOwner.extend({
  id: Disk.shape.id,
  isEmpty: z.boolean(),
  replaces: z.array(Disk.shape.id),
});
export type DiskAssignment = z.infer<typeof DiskAssignment>;

/** For example `2027-01-05T03:00:00Z`, which `--before` accepts. */
export const describeTime = (atMs: number): string => new Date(atMs).toISOString().replace(/\.\d+Z$/, 'Z');
