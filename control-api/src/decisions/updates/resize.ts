/** The steps of a rolling update that add, adopt and remove nodes. step.ts decides their order. */
import { batchSize, describesSlot, MAX_STARTING, prefixOf, roleOf, runsProgram } from '@skep/contract';
import { type ClusterState, type Decision, put, specOf } from '../decision.ts';
import { decideAddSlot, decideRemoveNode, type RingReports } from '../healing/ring-change.ts';
import type { SlotPlace, UpdateRow } from '../rows.ts';
import { describeNode, hasNothingToLose, isWell, isWellSince, type JudgedNode, poolOf } from './health.ts';
import { riskToTorrents } from './safety.ts';
import { type Addition, firstStep, MACHINES_START, type Situation, type Step } from './situation.ts';
import { isAdded, save, staysEmpty, watched } from './update-row.ts';

/** Asks for the next slot under a key of `additions`. */
export function addNext({ state, update }: Situation, key: string): Step {
  const slot = update.additions[key]?.[0];
  if (slot === undefined) return undefined;
  // The programs of a group start together, so a limit would keep all of them waiting.
  if (!runsProgram(slot) && update.starting.length >= MAX_STARTING) return MACHINES_START;
  // Until it is gone, a slot keeps its name, and its machine counts against the quota.
  const leaving = state.slots.values().find((row) => row.leaving);
  if (leaving !== undefined) return `${leaving.slot} is leaving.`;
  const learner = state.ring.members.find(({ voter }) => !voter);
  if (roleOf(slot) === 'bootstrap' && learner !== undefined) return `${learner.slot} is joining the ring.`;
  return { ...save(state, update), answer: { slot, key } };
}

/** Grows the pools once the new version has proven itself. A program waits only for its own group and for Skep's nodes. */
export function growNext(situation: Situation): Step {
  const { state, update } = situation;
  const updating = update.starting.filter((entry) => !isAdded(state, update, entry));
  const openPools = [...new Set([...update.pending.map(prefixOf), ...updating.map(poolOf)])];
  const isBusy = updating.some(({ wasDown }) => !wasDown) || !openPools.every(runsProgram);
  return firstStep(Object.keys(update.additions), (key) =>
    isBusy || openPools.includes(key) ? MACHINES_START : addNext(situation, key),
  );
}

/** Adds the slot that a step has asked for, unless the update has changed meanwhile. */
export function decideGrow(
  state: ClusterState,
  { slot, key }: Addition,
  addresses: SlotPlace,
  now: number,
): Decision<unknown> {
  const { update } = state;
  if (update?.state !== 'running' || update.additions[key]?.[0] !== slot) return { answer: undefined };
  const added = decideAddSlot(state, { slot, group: key, addresses, batch: update.batch! }, now);
  if ('refusal' in added) return added;
  const additions = { ...update.additions, [key]: update.additions[key].slice(1) };
  if (additions[key]!.length === 0) delete additions[key];
  const starting = [...update.starting, watched(added.answer, now)];
  return {
    ...added,
    changes: [...added.changes!, put.update({ ...update, additions, starting, changedAtMs: now })],
  };
}

/** This is the last step. Otherwise the rollback of a failed update would remove a node that the operator has added. */
export function adoptNext({ state, update }: Situation): Step {
  const [name, ...toAdopt] = update.toAdopt;
  if (name === undefined) return undefined;
  const changes = [put.update({ ...update, toAdopt })];
  if (state.slots.has(name)) {
    const { isAddedByHand: _, ...slot } = state.slots.get(name)!;
    changes.push(put.slot(slot));
  }
  return { answer: 'again', changes };
}

/** Removes a surplus node that the cluster cannot miss. */
export function removeUseless(situation: Situation): Step {
  const useless = situation.surplus.filter(hasNothingToLose);
  return firstStep(useless, (node) => removeNode(situation, node, situation.update.leaving));
}

/** Removes the surplus nodes in batches of `maxUnavailable`. Those that are not ready go first, and then the newest. */
export function removeNext(situation: Situation): Step {
  const { state, update, nodes, surplus } = situation;
  const leavingPool = update.leaving.map(prefixOf)[0];
  const inOrder = surplus.toReversed().sort((one, other) => Number(isWell(one)) - Number(isWell(other)));
  const step = firstStep(Map.groupBy(inOrder, poolOf), ([pool, candidates]) => {
    const size = [...nodes.map(poolOf), ...update.removed.map(prefixOf)].filter(
      (each) => each === pool,
    ).length;
    const { slot } = candidates[0]!;
    const spec = describesSlot(state.about.spec, slot.slot) ? state.about.spec : specOf(state, slot);
    if ((leavingPool ?? pool) !== pool || update.leaving.length >= batchSize(spec, pool, size))
      return undefined;
    return (
      troubleOfSurvivors(situation, pool) ??
      firstStep(candidates, (node) => removeNode(situation, node, [...update.leaving, node.slot.slot]))
    );
  });
  if (step !== undefined || leavingPool === undefined) return step;
  return troubleAfterRemoval(situation) ?? `The other nodes of ${leavingPool} must serve for a while.`;
}

/** Ends a batch of removals once its nodes are gone. Programs must also show that they stay ready without those. */
export function withFinishedRemovals(situation: Situation): UpdateRow {
  const { input, now } = situation;
  const { survivedSinceMs = now, ...update } = situation.update;
  const [slot] = update.leaving;
  if (slot === undefined || troubleAfterRemoval(situation) !== undefined) return update;
  const survivors = runsProgram(slot) ? survivorsOf(situation, prefixOf(slot)) : [];
  const hasSurvived = (node: JudgedNode) =>
    now - survivedSinceMs >= input.minReadyMs && isWellSince(node, survivedSinceMs + input.minReadyMs / 2);
  if (!survivors.every(hasSurvived)) return { ...update, survivedSinceMs };
  return { ...update, leaving: [], changedAtMs: now };
}

function troubleAfterRemoval(situation: Situation): string | undefined {
  const { state, update } = situation;
  const leaving = update.leaving.find((slot) => state.slots.get(slot)?.leaving);
  return leaving ? `${leaving} is leaving.` : troubleOfSurvivors(situation, prefixOf(update.leaving[0]!));
}

function troubleOfSurvivors(situation: Situation, pool: string): string | undefined {
  const troubled = survivorsOf(situation, pool).find(
    (node) => !isWellSince(node, situation.update.startedAtMs),
  );
  if (troubled && isWell(troubled)) return `The nodes of ${pool} must pass their checks.`;
  return troubled && `The nodes that stay must be ready, but ${describeNode(troubled)}`;
}

/** An empty slot counts only if the spec counts it. */
function survivorsOf({ state, staying }: Situation, pool: string): JudgedNode[] {
  const counts = ({ slot, machine }: JudgedNode) => !slot.isAddedByHand || !staysEmpty(state, slot, machine);
  return staying.filter((node) => poolOf(node) === pool && counts(node));
}

function removeNode(
  { state, update, copies, input, now }: Situation,
  node: JudgedNode,
  leaving: readonly string[],
): Step {
  const { slot } = node.slot;
  const ringReports: RingReports = (member) => {
    const latest = input.reports.of(member);
    return latest?.isOverdue ? undefined : latest?.report.ring;
  };
  const removal =
    riskToTorrents(copies, node) ?? decideRemoveNode(state, slot, ringReports, input.drainMs, now);
  if (typeof removal === 'string') return removal;
  if ('refusal' in removal) return removal.refusal.detail;
  const toRemove = update.toRemove.filter((other) => other !== slot);
  const { message: _, ...rest } = update;
  const next = { ...rest, toRemove, removed: [...update.removed, slot], leaving, changedAtMs: now };
  return { ...removal, answer: 'again', changes: [...removal.changes!, put.update(next)] };
}
