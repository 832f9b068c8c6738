/**
 * Changes the members of a group, one at a time. Each phase is stored before anything acts on it, so a control API that restarts
 * simply goes on. Updates and operators only add a slot or give it a departure, and members.ts chooses the next change.
 *
 *     a slot that is no member ──▶ join ──▶ start ──▶ a ready member
 *                                   │ fails   │ fails
 *                                   ▼         ▼
 *     a slot with a departure ───▶    leave ──▶ stop ──▶ forget ──▶ settle
 *                                       │ fails
 *                                       ▼
 *                      still a member if it is ready, and otherwise stalled
 */

import { approveDataLoss, formatTime } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { shortList } from '@skep/contract/words';
import { decideRemoveNode } from '../healing/ring-change.ts';
import { withDeparture } from '../nodes/departures.ts';
import { withCurrentSpec } from '../nodes/differences.ts';
import { diskDeletion, withNewDisk } from '../nodes/disks.ts';
import { describeNode, isWell, isWellSince, type JudgedNode } from '../nodes/health.ts';
import { revised, sortedNames, without } from '../nodes/membership.ts';
import { isLate } from '../nodes/timing.ts';
import { type Decided, type DecidedEvent, hasPendingStop, put } from '../state/decision.ts';
import { policyOf } from '../state/groups.ts';
import type { MemberStep, MembershipRow } from '../state/membership-row.ts';
import { tryCommand } from './member-tries.ts';
import { MAX_FAILURES } from './progress.ts';
import type { Step, WithMembers } from './situation.ts';
import { replaceNode } from './situation.ts';

export const isMember = ({ row }: WithMembers, { slot }: JudgedNode) => row.members!.includes(slot.slot);
const nodeOf = ({ nodes }: WithMembers, { member }: MemberStep) =>
  nodes.find(({ slot }) => slot.slot === member);
const eventOf = ({ state }: WithMembers, slot: string) => ({
  slot,
  generation: (state.slots.get(slot) ?? state.removedSlots.get(slot))?.generation ?? 1,
});

/** Commits a new version of the row, together with other work. */
function commit(
  { row, now }: WithMembers,
  changed: Partial<MembershipRow>,
  { changes = [], events = [] }: Partial<Decided<unknown>> = {},
): Step {
  return { answer: 'again', changes: [...changes, put.membership(revised(row, changed, now))], events };
}

function inPhase(
  { member, begunAtMs, wereReady, undoes }: MemberStep,
  phase: MemberStep['phase'],
  now: number,
): MemberStep {
  return defined({ member, begunAtMs, wereReady, undoes, phase, sinceMs: now, tries: 0 });
}

export function openStep(situation: WithMembers, { slot }: JudgedNode, phase: 'join' | 'leave'): Step {
  const { nodes, now } = situation;
  const ready = nodes
    .filter((node) => isMember(situation, node) && isWell(node))
    .map((node) => node.slot.slot);
  const wereReady = without(ready, slot.slot);
  const step = { member: slot.slot, phase, begunAtMs: now, sinceMs: now, wereReady, tries: 0 };
  return commit(situation, { step, founders: undefined, failure: undefined });
}

/** Ends the machine of a node that is no member. */
export function dismiss(situation: WithMembers, node: JudgedNode): Step {
  return { ...endMachine(situation, node), answer: 'again' };
}

function endMachine(situation: WithMembers, node: JudgedNode): Decided<unknown> {
  const { state, input, now } = situation;
  const { leave } = node.intent;
  const slot = withDeparture(node.slot, undefined);
  if (leave?.kind === 'remove') {
    const removal = decideRemoveNode(state, slot.slot, () => undefined, input.drainMs, now);
    return 'refusal' in removal ? { answer: undefined } : removal;
  }
  const { desired: _, ...running } = withCurrentSpec(state, slot);
  const replaced = replaceNode(situation, node, running, 'it joins again with an empty disk');
  // The request for the departure has approved these.
  const oldDisks =
    leave?.oldDisks &&
    approveDataLoss(
      leave.oldDisks.map((id) => ({ id, slot: slot.slot })),
      { isRequested: true },
    );
  const ofDisk = oldDisks
    ? [...oldDisks.map((disk) => diskDeletion(slot, disk, now)), put.disk({ slot: slot.slot })]
    : withNewDisk(slot.slot, slot.generation + 1, now);
  return { ...replaced, changes: [...replaced.changes, ...ofDisk] };
}

export function advanceStep(situation: WithMembers, step: MemberStep): Step {
  if (step.stalledAtMs !== undefined) return endStall(situation, step);
  if (step.phase === 'start') return awaitStart(situation, step);
  if (step.phase === 'stop') return awaitStop(situation, step);
  if (step.phase === 'settle') return awaitOthers(situation, step);
  const node = nodeOf(situation, step);
  // After a cancellation, a member that passes its check has not left. Any other must finish, and then joins again.
  const isCancelled = step.phase === 'leave' && !step.run && node && !node.intent.leave;
  if (isCancelled && isMember(situation, node) && isWell(node))
    return isWellSince(node, step.last?.atMs ?? step.sinceMs)
      ? commit(situation, { step: undefined })
      : undefined;
  if (step.phase === 'leave' && step.tries === 0 && isUnaware(situation, step)) return undefined;
  const progress = tryCommand(situation, step);
  if (progress === undefined) return undefined;
  if (progress !== 'succeeded' && 'next' in progress)
    return { answer: 'again', changes: [put.membership({ ...situation.row, step: progress.next })] };
  const problem = progress === 'succeeded' ? undefined : progress.problem;
  const after = { join: afterJoin, leave: afterLeave, forget: afterForget }[step.phase];
  return after(situation, step, problem);
}

/** Whether the member's agent has not heard yet that its program may exit. */
function isUnaware(situation: WithMembers, step: MemberStep): boolean {
  const { report, silentMs } = nodeOf(situation, step) ?? {};
  const { starts = 0, membership } = report?.program ?? {};
  const isLong = isLate(step.sinceMs, { ...situation.timing, deadlineMs: situation.timing.minReadyMs });
  return silentMs === undefined && starts > 0 && !isLong && membership?.record?.step?.phase !== 'leave';
}

function afterJoin(situation: WithMembers, step: MemberStep, problem: string | undefined): Step {
  const { row, now } = situation;
  const node = nodeOf(situation, step);
  if (problem !== undefined || node === undefined || node.intent.leave) return undo(situation, step, problem);
  return commit(situation, {
    members: sortedNames([...row.members!, step.member]),
    step: inPhase(step, 'start', now),
  });
}

/** Takes a new node out again. Without a `reason`, someone has asked for that. Even a `join` that has failed may have had its effect. */
function undo(situation: WithMembers, step: MemberStep, reason: string | undefined): Step {
  const node = nodeOf(situation, step);
  const changes = node ? [put.slot(withDeparture(node.slot, node.intent.leave ?? { kind: 'remove' }))] : [];
  return commit(
    situation,
    { step: inPhase({ ...step, undoes: reason }, 'leave', situation.now) },
    { changes },
  );
}

function awaitStart(situation: WithMembers, step: MemberStep): Step {
  const { state, row, timing } = situation;
  const node = nodeOf(situation, step);
  if (node === undefined || node.intent.leave) return undo(situation, step, undefined);
  if (isWell(node)) {
    const event = {
      kind: 'member-joined',
      ...eventOf(situation, step.member),
      data: { members: row.members!.join(' ') },
    } as const;
    return commit(situation, { step: undefined }, { events: [event] });
  }
  const { readyWithinMs, restartsOnFailure } = policyOf(state, node.slot);
  const { failures, state: ofProgram, starts = 0, waitedMs = 0 } = node.report?.program ?? {};
  // Until the program runs, its machine may still be healing or downloading.
  const deadlineMs = readyWithinMs + (starts > 0 && waitedMs > readyWithinMs ? 0 : timing.deadlineMs);
  const keepsFailing =
    (failures?.count ?? 0) >= MAX_FAILURES || (ofProgram === 'failed' && !restartsOnFailure);
  if (!keepsFailing && !isLate(step.sinceMs, { ...timing, deadlineMs })) return undefined;
  return undo(situation, step, `${step.member} did not become ready after \`join\`: ${describeNode(node)}`);
}

function afterLeave(situation: WithMembers, step: MemberStep, problem: string | undefined): Step {
  const { row, now } = situation;
  const node = nodeOf(situation, step);
  if (problem === undefined)
    return commit(
      situation,
      { members: without(row.members, step.member), step: inPhase(step, 'stop', now) },
      node && endMachine(situation, node),
    );
  if (node !== undefined && isMember(situation, node) && isWell(node)) {
    // Even the last try may have removed the member, so only a later check shows that it has not.
    if (!isWellSince(node, step.last?.atMs ?? step.sinceMs)) return undefined;
    return fail(situation, step, `${problem} ${step.member} keeps running, and is still a member.`, {
      changes: [keep(node)],
    });
  }
  const advice = `Skep cannot tell whether ${step.member} is still a member, and changes no other. Correct the cause, and repeat your command. For a group without a quorum, add --force.`;
  return fail(situation, step, `${problem} ${advice}`, {}, { ...step, stalledAtMs: now });
}

const keep = ({ slot }: JudgedNode) => put.slot(withDeparture(slot, undefined));

/** A member that is ready again has not left. */
function endStall(situation: WithMembers, step: MemberStep): Step {
  const node = nodeOf(situation, step);
  if (node === undefined || !isMember(situation, node) || !isWellSince(node, step.stalledAtMs!))
    return undefined;
  return commit(situation, { step: undefined }, { changes: [keep(node)] });
}

function awaitStop(situation: WithMembers, step: MemberStep): Step {
  if (hasPendingStop(situation.state, step.member)) return undefined;
  return commit(situation, { step: inPhase(step, 'forget', situation.now) });
}

function afterForget(situation: WithMembers, step: MemberStep, problem: string | undefined): Step {
  if (problem === undefined) return commit(situation, { step: inPhase(step, 'settle', situation.now) });
  return fail(
    situation,
    step,
    `${problem} ${step.member} has left. Correct the cause, and run that command with \`skep exec\`.`,
  );
}

function awaitOthers(situation: WithMembers, step: MemberStep): Step {
  const { state, row, nodes, timing } = situation;
  const { member, wereReady, sinceMs, undoes } = step;
  const troubled = nodes.filter(
    (node) =>
      wereReady.includes(node.slot.slot) &&
      node.intent.stoppedBy !== 'operator' &&
      !isWellSince(node, sinceMs),
  );
  if (troubled.length === 0 && undoes !== undefined)
    return fail(situation, step, `Skep has taken ${member} out again.`);
  const event = {
    kind: 'member-left',
    ...eventOf(situation, member),
    data: { members: row.members!.join(' ') },
  } as const;
  if (troubled.length === 0) return commit(situation, { step: undefined }, { events: [event] });
  const { readyWithinMs } = policyOf(state, troubled[0]!.slot);
  const healingMs = nodes.some(({ machine }) => machine.state !== 'serving' && machine.hasServed)
    ? timing.deadlineMs
    : 0;
  if (!isLate(sinceMs, { ...timing, deadlineMs: readyWithinMs + healingMs })) return undefined;
  const message =
    `Since ${member} has stopped, ${shortList(troubled.map(({ slot }) => slot.slot))} had no successful check for ${formatTime(readyWithinMs)}: ${describeNode(troubled[0]!)} ` +
    `\`leave\` has exited with 0, but may not have removed ${member}. To bring it back with its disk, run \`skep nodes add ${member} --force\`.`;
  return fail(situation, step, message);
}

/** Ends a step as failed. With `stalled`, it stays open. */
function fail(
  situation: WithMembers,
  { member, begunAtMs, undoes }: MemberStep,
  problem: string,
  work: Partial<Decided<unknown>> = {},
  stalled?: MemberStep,
): Step {
  const message = undoes === undefined ? problem : `${undoes} ${problem}`;
  const data = { message, members: situation.row.members!.join(' ') };
  const events: DecidedEvent[] = [{ kind: 'member-change-failed', ...eventOf(situation, member), data }];
  return commit(
    situation,
    { step: stalled, failure: { member, message, begunAtMs, atMs: situation.now } },
    { ...work, events },
  );
}
