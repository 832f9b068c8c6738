/** The replacement of a slot's dead machine. */
import * as z from 'zod';
import { Generation, MachineName, SlotName } from './identity.ts';

/** When each step of a redeployment happened, by the control API's clock. Launch steps are those of the latest attempt. */
export const RedeploymentTimes = z
  .object({
    /** The first request arrived, even if it was rejected. */
    askedMs: z.number(),
    /** The request was accepted. From then on, the control API rejects the old machine and stops it. */
    acceptedMs: z.number(),
    /** The launcher confirmed that the old machine was gone, which means that it no longer runs. */
    goneMs: z.number().optional(),
    /** The launch could begin: the old machine was gone and the back-off had expired. */
    launchingMs: z.number().optional(),
    /** The launcher created the new machine. */
    launchedMs: z.number().optional(),
    /** The new agent started. Computed from the running time in its join request. */
    bootedMs: z.number().optional(),
    joinedMs: z.number().optional(),
    servingMs: z.number().optional(),
    /** The new machine was serving and the old one was gone. */
    completeMs: z.number().optional(),
    cancelledMs: z.number().optional(),
  })
  .meta({ id: 'RedeploymentTimes' });
export type RedeploymentTimes = z.infer<typeof RedeploymentTimes>;

/** `serving`: the new machine is serving, but the old one is not yet confirmed gone. */
export const RedeploymentState = z
  .enum(['stopping', 'launching', 'booting', 'joining', 'serving', 'complete', 'cancelled'])
  .meta({ id: 'RedeploymentState' });
export type RedeploymentState = z.infer<typeof RedeploymentState>;

/** Name of the new machine: its slot and generation. */
export const RedeploymentId = MachineName;

/** One replacement of a slot's dead machine. */
export const RedeploymentView = z
  .object({
    id: RedeploymentId,
    slot: SlotName,
    fromGeneration: Generation,
    toGeneration: Generation,
    /** Term of the lease when the replacement was requested; 0 before the first lease. */
    term: z.int().min(0),
    /** A slot@generation, `watchdog`, `operator`, or `fault ` and its id. */
    askedBy: z.string(),
    /** `evidence` and `silence` say how a death was detected. `fault` and `operator` are deliberate. */
    cause: z.enum(['evidence', 'silence', 'fault', 'operator']),
    reason: z.string(),
    state: RedeploymentState,
    attempts: z.int(),
    times: RedeploymentTimes,
  })
  .meta({ id: 'Redeployment' });
export type RedeploymentView = z.infer<typeof RedeploymentView>;

/** A rolling update, which adds, restarts, replaces and removes nodes. */
export const UpdateView = z
  .object({
    id: z.int().describe('Counts the updates of the cluster.'),
    state: z
      .enum(['running', 'stopping', 'complete', 'failed', 'cancelled'])
      .describe('An update that is `stopping` starts no more replacements. It will fail, or be cancelled.'),
    startedAtMs: z.number(),
    endedAtMs: z.number().optional(),
    pending: z.array(MachineName).describe('The old machines that the update has not replaced yet.'),
    starting: z.array(MachineName).describe('The new machines that are not healthy yet.'),
    done: z.array(MachineName).describe('The new machines that have become healthy.'),
    toAdd: z.array(SlotName).describe('The nodes that the update has not added yet.'),
    toRemove: z.array(SlotName).describe('The nodes that the update has not removed yet.'),
    removed: z.array(SlotName).describe('The nodes that the update has told to leave.'),
    killed: z
      .array(MachineName)
      .describe('The machines whose programs did not end within `stopGracePeriod`.'),
    warnings: z
      .array(z.string())
      .describe('Problems that have not stopped the update, such as a disk that did not grow.'),
    message: z.string().optional().describe('Why the update waits, or why it has failed.'),
    log: z.string().optional().describe('The end of the log of the machine that did not become healthy.'),
  })
  .meta({ id: 'Update' });
export type UpdateView = z.infer<typeof UpdateView>;
