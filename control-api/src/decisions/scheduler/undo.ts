/**
 * Notices that a removal has made the rest of its group unready. The removed nodes then return with their disks, and the update
 * fails. A member that has passed `leave` cannot return like that, so its update only fails.
 */
import { runsProgram } from '@skep/contract';
import { shortList } from '@skep/contract/words';
import { describeNode, isWell } from '../nodes/health.ts';
import { commandsOf } from '../nodes/membership.ts';
import { type Decided, put } from '../state/decision.ts';
import { policyOf } from '../state/groups.ts';
import { inPhase, withRecords } from '../state/update-records.ts';
import { openStepIn } from './members.ts';
import { isLate, type Timing } from './progress.ts';
import { addNext, removalBatch, survivorsOf } from './resize.ts';
import type { Next, Situation } from './situation.ts';
import { save, stopped } from './update-row.ts';

/** Undefined unless a removal has done harm. */
export function undoRemovals(situation: Situation, timing: Timing): Decided<Next> | undefined {
  const { state, update, records, now } = situation;
  const group = update.shrinkingGroup;
  if (group === undefined) return undefined;
  if (update.undoing !== undefined) return bringBack(situation, group, timing);
  const removed = inPhase(records, 'removed').filter(
    ({ slot, inRemovalBatch }) => inRemovalBatch && runsProgram(slot) && !state.slots.has(slot),
  );
  const survivors = survivorsOf(situation, group);
  const harmed = survivors.find(({ health, silentMs }) => health === 'unhealthy' && silentMs === undefined);
  // A fault or a dead machine would explain that too, and the update waits for its end.
  const isExplained =
    !isLate(-Infinity, { ...timing, deadlineMs: timing.minReadyMs }) ||
    survivors.some(({ health, report }) => health === 'down' || report?.program?.state === 'stopped');
  if (removed.length === 0 || harmed === undefined || isExplained || openStepIn(state, group))
    return undefined;
  const names = shortList(removed.map(({ slot }) => slot));
  const problem = `Without ${names}, ${describeNode(harmed)}`;
  if (commandsOf(state, group)) {
    const message = `${problem} \`leave\` has exited with 0, but may not have removed it. To bring it back with its disk, run \`skep nodes add ${names} --force\`.`;
    return save(state, stopped(update, { cause: 'program', message, machine: harmed.name }, now));
  }
  const undoing = `${problem} So Skep has brought ${names} back. If ${group} has a quorum, give it \`members\`: see docs/how-to/change-members.md.`;
  const returning = withRecords(
    update,
    removed.map(({ slot }) => ({ slot, phase: 'to-add', group, inRemovalBatch: true })),
  );
  const batch = state.about.lastBatch + 1;
  return {
    answer: 'again',
    changes: [put.update({ ...returning, state: 'running', undoing, batch, changedAtMs: now })],
  };
}

function bringBack(situation: Situation, group: string, timing: Timing): Decided<Next> {
  const { state, update, nodes, now } = situation;
  const step = addNext(situation, group);
  if (typeof step === 'object') return step;
  const members = nodes.filter(({ slot }) => slot.group === group && !slot.desired?.isStopped);
  const returned = removalBatch(situation);
  const deadlineMs = timing.deadlineMs + (members[0] ? policyOf(state, members[0].slot).readyWithinMs : 0);
  if (
    (step !== undefined || !members.every(isWell)) &&
    !isLate(update.changedAtMs, { ...timing, deadlineMs })
  )
    return save(state, {
      ...update,
      message: `The group needs ${shortList(returned)}, so Skep brings it back.`,
    });
  const surplus = withRecords(
    update,
    returned.map((slot) => ({ slot, phase: 'to-remove' })),
  );
  const machine = members.find(({ slot }) => !returned.includes(slot.slot))?.name;
  return save(
    state,
    stopped(
      { ...surplus, shrinkingGroup: undefined },
      { cause: 'program', message: update.undoing!, machine },
      now,
    ),
  );
}
