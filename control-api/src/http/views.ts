/** Builds API responses from a cluster's rows and its machines' latest reports. */

import {
  type ClusterView,
  type FaultView,
  formatMachineId,
  kindOf,
  type LeaseView,
  memberOf,
  type NodeView,
  type RedeploymentView,
  type SelfTestRun,
  scriptTitle,
  type TorrentView,
} from '@skep/contract';
import type { Liveness } from '../agents/liveness.ts';
import { maxReportGapMs, reportIntervalOf } from '../agents/reachability.ts';
import { formatActor } from '../decisions/actor.ts';
import { addressOf } from '../decisions/addresses.ts';
import { type ClusterState, currentMachine, inSlotOrder } from '../decisions/decision.ts';
import { isHeld } from '../decisions/healing/lease.ts';
import type { FaultRow, LeaseRow, RedeploymentRow, SlotRow, TestRow, TorrentRow } from '../decisions/rows.ts';
import { resultsOf } from '../decisions/self-tests.ts';

export function leaseView(lease: LeaseRow, now: number): LeaseView {
  return {
    term: lease.term,
    held: isHeld(lease, now),
    ...(lease.holder === undefined ? {} : { holder: formatActor(lease.holder), untilMs: lease.untilMs }),
  };
}

export function redeploymentView(row: RedeploymentRow): RedeploymentView {
  return { ...row, askedBy: formatActor(row.askedBy) };
}

export function nodeView(state: ClusterState, slot: SlotRow, liveness: Liveness, now: number): NodeView {
  const machine = currentMachine(state, slot);
  const latest = liveness.of(state.about.uid, machine);
  const report = latest?.report;
  const heardAgoMs = latest && Math.max(0, Math.round(now - latest.atMs));
  const address = addressOf(state, slot);
  const group = memberOf(state.about.spec, slot.slot)?.group;
  const shouldReport = machine.state === 'joined' || machine.state === 'serving';
  // A serving machine without a report has been silent at least since the control API restarted.
  const silentMs = heardAgoMs ?? (machine.state === 'serving' ? now - liveness.startedMs : 0);
  const reportIntervalMs = reportIntervalOf(state, slot.role);
  return {
    slot: slot.slot,
    role: slot.role,
    generation: machine.generation,
    attempt: machine.attempt,
    state: machine.state,
    ...(address && { address }),
    ...(machine.name === undefined ? {} : { machine: machine.name }),
    ...(machine.placement === undefined ? {} : { placement: machine.placement }),
    ...movingOf(state, slot),
    ...(slot.held ? { held: true as const } : {}),
    ...(machine.reason === undefined ? {} : { reason: machine.reason }),
    ...(heardAgoMs === undefined ? {} : { heardAgoMs }),
    ...(reportIntervalMs !== state.about.spec.reportIntervalMs && { reportIntervalMs }),
    ...(shouldReport && silentMs > maxReportGapMs(state, slot.role) ? { silent: true as const } : {}),
    ...(slot.role === 'bootstrap' && suspicionOf(state, formatMachineId(machine), liveness)),
    ...(report === undefined ? {} : { lamport: report.lamport }),
    ...(report && kindOf(slot.slot).hasEngine && { dhtNodes: report.dhtNodes }),
    ...(report?.index && slot.role === 'index' && { index: report.index }),
    ...(report?.kernel && { kernel: report.kernel }),
    ...(report?.traffic && { traffic: report.traffic }),
    ...(report?.instance && { instance: report.instance }),
    ...(report?.appliedFaults && { appliedFaults: report.appliedFaults }),
    ...(report?.ring === undefined || slot.role !== 'bootstrap'
      ? {}
      : { ringRole: report.ring.role, term: report.ring.term }),
    ...(group && { group }),
    ...(report?.strategy && { strategy: report.strategy }),
    ...(report?.program && { program: report.program }),
    ...(report?.client && { client: report.client }),
    ...(report?.tally && { tally: report.tally }),
    torrents: report?.torrents ?? [],
  };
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

function movingOf({ ring }: ClusterState, { slot, role, leaving }: SlotRow): Pick<NodeView, 'moving'> {
  if (leaving) return { moving: 'leaving' };
  if (role !== 'bootstrap') return {};
  const member = ring.members.find((candidate) => candidate.slot === slot);
  return member?.voter === false ? { moving: 'joining' } : {};
}

export function nodeViews(state: ClusterState, liveness: Liveness, now: number): NodeView[] {
  return [...state.slots.values()]
    .sort(inSlotOrder(state))
    .map((slot) => nodeView(state, slot, liveness, now));
}

export function clusterView(
  state: ClusterState,
  liveness: Liveness,
  now: number,
  nodes = nodeViews(state, liveness, now),
): ClusterView {
  const { name, uid, state: stage, spec, createdAtMs } = state.about;
  return {
    name,
    uid,
    state: stage,
    spec,
    createdAtMs,
    lease: leaseView(state.lease, now),
    nodes,
  };
}

/** The view for the viewer token. A group's `env` often holds passwords. */
export function withoutEnv(view: ClusterView): ClusterView {
  const groups = Object.entries(view.spec.groups ?? {}).map(([name, { env: _, ...group }]) => [name, group]);
  return groups.length > 0 ? { ...view, spec: { ...view.spec, groups: Object.fromEntries(groups) } } : view;
}

export function torrentView({
  infoHash,
  name,
  magnet,
  lengthBytes,
  seeds,
  leeches,
  settings,
  importId,
}: TorrentRow): TorrentView {
  return {
    infoHash,
    name,
    magnet,
    lengthBytes,
    seeds: seeds.map((seed) => seed.slot),
    leeches: leeches === 'all' ? 'all' : [...leeches],
    ...(settings && { settings }),
    ...(importId !== undefined && { importId }),
  };
}

/** For an imported magnet link, takes the name and length from a node that has the metadata. */
export function reportedTorrentView(state: ClusterState, row: TorrentRow, liveness: Liveness): TorrentView {
  for (const slot of row.lengthBytes === 0 ? state.slots.values() : []) {
    const held = liveness
      .of(state.about.uid, slot)
      ?.report.torrents.find(({ infoHash }) => infoHash === row.infoHash);
    if (held?.lengthBytes)
      return torrentView({ ...row, name: held.name ?? row.name, lengthBytes: held.lengthBytes });
  }
  return torrentView(row);
}

export function faultView({ machines: _, left: _1, programs: _2, ...view }: FaultRow): FaultView {
  return view;
}

export function selfTestRun(state: ClusterState, row: TestRow): SelfTestRun {
  const { machines, script, ...view } = row;
  return {
    ...view,
    ...(script && { script: scriptTitle(script) }),
    nodes: machines.length,
    results: resultsOf(state, row),
  };
}
