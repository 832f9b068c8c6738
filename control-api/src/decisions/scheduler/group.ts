/**
 * The scheduler of one group. It compares the intents of the group's slots with what runs, and returns the next action or the
 * reason to wait. The first rule that can act wins. turns.ts says when the rules of a group must wait for other groups.
 */

import { hasOpenStep } from '../nodes/membership.ts';
import { addFirst, growNext } from './additions.ts';
import { changeMembers, resumeEarlierStep } from './members.ts';
import { repairNext, updateNext } from './next-node.ts';
import { removeNext, removeUseless, undoRemovals } from './removals.ts';
import { obstaclesIn } from './safety.ts';
import type { GroupSituation, InUpdate, Step } from './situation.ts';
import { firstStep, unlistedIn } from './situation.ts';
import { releaseHeld } from './take-down.ts';
import { openUpdateOf } from './update-row.ts';

export function scheduleGroup(group: GroupSituation): Step {
  const row = group.state.memberships.get(group.name);
  const ofMembers = row && changeMembers({ ...group, row });
  const update = openUpdateOf(group.state);
  if (typeof ofMembers === 'object' || update === undefined) return ofMembers;
  const inUpdate = { ...group, update };
  // These go on after a cancellation, or the group would stay down, start with mixed versions, or lack a node that it needs.
  const begun = undoRemovals(inUpdate) ?? releaseHeld(inUpdate);
  if (begun !== undefined) return begun;
  if (update.state !== 'running') return hasOpenStep(group.state, group.name) ? ofMembers : undefined;
  if (unlistedIn(group).length > 0) return repairNext(inUpdate) ?? ofMembers;
  return firstStep(rules, (rule) => rule(inUpdate, ofMembers)) ?? ofMembers;
}

/** `memberWork` is set while the group's members must change, or while Skep cannot tell who they are. */
type Rule = (group: InUpdate, memberWork: string | undefined) => Step;

const rules: readonly Rule[] = [
  removeUseless,
  addFirst,
  repairNext,
  updateNext,
  resumeStalled,
  growNext,
  // Last, because a rollback could not bring the data of these nodes back.
  removeNext,
];

/**
 * The new version may have the command that ends a stalled step, so that step waits until the group is up to date. It cannot wait
 * for a node that may not go down, because the step's own member may be the reason for that.
 */
function resumeStalled(group: InUpdate): Step {
  if (group.state.memberships.get(group.name)?.step?.stalledAtMs === undefined) return undefined;
  const isBusy = group.staying.some(
    (node) =>
      node.record.phase === 'starting' || (node.record.phase === 'pending' && !obstaclesIn(group)(node)),
  );
  return isBusy ? undefined : resumeEarlierStep(group);
}
