/** The part of a rolling update that concerns groups with `members` or a `leader`. ../members/steps.ts performs each change. */
import { numberOf } from '@skep/contract';
import { resume } from '../nodes/departures.ts';
import { isWell, type JudgedNode } from '../nodes/health.ts';
import { describeWork } from '../nodes/membership.ts';
import { type ClusterState, currentMachine } from '../state/decision.ts';
import { currentGroups, policyOf } from '../state/groups.ts';
import type { UpdateFailure, UpdateRow } from '../state/rows.ts';
import { recordOf } from '../state/update-records.ts';
import { firstStep, type Situation, type Step } from './situation.ts';

/** Waits for the work on a group's members. A stalled step that has begun before this update gets another try. */
export function awaitMembers({ state, update, now }: Situation, group: string): Step {
  const { step } = state.memberships.get(group) ?? {};
  if (step?.stalledAtMs !== undefined && step.begunAtMs < update.startedAtMs)
    return { answer: 'again', changes: resume(state, group, now) };
  return describeWork(state, group);
}

/** Resumes a stalled step once the other nodes of its group are up to date, because the rest of the update may wait for it. */
export function resumeStalled(situation: Situation): Step {
  const { state, update, staying } = situation;
  const isOpen = ({ slot }: JudgedNode) =>
    ['pending', 'starting'].includes(recordOf(update, slot.slot).phase);
  const busyGroups = new Set(staying.filter(isOpen).map(({ slot }) => slot.group));
  const step = firstStep(state.memberships.keys(), (group) =>
    busyGroups.has(group) ? undefined : awaitMembers(situation, group),
  );
  return typeof step === 'object' ? step : undefined;
}

/** Says why no member may restart now. A stalled step is no reason, because the new version may have the command that ends it. */
export function openStepIn(state: ClusterState, group: string): string | undefined {
  const { step } = state.memberships.get(group) ?? {};
  return step !== undefined && step.stalledAtMs === undefined ? describeWork(state, group) : undefined;
}

/** A change that an earlier update has begun counts only if it keeps a node that this spec does not want. */
export function memberFailure(state: ClusterState, { startedAtMs }: UpdateRow): UpdateFailure | undefined {
  for (const { group, failure, step } of state.memberships.values()) {
    if (failure === undefined || failure.atMs < startedAtMs) continue;
    const slot = state.slots.get(failure.member);
    const isThere = slot !== undefined && !slot.leaving;
    const isWanted = numberOf(failure.member) <= (currentGroups(state.about).get(group)?.count ?? 0);
    if (failure.begunAtMs < startedAtMs && (step !== undefined || isWanted || !isThere)) continue;
    const generation = slot
      ? currentMachine(state, slot).generation
      : (state.removedSlots.get(failure.member)?.generation ?? 1);
    return { cause: 'program', message: failure.message, machine: `${failure.member}@${generation}` };
  }
  return undefined;
}

/** The candidates that do not lead, by answers from after the update's last change. Returns the reason to wait for those answers. */
export function followersAmong(
  { state, update }: Situation,
  candidates: readonly JudgedNode[],
): readonly JudgedNode[] | string {
  if (candidates.length < 2 || policyOf(state, candidates[0]!.slot).leader === undefined) return candidates;
  const unasked = candidates.find(
    (node) => isWell(node) && node.report?.program?.state === 'ready' && node.askedAtMs <= update.changedAtMs,
  );
  if (unasked !== undefined) return `Skep asks which node of ${unasked.slot.group} leads.`;
  return candidates.filter((node) => !leads(node));
}

export const leads = ({ report }: JudgedNode): boolean => report?.program?.leader?.isLeader === true;
