/** Describes each node, from its rows and its machine's latest report. */

import {
  formatMachineId,
  healthOf,
  isNearlyFull,
  isTroubled,
  type NodeView,
  partsOf,
  roleOf,
  rulesOf,
  runsProgram,
  statusOfView,
  traitsOf,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { addressOf } from '../decisions/nodes/addresses.ts';
import { missingSlots, slotChanges } from '../decisions/nodes/differences.ts';
import type { JudgedNode, Reports } from '../decisions/nodes/health.ts';
import { judgeNodes } from '../decisions/nodes/health.ts';
import { missingImagesOf } from '../decisions/nodes/needed-images.ts';
import { openHostOf } from '../decisions/nodes/public-addresses.ts';
import { type ClusterState, currentMachine, inSlotOrder } from '../decisions/state/decision.ts';
import { intentOf, isLeaving, isStop } from '../decisions/state/intent.ts';
import type { MachineRow, SlotRow } from '../decisions/state/rows.ts';
import type { Liveness } from './liveness.ts';
import { faultContextOf } from './node-faults.ts';
import { healthOverTime } from './program-health.ts';
import { maxReportGapMs, reportIntervalOf } from './reachability.ts';

/** What the machine's latest report and its age say about a node. */
export function observeNode(state: ClusterState, slot: SlotRow, liveness: Liveness, now: number) {
  const machine = currentMachine(state, slot);
  const latest = liveness.of(state.about.uid, machine);
  const heardAgoMs = latest && Math.max(0, Math.round(now - latest.atMs));
  const shouldReport = machine.state === 'joined' || machine.state === 'serving';
  // A serving machine without a report has been silent at least since the control API restarted.
  const silentMs = heardAgoMs ?? (machine.state === 'serving' ? now - liveness.startedMs : 0);
  const isSilent =
    shouldReport && silentMs > maxReportGapMs(state, slot.role) + liveness.delayOf(state, slot);
  const program = latest?.report.program;
  const health = healthOf({
    slot: slot.slot,
    state: machine.state,
    heardAgoMs,
    silent: isSilent || undefined,
    program,
  });
  return { slot, machine, report: latest?.report, program, heardAgoMs, isSilent, health };
}

/** The latest reports of a cluster, as the decisions read them. */
export function reportsOf(state: ClusterState, liveness: Liveness, now: number): Reports {
  return {
    sinceMs: liveness.startedMs,
    of(machine) {
      const latest = liveness.of(state.about.uid, machine);
      const maxGapMs = maxReportGapMs(state, roleOf(machine.slot)) + liveness.delayOf(state, machine);
      return latest && { ...latest, isOverdue: now - latest.atMs > maxGapMs };
    },
  };
}

export function judgedNodes(state: ClusterState, liveness: Liveness, now: number): JudgedNode[] {
  return judgeNodes(state, reportsOf(state, liveness, now), now);
}

export function nodeView(state: ClusterState, slot: SlotRow, liveness: Liveness, now: number): NodeView {
  const observed = observeNode(state, slot, liveness, now);
  const { machine, report, program, heardAgoMs, isSilent } = observed;
  const address = addressOf(state, slot);
  const publicAddress = openHostOf(state, slot);
  const reportIntervalMs = reportIntervalOf(state, slot.role);
  const view: Omit<NodeView, 'status'> = {
    slot: slot.slot,
    role: slot.role,
    group: slot.group,
    numberInGroup: slot.numberInGroup,
    generation: machine.generation,
    attempt: machine.attempt,
    state: machine.state,
    health: healthOverTime(state, observed, now),
    ...stopOf(slot, program),
    ...(address && { address }),
    ...(publicAddress && { publicAddress }),
    ...(machine.name === undefined ? {} : { machine: machine.name }),
    ...defined({ placement: machine.placement, kubernetesNode: machine.kubernetesNode }),
    ...revisionOf(state, slot, machine),
    ...movingOf(state, slot),
    ...(intentOf(state, slot).isVacant ? { held: true as const } : {}),
    ...(machine.reason === undefined ? {} : { reason: machine.reason }),
    ...(heardAgoMs === undefined ? {} : { heardAgoMs }),
    ...(reportIntervalMs !== state.about.spec.reportIntervalMs && { reportIntervalMs }),
    ...(isSilent ? { silent: true as const } : {}),
    ...(slot.role === 'bootstrap' && suspicionOf(state, formatMachineId(machine), liveness)),
    ...(report === undefined ? {} : { lamport: report.lamport }),
    ...(report && traitsOf(slot.slot).hasEngine && { dhtNodes: report.dhtNodes }),
    ...(report?.index && slot.role === 'index' && { index: report.index }),
    ...(report?.kernel && { kernel: report.kernel }),
    ...(report?.traffic && { traffic: report.traffic }),
    ...(report?.instance && { instance: report.instance }),
    ...faultsIn(report),
    ...(report?.ring === undefined || slot.role !== 'bootstrap'
      ? {}
      : { ringRole: report.ring.role, term: report.ring.term }),
    ...(slot.tags && { tags: slot.tags }),
    ...(report?.strategy && { strategy: report.strategy }),
    ...(report?.program && { program: report.program }),
    ...(report?.client && { client: report.client }),
    ...(report?.tally && { tally: report.tally }),
    torrents: report?.torrents ?? [],
  };
  const status = statusOfView(view, faultContextOf(state, { slot, machine, program }, now));
  return Object.assign(view, { status: defined(status) });
}

function stopOf({ desired }: SlotRow, program: NodeView['program']): Pick<NodeView, 'stop'> {
  if (!isStop(desired)) return {};
  return { stop: program?.desired?.atMs === desired!.atMs ? 'complete' : 'pending' };
}

function suspicionOf({ about, ring }: ClusterState, suspect: string, liveness: Liveness) {
  const accusers = ring.members.flatMap((member) => {
    const sinceMs = liveness.of(about.uid, member)?.suspicions?.get(suspect);
    return sinceMs === undefined ? [] : [{ slot: member.slot, sinceMs }];
  });
  if (accusers.length === 0) return {};
  return {
    suspectedBy: accusers.map(({ slot }) => slot),
    suspectedSinceMs: Math.min(...accusers.map(({ sinceMs }) => sinceMs)),
  };
}

function revisionOf(
  state: ClusterState,
  slot: SlotRow,
  machine: MachineRow,
): Pick<NodeView, 'revision' | 'agent' | 'specVersion' | 'outdated'> {
  if (intentOf(state, slot).isVacant) return {};
  const outdated = partsOf(slotChanges(state, slot));
  return {
    ...defined({ revision: machine.revision, agent: machine.agent }),
    ...(slot.specVersion !== state.about.specVersion && { specVersion: slot.specVersion }),
    ...(outdated.length > 0 && { outdated }),
  };
}

function movingOf(state: ClusterState, row: SlotRow): Pick<NodeView, 'moving'> {
  const { ring, memberships } = state;
  const { slot, group, role } = row;
  if (isLeaving(row) || intentOf(state, row).leave) return { moving: 'leaving' };
  const { members, step } = memberships.get(group) ?? {};
  if (members?.includes(slot) === false || step?.member === slot) return { moving: 'joining' };
  if (role !== 'bootstrap') return {};
  const member = ring.members.find((candidate) => candidate.slot === slot);
  return member?.voter === false ? { moving: 'joining' } : {};
}

export function nodeViews(state: ClusterState, liveness: Liveness, now: number): NodeView[] {
  return [...state.slots.values()]
    .sort(inSlotOrder(state))
    .map((slot) => nodeView(state, slot, liveness, now));
}

/** The names are those of the metrics in CloudWatch. */
export type HealthCounts = Record<
  'ServingNodes' | 'UnreadyPrograms' | 'NearlyFullDisks' | 'MissingImages',
  number
>;

/** Runs break their programs on purpose, so only those of lasting clusters count as unready. */
export function countHealth(
  clusters: readonly ClusterState[],
  liveness: Liveness,
  now: number,
): HealthCounts {
  const counts = { ServingNodes: 0, UnreadyPrograms: 0, NearlyFullDisks: 0, MissingImages: 0 };
  for (const cluster of clusters.filter(({ about }) => about.state === 'active')) {
    const nodes = nodeViews(cluster, liveness, now);
    counts.ServingNodes += nodes.filter(({ health }) => health === 'healthy').length;
    counts.NearlyFullDisks += nodes.filter(({ program }) => isNearlyFull(program?.disk)).length;
    if (rulesOf(cluster.about).raisesAlarms)
      counts.UnreadyPrograms += nodes.filter((node) => runsProgram(node.slot) && isTroubled(node)).length;
    counts.UnreadyPrograms += missingSlots(cluster).length;
    counts.MissingImages += missingImagesOf(cluster).length;
  }
  return counts;
}

function faultsIn({ appliedFaults, faultAgesMs }: Pick<NodeView, 'appliedFaults' | 'faultAgesMs'> = {}) {
  return { ...(appliedFaults && { appliedFaults }), ...(faultAgesMs && { faultAgesMs }) };
}
