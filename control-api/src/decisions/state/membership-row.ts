/** The stored membership of a group. A group without `members` has this row only until it has been founded. */

import { MaxUnavailable, MemberPhase } from '@skep/contract';
import * as z from 'zod';

const names = z.array(z.string()).readonly();

export const Departure = z.object({
  /** With `renew`, the slot stays. It gets a new machine with an empty disk, and joins again. */
  kind: z.enum(['remove', 'renew']),
  /** The disks whose deletion the user has approved. Without this, `renew` sets the disk aside. */
  oldDisks: names.optional(),
  /** The member has no data, so its program must not start. */
  isEmpty: z.literal(true).optional(),
  /** Skep has started this member only for its quorum. It leaves when all others are ready. */
  isSurplus: z.literal(true).optional(),
  /** Replaces the group's limit for this request. */
  maxUnavailable: MaxUnavailable.optional(),
});
export type Departure = Readonly<z.infer<typeof Departure>>;

/** The change of one member. scheduler/member-steps.ts has the diagram of its phases. */
const MemberStep = z.object({
  member: z.string(),
  phase: MemberPhase,
  /** When the change began, or when a request resumed it. */
  begunAtMs: z.number(),
  /** The same for its phase. */
  sinceMs: z.number(),
  /** The other members that were ready when it began. */
  wereReady: names,
  /** The number of tries of the phase's command so far. */
  tries: z.number(),
  /** The try that runs now. */
  run: z.object({ id: z.string(), machine: z.string(), untilMs: z.number() }).optional(),
  /** The latest try that has failed. */
  last: z.object({ problem: z.string(), atMs: z.number() }).optional(),
  /** Set if the step takes out a node that could not join. It says why. */
  undoes: z.string().optional(),
  /** Set if `leave` has failed, and may still have had its effect. No other step begins, and a request resumes this one. */
  stalledAtMs: z.number().optional(),
});
export type MemberStep = Readonly<z.infer<typeof MemberStep>>;

export const MembershipRow = z.object({
  group: z.string(),
  /** See `MembershipRecord`. It is the time of the latest change of `founders`, `members` or the step's phase. */
  version: z.number(),
  /** Set until the group has first been ready: the `batch` of its first members. */
  founders: z.number().optional(),
  /** Set for a group with `members`. */
  members: names.optional(),
  /** Set while Skep reads the group's disks, and no program starts. With `mayFound`, empty disks mean a new group. */
  recovery: z.object({ mayFound: z.boolean() }).optional(),
  step: MemberStep.optional(),
  /** Set if the latest step has failed. */
  failure: z
    .object({ member: z.string(), message: z.string(), begunAtMs: z.number(), atMs: z.number() })
    .optional(),
});
export type MembershipRow = Readonly<z.infer<typeof MembershipRow>>;
