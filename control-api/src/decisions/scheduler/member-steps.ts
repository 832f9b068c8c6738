/**
 * Changes the members of a group, one at a time. Each phase is stored before anything acts on it, so a control API that restarts
 * simply goes on. Updates and operators only add a slot or set its `departure`, and this file does the rest.
 *
 *     a slot that is no member ──▶ join ──▶ start ──▶ a ready member
 *                                   │ fails   │ fails
 *                                   ▼         ▼
 *     a slot with a departure ───▶    leave ──▶ stop ──▶ forget ──▶ settle
 *                                       │ fails
 *                                       ▼
 *                      still a member if it is ready, and otherwise stalled
 */
import { approveDataLoss, formatTime, isUpdating } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { shortList } from '@skep/contract/words';
import { replace } from '../healing/redeployment.ts';
import { decideRemoveNode } from '../healing/ring-change.ts';
import { withCurrentSpec } from '../nodes/differences.ts';
import { diskDeletion, withNewDisk } from '../nodes/disks.ts';
import { followFounding } from '../nodes/founding.ts';
import { describeNode, isUp, isWell, isWellSince, type JudgedNode, judgeNodes } from '../nodes/health.ts';
import {
  absentMembers,
  commandsOf,
  describeWork,
  revised,
  sortedNames,
  without,
} from '../nodes/membership.ts';
import {
  type Change,
  type ClusterState,
  type Decided,
  type DecidedEvent,
  put,
  remove,
} from '../state/decision.ts';
import { policyOf } from '../state/groups.ts';
import type { Departure, MemberStep, MembershipRow } from '../state/membership-row.ts';
import { recordOf } from '../state/update-records.ts';
import { recover, returnAbsent } from './member-recovery.ts';
import type { MemberDecision, MemberInput, MemberSituation, Return } from './member-situation.ts';
import { tryCommand } from './member-tries.ts';
import { isLate, MAX_FAILURES, timingOf } from './progress.ts';

/** Whether `decideMemberStep` may have anything to do. */
export function hasMemberWork(state: ClusterState, now: number): boolean {
  return state.memberships
    .values()
    .some((row) => describeWork(state, row.group) !== undefined || tidy(state, row, now).length > 0);
}

/** Ends a founding, or deletes a row that says nothing any more. */
function tidy(state: ClusterState, row: MembershipRow, now: number): Change[] {
  const isUseless = !row.members && !row.recovery && row.founders === undefined;
  return isUseless ? [remove('memberships', row.group)] : followFounding(state, row.group, now);
}

export function decideMemberStep(
  state: ClusterState,
  input: MemberInput,
  now: number,
): Decided<'again' | 'list-disks' | Return | undefined> {
  if (state.about.state === 'deleting') return { answer: undefined };
  const byGroup = Map.groupBy(judgeNodes(state, input.reports, now), ({ slot }) => slot.group);
  for (const row of state.memberships.values()) {
    const changes = tidy(state, row, now);
    if (changes.length > 0) return { answer: 'again', changes };
    const situation = {
      state,
      row,
      nodes: byGroup.get(row.group) ?? [],
      input,
      timing: timingOf(state, input, now),
      now,
    };
    const decision = row.recovery ? recover(situation) : nextOf(situation);
    if (decision !== undefined) return decision;
  }
  return { answer: undefined };
}

function nextOf(situation: MemberSituation): MemberDecision {
  const { state, row, nodes } = situation;
  if (row.members === undefined || commandsOf(state, row.group) === undefined || nodes.length === 0)
    return undefined;
  return returnAbsent(situation) ?? (row.step ? advance(situation, row.step) : begin(situation));
}

const isMember = ({ row }: MemberSituation, { slot }: JudgedNode) => row.members!.includes(slot.slot);
const nodeOf = ({ nodes }: MemberSituation, { member }: MemberStep) =>
  nodes.find(({ slot }) => slot.slot === member);
const eventOf = ({ state }: MemberSituation, slot: string) => ({
  slot,
  generation: (state.slots.get(slot) ?? state.removedSlots.get(slot))?.generation ?? 1,
});

/** Commits a new version of the row, together with other work. */
function commit(
  { row, now }: MemberSituation,
  changed: Partial<MembershipRow>,
  { changes = [], events = [] }: Partial<Decided<unknown>> = {},
): MemberDecision {
  return { answer: 'again', changes: [...changes, put.membership(revised(row, changed, now))], events };
}

function inPhase(
  { member, begunAtMs, wereReady, undoes }: MemberStep,
  phase: MemberStep['phase'],
  now: number,
): MemberStep {
  return defined({ member, begunAtMs, wereReady, undoes, phase, sinceMs: now, tries: 0 });
}

// ---- The next change

/** Departures come first, because a quorum may refuse a new member while it lists one that is down. */
function begin(situation: MemberSituation): MemberDecision {
  const { state, row, nodes, now } = situation;
  if (absentMembers(state, row).length > 0 || isRestarting(situation)) return undefined;
  const members = nodes.filter((node) => isMember(situation, node));
  const open = ({ slot }: JudgedNode, phase: MemberStep['phase']) => {
    const wereReady = without(
      members.filter(isWell).map((node) => node.slot.slot),
      slot.slot,
    );
    const step = { member: slot.slot, phase, begunAtMs: now, sinceMs: now, wereReady, tries: 0 };
    return commit(situation, { step, founders: undefined, failure: undefined });
  };
  const areAllReady = members.every((node) => isWell(node) || node.slot.departure?.isEmpty);
  const departing = nodes
    .filter(({ slot }) => slot.departure && (areAllReady || !slot.departure.isSurplus))
    .toReversed()
    .sort((one, other) => Number(isWell(one)) - Number(isWell(other)))[0];
  if (departing !== undefined) {
    if (!isMember(situation, departing)) return dismiss(situation, departing);
    // A step ends the founding. If the group had no quorum by then, it could never get one.
    const isFounded =
      row.founders === undefined || members.some((node) => node !== departing && isWell(node));
    return isFounded ? open(departing, 'leave') : undefined;
  }
  if (row.founders !== undefined || nodes.some(({ slot }) => slot.departure)) return undefined;
  const candidate = nodes.find(
    (node) => !isMember(situation, node) && isUp(node.machine) && node.report?.program?.membership,
  );
  if (candidate === undefined) return undefined;
  // A node never joins with the data of an earlier membership.
  return candidate.report!.program!.membership!.record
    ? dismiss(situation, candidate)
    : open(candidate, 'join');
}

/** Whether an update has taken a member down, or still watches it. */
function isRestarting(situation: MemberSituation): boolean {
  const { update } = situation.state;
  const isWatched = (node: JudgedNode) =>
    recordOf(update!, node.slot.slot).phase === 'starting' && !node.slot.departure;
  return isUpdating(update) && situation.nodes.some((node) => isMember(situation, node) && isWatched(node));
}

/** Ends the machine of a node that is no member. */
function dismiss(situation: MemberSituation, node: JudgedNode): MemberDecision {
  return { ...endMachine(situation, node), answer: 'again' };
}

function endMachine({ state, input, now }: MemberSituation, node: JudgedNode): Decided<unknown> {
  const { departure = { kind: 'renew' } as Departure, ...slot } = node.slot;
  if (departure.kind === 'remove') {
    const removal = decideRemoveNode(state, slot.slot, () => undefined, input.drainMs, now);
    return 'refusal' in removal ? { answer: undefined } : removal;
  }
  const request = {
    by: { kind: 'operator' },
    cause: 'operator',
    reason: 'it joins again with an empty disk',
    term: state.lease.term,
    heard: node.silentMs === undefined,
    drainMs: input.drainMs,
    reportedTerm: input.reportedTerm,
  } as const;
  const { desired: _, ...running } = withCurrentSpec(state, slot);
  const replaced = replace(state, running, node.machine, request, now);
  // The request for the departure has approved these.
  const oldDisks =
    departure.oldDisks &&
    approveDataLoss(
      departure.oldDisks.map((id) => ({ id, slot: slot.slot })),
      { isRequested: true },
    );
  const ofDisk = oldDisks
    ? [...oldDisks.map((disk) => diskDeletion(slot, disk, now)), put.disk({ slot: slot.slot })]
    : withNewDisk(slot.slot, slot.generation + 1, now);
  return { ...replaced, changes: [...replaced.changes, ...ofDisk] };
}

// ---- The phases

function advance(situation: MemberSituation, step: MemberStep): MemberDecision {
  if (step.stalledAtMs !== undefined) return endStall(situation, step);
  if (step.phase === 'start') return awaitStart(situation, step);
  if (step.phase === 'stop') return awaitStop(situation, step);
  if (step.phase === 'settle') return awaitOthers(situation, step);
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
function isUnaware(situation: MemberSituation, step: MemberStep): boolean {
  const { report, silentMs } = nodeOf(situation, step) ?? {};
  const { starts = 0, membership } = report?.program ?? {};
  const isLong = isLate(step.sinceMs, { ...situation.timing, deadlineMs: situation.timing.minReadyMs });
  return silentMs === undefined && starts > 0 && !isLong && membership?.record?.step?.phase !== 'leave';
}

function afterJoin(
  situation: MemberSituation,
  step: MemberStep,
  problem: string | undefined,
): MemberDecision {
  const { row, now } = situation;
  const node = nodeOf(situation, step);
  if (problem !== undefined || node === undefined || node.slot.departure)
    return undo(situation, step, problem);
  return commit(situation, {
    members: sortedNames([...row.members!, step.member]),
    step: inPhase(step, 'start', now),
  });
}

/** Takes a new node out again. Without a `reason`, someone has asked for that. Even a `join` that has failed may have had its effect. */
function undo(situation: MemberSituation, step: MemberStep, reason: string | undefined): MemberDecision {
  const { slot } = nodeOf(situation, step) ?? {};
  const changes = slot ? [put.slot({ ...slot, departure: slot.departure ?? { kind: 'remove' } })] : [];
  return commit(
    situation,
    { step: inPhase({ ...step, undoes: reason }, 'leave', situation.now) },
    { changes },
  );
}

function awaitStart(situation: MemberSituation, step: MemberStep): MemberDecision {
  const { state, row, timing } = situation;
  const node = nodeOf(situation, step);
  if (node === undefined || node.slot.departure) return undo(situation, step, undefined);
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

function afterLeave(
  situation: MemberSituation,
  step: MemberStep,
  problem: string | undefined,
): MemberDecision {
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
      changes: [stays(node)],
    });
  }
  const advice = `Skep cannot tell whether ${step.member} is still a member, and changes no other. Correct the cause, and repeat your command. For a group without a quorum, add --force.`;
  return fail(situation, step, `${problem} ${advice}`, {}, { ...step, stalledAtMs: now });
}

const stays = ({ slot }: JudgedNode) => put.slot(defined({ ...slot, departure: undefined }));

/** A member that is ready again has not left. */
function endStall(situation: MemberSituation, step: MemberStep): MemberDecision {
  const node = nodeOf(situation, step);
  if (node === undefined || !isMember(situation, node) || !isWellSince(node, step.stalledAtMs!))
    return undefined;
  return commit(situation, { step: undefined }, { changes: [stays(node)] });
}

function awaitStop(situation: MemberSituation, step: MemberStep): MemberDecision {
  const { effects } = situation.state;
  const isStopping = effects.values().some(({ kind, slot }) => kind === 'stop' && slot === step.member);
  return isStopping ? undefined : commit(situation, { step: inPhase(step, 'forget', situation.now) });
}

function afterForget(
  situation: MemberSituation,
  step: MemberStep,
  problem: string | undefined,
): MemberDecision {
  if (problem === undefined) return commit(situation, { step: inPhase(step, 'settle', situation.now) });
  return fail(
    situation,
    step,
    `${problem} ${step.member} has left. Correct the cause, and run that command with \`skep exec\`.`,
  );
}

function awaitOthers(situation: MemberSituation, step: MemberStep): MemberDecision {
  const { state, row, nodes, timing } = situation;
  const { member, wereReady, sinceMs, undoes } = step;
  const troubled = nodes.filter(
    (node) =>
      wereReady.includes(node.slot.slot) && !node.slot.desired?.isStopped && !isWellSince(node, sinceMs),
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
  situation: MemberSituation,
  { member, begunAtMs, undoes }: MemberStep,
  problem: string,
  work: Partial<Decided<unknown>> = {},
  stalled?: MemberStep,
): MemberDecision {
  const message = undoes === undefined ? problem : `${undoes} ${problem}`;
  const data = { message, members: situation.row.members!.join(' ') };
  const events: DecidedEvent[] = [{ kind: 'member-change-failed', ...eventOf(situation, member), data }];
  return commit(
    situation,
    { step: stalled, failure: { member, message, begunAtMs, atMs: situation.now } },
    { ...work, events },
  );
}
