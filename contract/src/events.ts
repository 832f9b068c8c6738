/** The events in a cluster's journal. */
import type { RingFact } from '@skep/p2p-core/ring';
import * as z from 'zod';
import { ClusterName, Generation, SlotName } from './identity.ts';

/**
 * Event kinds that the control API writes. Nodes define their own kinds, such as ring and download events.
 */
export const eventKinds = [
  'cluster-created',
  'cluster-deleting',
  'cluster-deleted',
  'node-added',
  'node-removed',
  'ring-changed',
  'node-launched',
  'node-launch-failed',
  'node-joined',
  'node-serving',
  'node-killed',
  'node-dead',
  'node-stopped',
  'lease-granted',
  'lease-refused',
  'redeployment-accepted',
  'redeployment-refused',
  'generation-gone',
  'redeployment-complete',
  'redeployment-cancelled',
  'torrent-added',
  'torrent-removed',
  'torrent-blocked',
  'torrent-unblocked',
  'fault-injected',
  'fault-ended',
  'events-lost',
  'tests-started',
  'tests-done',
] as const;

/** Event kinds that only bootstrap nodes report. */
const ringEvents: Readonly<Record<RingFact['type'], true>> = {
  'member-suspected': true,
  'member-refuted': true,
  'member-left': true,
  'member-dead': true,
  'election-started': true,
  'vote-granted': true,
  'vote-record-lost': true,
  'vote-not-saved': true,
  elected: true,
  'leader-changed': true,
  'leader-transfer': true,
  'lease-granted': true,
  'lease-refused': true,
  'lease-lost': true,
  'redeployment-asked': true,
  'redeployment-answered': true,
  'configuration-adopted': true,
  'generation-over': true,
};
export const isRingEvent = (kind: string): boolean => Object.hasOwn(ringEvents, kind);

export const ClusterEvent = z
  .object({
    /** Position in the journal. Also the `id` of the server-sent event. */
    sequence: z.int().min(1),
    cluster: ClusterName,
    /** When the event was recorded, by the control API's wall clock. */
    atMs: z.number(),
    /** When the event happened, by the same clock. Set if a node reported it after a delay. */
    happenedAtMs: z.number().optional(),
    kind: z.string(),
    slot: SlotName.optional(),
    generation: Generation.optional(),
    lamport: z.int().min(0),
    data: z.record(z.string(), z.union([z.string(), z.number(), z.boolean()])),
  })
  .meta({ id: 'ClusterEvent' });
export type ClusterEvent = z.infer<typeof ClusterEvent>;
