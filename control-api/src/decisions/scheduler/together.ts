/**
 * Updates a group with `maxUnavailable: 100%`, whose old and new version must never run at the same time.
 * 1. One commit holds all its outdated and surplus nodes. Each agent then stops its program, and confirms that.
 * 2. The nodes get the new version, one in each step.
 * 3. When all old programs have ended, one commit releases the nodes. The surplus ones stay down until they leave.
 */
import { stopsTogether } from '@skep/contract';
import { remedyOf, staysEmpty } from '../nodes/differences.ts';
import { isRunningProgram, isUp, type JudgedNode } from '../nodes/health.ts';
import { type Decided, put } from '../state/decision.ts';
import { groupOf } from '../state/groups.ts';
import type { NodeRecord } from '../state/rows.ts';
import { recordOf, withRecords } from '../state/update-records.ts';
import type { Next, Situation, Step } from './situation.ts';

/** Whether the pending nodes of a group go together. A rollback is never refused, so this spares a group that would lose all its data. */
export function goTogether({ state, update, nodes }: Situation, pending: readonly JudgedNode[]): boolean {
  const group = groupOf(state, pending[0]!.slot);
  if (!stopsTogether(group, update.request?.maxUnavailable)) return false;
  const isReplaced = (node: JudgedNode) =>
    pending.includes(node) && remedyOf(state, update, node.machine) !== 'restart';
  const running = nodes.filter(({ slot, machine }) => slot.group === group.name && isUp(machine));
  return group.policy.diskGiB > 0 || running.length === 0 || !running.every(isReplaced);
}

/** Step 1. It waits for a silent node, because the whole group would otherwise be down until that one has healed. */
export function hold(situation: Situation, pending: readonly JudgedNode[]): Step {
  const { update, surplus } = situation;
  const members = [...pending, ...surplus.filter(({ slot }) => slot.group === pending[0]!.slot.group)];
  const silent = members.find(({ machine, silentMs }) => isUp(machine) && silentMs !== undefined);
  if (silent !== undefined) return `${silent.name} does not report, so it could not confirm its stop.`;
  const records = members.map((node) => ({
    ...recordOf(update, node.slot.slot),
    ...(isRunningProgram(node) && { isServer: true as const }),
    isHeld: true as const,
  }));
  return saved(situation, records);
}

/** Steps 2 and 3. `updateNode` gives one node the new version. Undefined if no node awaits its release. */
export function nextOfHeld(situation: Situation, updateNode: (node: JudgedNode) => Step): Step {
  const { update, staying, surplus } = situation;
  const recordFor = ({ slot }: JudgedNode) => recordOf(update, slot.slot);
  const isHeld = (node: JudgedNode) => recordFor(node).isHeld;
  const held = staying.filter(isHeld);
  if (held.length === 0) return undefined;
  const pending = held.find((node) => recordFor(node).phase === 'pending');
  if (pending !== undefined) return updateNode(pending);
  const running = [...held, ...surplus.filter(isHeld)].find((node) => !hasStopped(situation, node));
  if (running !== undefined)
    return `The group starts when the old program of ${running.slot.slot} has stopped.`;
  return saved(
    situation,
    held.map((node) => ({ ...recordFor(node), isHeld: undefined })),
  );
}

function hasStopped({ state, update }: Situation, { slot, machine, report }: JudgedNode): boolean {
  if (state.effects.values().some(({ kind, slot: name }) => kind === 'stop' && name === slot.slot))
    return false;
  // A machine that counts as dead may still be shutting down. Healing will confirm its end.
  if (machine.state === 'dead' || machine.state === 'stopping') return staysEmpty(state, slot, machine);
  return !isUp(machine) || report?.program?.heldFor === update.id;
}

function saved({ update, now }: Situation, records: readonly NodeRecord[]): Decided<Next> {
  return { answer: 'again', changes: [put.update({ ...withRecords(update, records), changedAtMs: now })] };
}
