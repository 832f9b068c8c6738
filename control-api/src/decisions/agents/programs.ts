/** Derives the command of a node that runs a program. */

import {
  CustomFaultSettings,
  cutsPower,
  hasPrograms,
  isPeerOrProgram,
  isProgramFault,
  type ListedNode,
  numberOf,
  type ProgramFault,
  prefixOf,
  programGroups,
  type RunProgram,
  regionIn,
  rulesOf,
  usageMetrics,
  type WorkloadState,
  withinAbilities,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { isNewSlot } from '../healing/growth.ts';
import { addressedSlots } from '../nodes/addresses.ts';
import { nextDownload } from '../nodes/downloads.ts';
import { imageFor } from '../nodes/image-pins.ts';
import { isHeldBack, membershipOrders } from '../nodes/membership.ts';
import { openHostOf } from '../nodes/public-addresses.ts';
import { neighboursOf } from '../nodes/topology.ts';
import {
  type ClusterState,
  currentMachine,
  type Decision,
  inSlotOrder,
  put,
  refuse,
} from '../state/decision.ts';
import { currentGroups, policyOf, programGroupsFor, stopGraceOf, templateOf } from '../state/groups.ts';
import { intentOf, isLeaving, wantsMachine } from '../state/intent.ts';
import { type MachineRow, machineKey, type SlotRow } from '../state/rows.ts';
import { inPhase, isAddingTo, recordOf, recordsOf } from '../state/update-records.ts';

/** `AgentReports` adds the version of the list of nodes, because it keeps the lists. */
export type ProgramCommand = Omit<RunProgram, 'nodesVersion'>;

/** Empty while the program must wait. */
export function programCommands(state: ClusterState, own: SlotRow): ProgramCommand[] {
  const { spec, uid, run, workload, hasStarted } = state.about;
  const { group } = own;
  const machine = currentMachine(state, own);
  const start = { group, batch: own.batch, isFirst: !machine.hasServed };
  const { stoppedBy } = intentOf(state, own);
  if (machine.state === 'joined' && isHeldBack(state, own)) return [];
  const mayWait = machine.state === 'joined' && stoppedBy === undefined;
  if (mayWait && perEpoch(state, JSON.stringify(start), () => mustWait(state, start))) return [];
  const template = templateOf(state, own);
  const policy = policyOf(state, own);
  // The list of nodes has the region.
  const { region: _, command, env, ready, seed = uid, ...settings } = template.program;
  const measured = usageMetrics.filter((name) => run?.usageMetrics?.includes(`${group}.${name}`));
  const whole: ProgramCommand = {
    kind: 'run-program',
    ...settings,
    specVersion: own.specVersion,
    image: imageFor(template, machine),
    ready: ready && { ...ready, withinMs: policy.readyWithinMs },
    stopGracePeriodMs: stopGraceOf(state, own),
    ...(rulesOf(state.about).protectsNodes && { isLasting: true as const }),
    ...(rulesOf(state.about).repeatsChecks && { repeatsChecks: true as const }),
    ...(own.desired && { desired: own.desired }),
    ...defined({ next: nextDownload(state, own) }),
    ...(stoppedBy === 'update' && { heldFor: state.update!.id }),
    ...(perEpoch(state, `awaits ${group} ${own.batch}`, () => awaitsMachines(state, own)) && {
      awaitsMachines: true as const,
    }),
    group,
    seed,
    directory: template.launch.directory,
    ...defined({ searchPath: state.about.searchPaths?.[own.specVersion] }),
    command,
    env: { ...env },
    ...defined({ leader: policy.leader }),
    ...membershipOrders(state, own),
    index: numberOf(own.slot) - 1,
    restartsOnFailure: policy.restartsOnFailure,
    groups: programGroupsFor(state, own),
    faults: faultsOf(state, own),
    hasActiveFaults: [...state.faults.values()].some((row) => row.state === 'active' && 'forMs' in row.fault),
    ...(measured.length > 0 && { usageMetrics: measured }),
    ...(hasStarted && { hasStarted }),
    ...(own.movedTo && { movedTo: own.movedTo }),
    ...(spec.powerCuts && perEpoch(state, 'set up', () => isSetUp(state)) && { isSetUp: true as const }),
    ...(workload?.minDownMs && { minDownMs: workload.minDownMs }),
    ...(workload?.nodes === group && { workload }),
  };
  // A setting that applies at once also reaches an older agent, whose machine waits for its replacement.
  return [withinAbilities(machine.agent?.abilities ?? [], whole)];
}

/**
 * Whether the runner is still starting another machine of the slot's group. A program may need that one for its quorum.
 * In a run, later nodes do not count, because under churn there may always be one.
 */
function awaitsMachines(state: ClusterState, { group, batch }: SlotRow): boolean {
  const lastBatch = rulesOf(state.about).protectsNodes ? Infinity : batch;
  return state.slots.values().some((row) => {
    if (row.group !== group || row.batch > lastBatch || !wantsMachine(row)) return false;
    return ['launching', 'failed'].includes(currentMachine(state, row).state);
  });
}

const epochs = new WeakMap<ClusterState, { epoch: number; values: Map<string, unknown> }>();

/** Computes a value once for the commands of all machines. Otherwise each machine would go through all slots. */
function perEpoch<T>(state: ClusterState, name: string, compute: () => T): T {
  if (epochs.get(state)?.epoch !== state.commandEpoch)
    epochs.set(state, { epoch: state.commandEpoch, values: new Map() });
  const { values } = epochs.get(state)!;
  if (!values.has(name)) values.set(name, compute());
  return values.get(name) as T;
}

/** The list changes when a node joins, leaves or moves, and with each batch of tags. */
export function nodeList(state: ClusterState): ListedNode[] {
  const order = inSlotOrder(state);
  return addressedSlots(state)
    .filter(({ row }) => isPeerOrProgram(row.role) && !isLeaving(row))
    .sort((one, other) => order(one.row, other.row))
    .map(({ row, address }) => ({
      name: row.slot,
      group: row.group,
      address: address.host,
      publicAddress: openHostOf(state, row),
      region: regionIn(state.about.spec, row),
      tags: state.publishedTags.get(row.slot) ?? {},
      neighbours: neighboursOf(state, row.slot),
    }));
}

/**
 * Whether another node of the machine's group and batch is no further in its start. Programs wait only for whole groups,
 * so the machine's next step then changes the commands of no other machine.
 */
export function hasSlowerPeer(state: ClusterState, machine: MachineRow): boolean {
  const isLaunching = ({ state, name }: MachineRow) =>
    state === 'launching' || (state === 'joined' && name === undefined);
  if (machine.state !== 'launching' && machine.state !== 'joined') return false;
  const { batch, group } = state.slots.get(machine.slot)!;
  return state.slots.values().some((row) => {
    if (row.group !== group || isLeaving(row) || row.batch !== batch || row.slot === machine.slot)
      return false;
    const other = currentMachine(state, row);
    return isLaunching(machine) ? isLaunching(other) : other.state !== 'serving';
  });
}

/** The start of a program on a new machine. `isFirst`: its slot has never been ready. */
interface Start {
  readonly group: string;
  readonly batch: number;
  readonly isFirst: boolean;
}

/** Whether an update adds the next node of this group only when the previous one is ready. */
function isJoiningInTurn(state: ClusterState, group: string): boolean {
  const { members, founders } = state.memberships.get(group) ?? {};
  const toAdd = inPhase(recordsOf(state.update), 'to-add').filter((record) => record.group === group);
  return (
    members !== undefined &&
    founders !== state.update?.batch &&
    toAdd.every(({ slot }) => !members.includes(slot))
  );
}

function mustWait(state: ClusterState, start: Start): boolean {
  const update = state.update?.state === 'running' ? state.update : undefined;
  if (update?.batch === start.batch) {
    // An update adds one slot after another, so the rest of the batch may not exist yet.
    const together = [start.group, ...update.firstGroups];
    const isAdding = (group: string) => isAddingTo(update, group) && !isJoiningInTurn(state, group);
    if (together.some(isAdding)) return true;
  }
  // A group whose nodes are about to return may have none for a moment.
  const { after = [] } = (start.isFirst && currentGroups(state.about).get(start.group)?.policy) || {};
  if (update?.firstGroups.some((group) => after.includes(group) && isAddingTo(update, group))) return true;
  const isSurplus = ({ slot }: SlotRow) =>
    update !== undefined && recordOf(update, slot).phase === 'to-remove';
  return state.slots.values().some((row) => delaysStart(state, row, start) && !isSurplus(row));
}

/**
 * Whether a program of this `batch` must wait for a slot before it starts. Some programs read the addresses and names
 * of their peers only once, so the whole batch must have launched by then. It does not wait for later batches, because
 * under churn there may always be one. Nor does it wait for a replacement that has failed to launch, because that could
 * keep other slots from healing.
 */
function delaysStart(state: ClusterState, row: SlotRow, { group, batch, isFirst }: Start): boolean {
  if (!isPeerOrProgram(row.role) || isLeaving(row) || row.batch > batch) return false;
  const machine = currentMachine(state, row);
  if (isFirst && currentGroups(state.about).get(group)?.policy.after.includes(row.group))
    return machine.state !== 'serving';
  if (row.batch < batch) return false;
  // An agent can join before its launch has returned its name and address.
  if (machine.state === 'joined') return machine.name === undefined;
  if (machine.state === 'failed') return isFirst && isNewSlot(state, row.slot);
  return machine.state === 'launching';
}

/** Whether the peers and programs with which the cluster has started are ready. A run starts its timeline then. */
function isSetUp(state: ClusterState): boolean {
  return [...state.slots.values()]
    .filter((row) => isPeerOrProgram(row.role) && row.batch === 0 && !isLeaving(row))
    .every((row) => currentMachine(state, row).state === 'serving');
}

/** Whether a group has this slot's group in its `after`. */
export function isAwaited({ about }: ClusterState, slot: string): boolean {
  return currentGroups(about)
    .values()
    .some(({ policy }) => policy.after.includes(prefixOf(slot)));
}

/** Whether the programs are ready, and no run will say when their timeline starts. */
export function isDueToStart(state: ClusterState): boolean {
  const { spec, hasStarted } = state.about;
  if (hasStarted || spec.start === 'on-request' || !hasPrograms(spec)) return false;
  return perEpoch(state, 'set up', () => isSetUp(state));
}

/** Stores that the timeline has started, so that nodes which restart or join learn it too. */
export function decideStart({ about }: ClusterState): Decision<undefined> {
  // A lasting cluster with `start: on-request` waits for its owner, and not for a run.
  if (about.hasStarted || (about.runKey && about.spec.start === 'on-request')) return { answer: undefined };
  return { answer: undefined, changes: [put.about({ ...about, hasStarted: true })] };
}

function faultsOf({ faults }: ClusterState, { slot, generation }: SlotRow): ProgramFault[] {
  return [...faults.values()]
    .sort((one, other) => Number(one.id) - Number(other.id))
    .flatMap(({ id, fault, state, programs, runKey }) => {
      if (!isProgramFault(fault) || !programs?.includes(machineKey(slot, generation))) return [];
      const losesDisk = 'disk' in fault && fault.disk === 'lose';
      const common = {
        id,
        kind: fault.kind,
        losesDisk,
        ...(cutsPower(fault) && { cutsPower: true as const }),
        ...(fault.kind === 'custom' && { custom: CustomFaultSettings.strip().parse(fault) }),
      };
      if (!('forMs' in fault)) return common;
      if (state === 'cancelled') return { ...common, isActive: false };
      // A lasting cluster must not depend on the control API for the end of a run's fault, so the agent ends it.
      return { ...common, isActive: state === 'active' && runKey === undefined, forMs: fault.forMs };
    });
}

/** Stores the workload, which the nodes of its group then receive with their program. */
export function decideWorkload({ about }: ClusterState, workload: WorkloadState): Decision<WorkloadState> {
  if (!programGroups(about.spec).some(({ name }) => name === workload.nodes))
    return refuse('node-not-found', `${about.name} has no group ${workload.nodes} that runs a program`);
  return { answer: workload, changes: [put.about({ ...about, workload })] };
}
