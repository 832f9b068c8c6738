/** Builds API responses from a cluster's rows and its machines' latest reports. */

import {
  type ClusterView,
  type FaultView,
  firstReaderOf,
  isLargeCluster,
  isUpdating,
  type LeaseView,
  type NodeView,
  type RedeploymentView,
  type SelfTestRun,
  scriptTitle,
  type TorrentView,
  type UpdateView,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { Liveness } from '../agents/liveness.ts';
import { nodeViews } from '../agents/node-views.ts';
import { slotsWithOlderAgents } from '../decisions/agents/agent-versions.ts';
import { resultsOf } from '../decisions/agents/self-tests.ts';
import { isHeld } from '../decisions/healing/lease.ts';
import { missingSlots } from '../decisions/nodes/differences.ts';
import { olderStoreOf } from '../decisions/nodes/later-records.ts';
import { membersViews } from '../decisions/nodes/membership.ts';
import { missingImagesOf } from '../decisions/nodes/needed-images.ts';
import { updateView } from '../decisions/scheduler/update-row.ts';
import { formatActor } from '../decisions/state/actor.ts';
import type { ClusterState } from '../decisions/state/decision.ts';
import { declaredSpec } from '../decisions/state/groups.ts';
import type {
  FaultRow,
  LeaseRow,
  RedeploymentRow,
  SlotRow,
  TestRow,
  TorrentRow,
  UpdateRow,
} from '../decisions/state/rows.ts';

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

/** The redeployment that an update will begin once the slot has left its group. */
export function plannedRedeploymentView(
  { lease }: ClusterState,
  { slot, generation }: SlotRow,
  { id, startedAtMs }: UpdateRow,
): RedeploymentView {
  return {
    id: `${slot}@${generation + 1}`,
    slot,
    fromGeneration: generation,
    toGeneration: generation + 1,
    term: lease.term,
    askedBy: 'operator',
    cause: 'operator',
    reason: `rolling update ${id}, after \`leave\``,
    state: 'stopping',
    attempts: 0,
    times: { askedMs: startedAtMs, acceptedMs: startedAtMs },
  };
}

export function clusterView(
  state: ClusterState,
  liveness: Liveness,
  now: number,
  nodes = nodeViews(state, liveness, now),
): ClusterView {
  const {
    name,
    uid,
    state: stage,
    spec,
    specVersion,
    owner,
    run,
    shaping,
    orphanMs,
    pullsImages,
    format,
    createdAtMs,
  } = state.about;
  const update = state.update && updateView(state.update);
  const missing = missingSlots(state);
  const missingImages = missingImagesOf(state);
  const olderAgents = slotsWithOlderAgents(state);
  const reportDelayMs = isLargeCluster(spec, state.slots.size) ? liveness.delayMs : 0;
  return {
    name,
    uid,
    state: stage,
    spec: declaredSpec(spec),
    specVersion,
    ...defined({
      owner,
      run,
      shaping,
      pullsImages,
      members: membersViews(state),
      olderStore: olderStoreOf(state.about),
    }),
    orphanMs,
    createdAtMs,
    lease: leaseView(state.lease, now),
    ...(reportDelayMs > 0 && { reportDelayMs }),
    ...(update && (isUpdating(update) || hasLeftWork(update, nodes, missing)) && { update }),
    ...(missing.length > 0 && { missing }),
    ...(missingImages.length > 0 && { missingImages }),
    ...(olderAgents.length > 0 && { olderAgents }),
    ...(format !== undefined && { format, oldestVersion: firstReaderOf(format) }),
    ...newerAmiOf(state, nodes),
    nodes,
  };
}

function newerAmiOf(
  { baseRevision }: ClusterState,
  nodes: readonly NodeView[],
): Pick<ClusterView, 'newerAmi'> {
  const id = baseRevision?.defaultAmi;
  if (id === undefined) return {};
  const older = nodes.filter(({ revision }) => revision?.defaultAmi && revision.defaultAmi !== id);
  return older.length > 0 ? { newerAmi: { id, slots: older.map(({ slot }) => slot) } } : {};
}

/** Whether an update has failed, and nobody has completed its work since, for example by force. */
function hasLeftWork(
  { state, toRemove }: UpdateView,
  nodes: readonly NodeView[],
  missing: readonly string[],
): boolean {
  const isDone = ({ slot, health, outdated, stop, program }: NodeView) =>
    !toRemove.includes(slot) &&
    (stop !== undefined || (health === 'healthy' && !outdated && program?.state !== 'exited'));
  return state === 'failed' && (missing.length > 0 || !nodes.every(isDone));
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

export function faultView({ machines: _, left: _1, programs: _2, runKey: _3, ...view }: FaultRow): FaultView {
  return view;
}

export function selfTestRun(state: ClusterState, row: TestRow): SelfTestRun {
  const { machines, absent, script, ...view } = row;
  return {
    ...view,
    ...(script && { script: scriptTitle(script) }),
    nodes: machines.length + absent.length,
    results: resultsOf(state, row),
  };
}
