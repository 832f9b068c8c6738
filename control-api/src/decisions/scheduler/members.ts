/** The scheduler's rules for the members of a group. They choose the next change, and member-steps.ts performs it. */

import { shortList } from '@skep/contract/words';
import { availabilityOf, obstacleTo } from '../nodes/availability.ts';
import { resume } from '../nodes/departures.ts';
import { followFounding } from '../nodes/founding.ts';
import type { JudgedNode } from '../nodes/health.ts';
import { isUp, isWell } from '../nodes/health.ts';
import { awaitsRecords, isConfirmed } from '../nodes/later-records.ts';
import {
  absentMembers,
  commandsOf,
  describeReading,
  describeWork,
  hasRunningMembers,
} from '../nodes/membership.ts';
import type { Change, ClusterState } from '../state/decision.ts';
import { remove } from '../state/decision.ts';
import type { MembershipRow } from '../state/membership-row.ts';
import { recover, returnAbsent } from './member-recovery.ts';
import { advanceStep, dismiss, isMember, openStep } from './member-steps.ts';
import { obstacleToLeave } from './safety.ts';
import type { InUpdate, Step, WithMembers } from './situation.ts';
import { firstStep, unlistedIn } from './situation.ts';

/** Ends a founding, or deletes a row that says nothing any more. */
export function tidyMembers(state: ClusterState, row: MembershipRow, now: number): Change[] {
  const isUseless = !row.members && !row.recovery && row.founders === undefined;
  return isUseless ? [remove('memberships', row.group)] : followFounding(state, row.group, now);
}

/** The next change, or else the reason why the members are not as they should be. */
export function changeMembers(group: WithMembers): Step {
  const { state, row, name, nodes, now } = group;
  const isRunning = hasRunningMembers(state, name) && commandsOf(state, name) !== undefined;
  if (isRunning && awaitsRecords(state, nodes)) return describeReading(name);
  const changes = tidyMembers(state, row, now);
  if (changes.length > 0) return { answer: 'again', changes };
  if (!isRunning) return (row.recovery && recover(group)) ?? describeWork(state, name);
  const step =
    returnAbsent(group) ?? takeBack(group) ?? (row.step ? advanceStep(group, row.step) : beginStep(group));
  return step ?? describeWork(state, name);
}

/** Gives a step that has stalled before this update another try. */
export function resumeEarlierStep({ state, update, name, now }: InUpdate): Step {
  const { step } = state.memberships.get(name) ?? {};
  const isDue = step?.stalledAtMs !== undefined && step.begunAtMs < update.startedAtMs;
  return isDue ? { answer: 'again', changes: resume(state, name, now) } : undefined;
}

/** Ends the machines that the store has lost, one at a time. Their slots then get new ones, with the same disks. */
function takeBack(group: WithMembers): Step {
  const { state, name, nodes, input } = group;
  const unlisted = unlistedIn(group);
  if (unlisted.length === 0) return undefined;
  if ((state.about.appliedAtMs ?? 0) < input.reports.sinceMs)
    return `The store does not list the machines of ${shortList(unlisted)}. Apply the spec to take them back.`;
  // Only a disk can say whether a node without a slot is a member.
  const slot = unlisted.find((each) => state.slots.has(each) || isConfirmed(state, nodes));
  if (slot === undefined) return describeReading(name);
  const obstacle = obstacleTo(availabilityOf(state, nodes, { unlisted }), [slot]);
  return obstacle?.describe() ?? { answer: { takeBack: slot } };
}

/** Departures come first, because a quorum may refuse a new member while it lists one that is down. */
function beginStep(group: WithMembers): Step {
  const { state, row, nodes } = group;
  const members = nodes.filter((node) => isMember(group, node));
  const isRestarting = members.some(({ record, intent }) => record.phase === 'starting' && !intent.leave);
  if (absentMembers(state, row).length > 0 || isRestarting) return undefined;
  const areAllReady = members.every((node) => isWell(node) || node.intent.leave?.isEmpty);
  const departing = nodes
    .filter(({ intent }) => intent.leave && (areAllReady || !intent.leave.isSurplus))
    .toReversed()
    .sort((one, other) => Number(isWell(one)) - Number(isWell(other)));
  if (departing.length > 0) return firstStep(departing, (node) => beginLeave(group, node));
  if (row.founders !== undefined || nodes.some(({ intent }) => intent.leave)) return undefined;
  const candidate = nodes.find(
    (node) => !isMember(group, node) && isUp(node.machine) && node.report?.program?.membership,
  );
  if (candidate === undefined) return undefined;
  // A node never joins with the data of an earlier membership.
  return candidate.report!.program!.membership!.record
    ? dismiss(group, candidate)
    : openStep(group, candidate, 'join');
}

function beginLeave(group: WithMembers, node: JudgedNode): Step {
  const { state, row, nodes } = group;
  if (!isMember(group, node)) return dismiss(group, node);
  // A step ends the founding. If the group had no quorum by then, it could never get one.
  const isFounded =
    row.founders === undefined ||
    nodes.some((other) => other !== node && isMember(group, other) && isWell(other));
  if (!isFounded) return undefined;
  return obstacleToLeave(state, nodes, node)?.describe() ?? openStep(group, node, 'leave');
}
