/** Chooses the node that an update restarts or replaces next. */

import { MAX_STARTING } from '@skep/contract';
import { shortList } from '@skep/contract/words';
import type { JudgedNode } from '../nodes/health.ts';
import { hasNothingToLose, isFailing, isOverdue, isWell, keepsData, leads, mayRun } from '../nodes/health.ts';
import { hasOpenStep } from '../nodes/membership.ts';
import { formatActor } from '../state/actor.ts';
import { policyOf } from '../state/groups.ts';
import { inPhase, isAddedBy } from '../state/update-records.ts';
import { removeFailedMember } from './removals.ts';
import { batchLimitOf, obstaclesIn } from './safety.ts';
import type { InUpdate, Step } from './situation.ts';
import { MACHINES_START } from './situation.ts';
import { hold, takeDown } from './take-down.ts';
import { downloadsOf, goesTogether, hasOpenCheck, hasTurnToUpdate, pendingIn, troubleOf } from './turns.ts';

/** Updates an unhealthy node before the turn of its group. Only programs that do not run go together. */
export function repairNext(group: InUpdate): Step {
  const { state, name, records, staying } = group;
  const pending = pendingIn(group);
  const failing = pending.filter(isFailing);
  if (failing.length === 0 || inPhase(records, 'starting').length >= MAX_STARTING) return undefined;
  if (goesTogether(group)) return failing.length === pending.length ? hold(group, pending) : undefined;
  // Wait for the open checks. Afterwards, nobody could tell whether a node has failed before the new version or because of it.
  if (pending.some(hasOpenCheck)) return undefined;
  const hasRoom = roomIn(group) > 0;
  const followsOverdue = roomIn(group, (node) => !isOverdue(state, node)) > 0;
  // If many nodes fail after the first has got the new version, that may be the cause, and must not reach them.
  const isTrusted = staying.length === pending.length || staying.filter(isWell).length * 2 > staying.length;
  const isDue = (node: JudgedNode) => {
    if (node.slot.role !== 'program') return hasRoom || hasNothingToLose(node);
    if (mayRun(node) && hasOpenStep(state, name)) return false;
    if (!mayRun(node) && hasNothingToLose(node)) return true;
    if (!node.record.notReady && node.machine.hasServed) return hasRoom && isTrusted;
    return keepsData(state, node) ? followsOverdue || !mayRun(node) : hasRoom;
  };
  const obstacleOf = obstaclesIn(group);
  const inOrder = failing.toSorted((one, other) => Number(leads(one)) - Number(leads(other)));
  const next = inOrder.find((node) => isDue(node) && obstacleOf(node) === undefined);
  return next && takeDown(group, next);
}

export function updateNext(group: InUpdate, memberWork: string | undefined): Step {
  const { state, update, all, name } = group;
  const pending = pendingIn(group);
  if (pending.length === 0 || !hasTurnToUpdate(group)) return undefined;
  const downloading = downloadsOf(group).flatMap(({ slot, result }) => (result ? [] : slot));
  if (downloading.length > 0) return `These nodes download the new version first: ${shortList(downloading)}.`;
  const mustWait = all.some(
    ({ slot, record }) =>
      record.phase === 'starting' && (slot.group === name ? isAddedBy(update, slot) : !record.wasDown),
  );
  if (goesTogether(group)) return mustWait ? MACHINES_START : hold(group, pending);
  if (mustWait || roomIn(group) < 1) return MACHINES_START;
  const candidates = (hasOpenStep(state, name) ? memberWork : troubleOf(group)) ?? inTurn(group, pending);
  if (typeof candidates === 'string') return candidates;
  const obstacleOf = obstaclesIn(group);
  const next = candidates.find((node) => obstacleOf(node) === undefined);
  if (next !== undefined) return takeDown(group, next);
  return removeFailedMember(group, memberWork) ?? obstacleOf(candidates[0]!)!.describe();
}

/** The pending nodes without the leaders, while there are others. It needs answers from after the update's last change. */
function inTurn({ state, update, name, nodes }: InUpdate, pending: readonly JudgedNode[]) {
  const isUnasked = (node: JudgedNode) =>
    isWell(node) && node.report?.program?.state === 'ready' && node.askedAtMs <= update.changedAtMs;
  if (pending.length > 1 && policyOf(state, pending[0]!.slot).leader && pending.some(isUnasked))
    return `Skep asks which node of ${name} leads.`;
  // The leader goes alone, so that its successor has all others.
  if (pending.every(leads) && nodes.some(({ record }) => record.phase === 'starting')) return MACHINES_START;
  const followers = pending.filter((node) => !leads(node) && node.name !== formatActor(state.lease.holder));
  return followers.length > 0 ? followers : pending;
}

/** How many more nodes of the group may get a version that is not proven on them. The first one goes alone. */
function roomIn(group: InUpdate, counts: (node: JudgedNode) => boolean = () => true): number {
  // A node that the update has added was never available, and it may need the old nodes to become ready.
  const old = group.nodes.filter(({ slot }) => !isAddedBy(group.update, slot));
  const isProven = old.some(({ record }) => record.phase === 'done');
  const starting = old.filter((node) => node.record.phase === 'starting' && counts(node));
  return (isProven ? batchLimitOf(group) : 1) - starting.length;
}
