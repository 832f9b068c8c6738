/** The members of a group that forms a quorum. See docs/how-to/change-members.md. */
import * as z from 'zod';
import { SlotName } from './identity.ts';

/** The default of `members.within`. */
export const MEMBERS_WITHIN_MS = 60_000;
/** Each command and each disk gets the whole list. */
export const MAX_MEMBERS = 100;

export const MemberCommand = z.enum(['join', 'leave', 'forget']);
export type MemberCommand = z.infer<typeof MemberCommand>;

/** A node enters with the phases `join` and `start`. It goes with the other four. */
export const MemberPhase = z.enum(['join', 'start', 'leave', 'stop', 'forget', 'settle']);
export type MemberPhase = z.infer<typeof MemberPhase>;

/** What the disk of each node records about its group, so that it outlasts the cluster and its store. */
export const MembershipRecord = z
  .object({
    version: z.number().describe('A later record has a higher version.'),
    isFounding: z
      .literal(true)
      .optional()
      .describe('Set for a first member, until the group has been ready.'),
    members: z.array(SlotName).max(MAX_MEMBERS).optional().describe('Missing for a group without `members`.'),
    step: z.object({ member: SlotName, phase: MemberPhase }).optional().describe('The change that is open.'),
  })
  .meta({ id: 'MembershipRecord' });
export type MembershipRecord = z.infer<typeof MembershipRecord>;

export const MembershipStatus = z.object({
  record: MembershipRecord.optional().describe('Missing while the disk is empty.'),
  result: z
    .object({ id: z.string().max(60), problem: z.string().max(700).optional() })
    .optional()
    .describe('The result of the latest command of `members` that this node has run.'),
});
export type MembershipStatus = z.infer<typeof MembershipStatus>;

export const MembersView = z
  .object({
    names: z
      .array(SlotName)
      .describe('The members. Skep holds the programs of all other nodes of the group back.'),
    change: z.string().optional().describe('Says what Skep is doing. Missing if it has nothing to do.'),
    isStalled: z
      .literal(true)
      .optional()
      .describe('Set if the open change has failed, and waits for an operator.'),
    failure: z
      .object({ member: SlotName, message: z.string(), atMs: z.number() })
      .optional()
      .describe('Set if the latest change has failed.'),
  })
  .meta({ id: 'Members' });
export type MembersView = z.infer<typeof MembersView>;
