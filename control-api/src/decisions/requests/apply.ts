/** Stores a new spec for a running cluster, and starts the update that performs its plan. */

import {
  type ClusterPlan,
  type Declaration,
  emptyPlan,
  hasWork,
  isUpdating,
  MAX_STARTING,
  type Owner,
  type PlannedChange,
  planChange,
  type RunningCluster,
  raisedFormat,
  runsProgram,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { runningCluster, slotsOf } from '../nodes/differences.ts';
import { followSpec } from '../nodes/founding.ts';
import { isFailing, type JudgedNode, judgeNodes, leads } from '../nodes/health.ts';
import { choosePins, provenVersionOf, type Resolutions, withPins } from '../nodes/image-pins.ts';
import { describeLaterRecord, isConfirmed, olderStoreOf } from '../nodes/later-records.ts';
import { describeWork } from '../nodes/membership.ts';
import { forgetVersions } from '../nodes/retention.ts';
import { firstEdgesFor } from '../nodes/topology.ts';
import { forecast } from '../scheduler/forecast.ts';
import type { StepInput } from '../scheduler/situation.ts';
import {
  type Change,
  type ClusterState,
  type Decided,
  type DecidedEvent,
  type Decision,
  put,
  type Refused,
  refuse,
  withChanges,
} from '../state/decision.ts';
import { wantsMachine } from '../state/intent.ts';
import type { AboutRow, NodeRecord, UpdateRow } from '../state/rows.ts';
import { inPhase, recordsOf, watched } from '../state/update-records.ts';
import { begin, refuseDeleting } from './updates.ts';

export interface ApplyRequest extends Declaration {
  /** The `specVersion` for which the caller has seen the plan. */
  readonly ifVersion?: number | undefined;
  readonly isDryRun?: boolean;
  /** See `Disk`. */
  readonly project?: string | undefined;
  readonly searchPath?: string | undefined;
  readonly resolutions?: Resolutions;
}

export interface Applied {
  readonly plan: ClusterPlan;
  /** Undefined if the cluster needs none. */
  readonly update?: UpdateRow | undefined;
}

export function decideApply(
  state: ClusterState,
  request: ApplyRequest,
  input: StepInput,
  now: number,
): Decision<Applied> {
  const { name, specVersion } = state.about;
  const early = callerRefusal(state.about, request) ?? answerToOldDeployment(state, request);
  if (early !== undefined) return early;
  const { pins, notes, provenImages } = choosePins(state, request, request.resolutions ?? new Map(), now);
  const nodes = judgeNodes(state, input.reports, now);
  const planned = planChange(confirmedCluster(state, nodes), request, {
    base: state.baseRevision,
    abilities: input.abilities,
    pins,
    leaders: nodes.filter(leads).map(({ slot }) => slot.slot),
  });
  if ('refusal' in planned) return refuse('update-not-possible', planned.refusal);
  const { ifVersion = specVersion, declaredAtMs } = request;
  if (ifVersion !== specVersion && planned.plan.changed.length > 0)
    return refuse(
      'update-not-possible',
      `The spec of ${name} has changed meanwhile. Try again to get a new plan.`,
    );

  const stored = storeSpec(state, planned);
  const { answer: update, ...started } = startUpdate(state, planned, nodes, now);
  const about = {
    ...stored.about,
    ...defined({ project: request.project, searchPaths: searchPathsAfter(state, stored.about, request) }),
    ...defined({ imagePins: withPins(state, stored.about.specVersion, pins) }),
    appliedAtMs: now,
    lastBatch: Math.max(stored.about.lastBatch, update?.batch ?? 0),
    ...(declaredAtMs !== undefined && {
      deployment: defined({ declaredAtMs, update: update?.id, fromVersion: specVersion }),
    }),
  };
  const changes = [
    ...stored.changes,
    put.about(about),
    ...followSpec(state, about, now),
    ...(started.changes ?? []),
  ];
  const ofStore = olderStoreOf(state.about) ? [describeLaterRecord(about.laterRecord!.slot)] : [];
  const ofScheduler = update ? forecast(withChanges(state, changes), input, now) : [];
  const plan = {
    ...planned.plan,
    ...defined({ provenImages }),
    notes: [...ofStore, ...planned.plan.notes, ...ofScheduler, ...notes],
  };
  if (request.isDryRun) return { answer: { plan } };
  return { answer: { plan, update }, changes, events: [...stored.events, ...(started.events ?? [])] };
}

/** Leaves out the lists of members that the disks may still correct, so that the plan promises nothing from them. */
function confirmedCluster(state: ClusterState, nodes: readonly JudgedNode[]): RunningCluster {
  const running = runningCluster(state);
  const byGroup = Map.groupBy(nodes, ({ slot }) => slot.group);
  const confirmed = Object.entries(running.members!).filter(
    ([group]) => !byGroup.has(group) || isConfirmed(state, byGroup.get(group)!),
  );
  return { ...running, members: Object.fromEntries(confirmed) };
}

/** Keeps the PATH of each version that a slot still has. A node of an earlier version must find the same programs as before. */
function searchPathsAfter(
  { about, slots }: ClusterState,
  { specVersion }: AboutRow,
  request: ApplyRequest,
): AboutRow['searchPaths'] {
  const latest = request.searchPath ?? about.searchPaths?.[about.specVersion];
  if (latest === undefined) return undefined;
  const inUse = new Set(slots.values().map((slot) => String(slot.specVersion)));
  const earlier = Object.entries(about.searchPaths ?? {}).filter(([version]) => inUse.has(version));
  return { ...Object.fromEntries(earlier), [specVersion]: latest };
}

const ownerAdvice: Record<Owner, string> = {
  run: 'a run, which alone may change it. Choose another name.',
  stack:
    'a stack. Change the spec there, and deploy the stack again. `skep aws up` applies its last spec once more.',
  compose: 'Docker Compose. Change its size with `docker compose up --scale`.',
};

function callerRefusal({ name, owner, state }: AboutRow, request: ApplyRequest): Refused | undefined {
  if (state === 'deleting') return refuseDeleting(name);
  if (owner === request.owner) return undefined;
  if (owner !== undefined) return refuse('cluster-owned', `Cluster ${name} belongs to ${ownerAdvice[owner]}`);
  // An owner would delete the cluster at its own end.
  return refuse(
    'cluster-owned',
    `Cluster ${name} exists, but this ${request.owner} did not create it. Delete it first, or declare another name.`,
  );
}

/** A deployment repeats its request while it waits. It may still do that after CloudFormation has begun its rollback. */
function answerToOldDeployment(
  { about, update }: ClusterState,
  { declaredAtMs }: ApplyRequest,
): Decision<Applied> | undefined {
  const { name, deployment } = about;
  if (declaredAtMs === undefined || deployment === undefined || declaredAtMs > deployment.declaredAtMs)
    return undefined;
  if (declaredAtMs < deployment.declaredAtMs)
    return refuse('update-not-possible', `A later deployment has changed ${name}.`);
  if (deployment.update === undefined) return { answer: { plan: emptyPlan } };
  if (deployment.update === update?.id) return { answer: { plan: emptyPlan, update } };
  return refuse(
    'update-not-possible',
    `Another update of ${name} has taken over. Try again when it has ended.`,
  );
}

function storeSpec(
  state: ClusterState,
  { spec, plan }: PlannedChange,
): { about: AboutRow; changes: Change[]; events: DecidedEvent[] } {
  const { about } = state;
  if (plan.changed.length === 0) return { about, changes: [], events: [] };
  const specVersion = about.specVersion + 1;
  const provenVersion = provenVersionOf(state);
  const fromOldSpec = defined({ firstEdges: firstEdgesFor(about) });
  return {
    about: {
      ...about,
      ...fromOldSpec,
      ...defined({ format: raisedFormat(spec, about.format)?.format, provenVersion }),
      spec,
      specVersion,
    },
    changes: [put.earlierSpec(about.specVersion, about.spec), ...forgetVersions(state, provenVersion)],
    events: [{ kind: 'spec-changed', data: { version: specVersion, fields: plan.changed.join(' ') } }],
  };
}

function startUpdate(
  state: ClusterState,
  { plan, rollingUpdate, only, additions }: PlannedChange,
  nodes: readonly JudgedNode[],
  now: number,
): Decided<UpdateRow | undefined> {
  const { about, update: last } = state;
  if (isPerforming(last, plan)) return { answer: last };
  const hasOnlyFailingNodes = (group: string) =>
    nodes.filter(({ slot }) => slot.group === group).every(isFailing);
  const firstGroups = Object.entries(additions)
    .filter(
      ([key, [slot]]) =>
        runsProgram(slot!) &&
        (state.removedSlots.has(slot!) || state.slots.has(slot!) || hasOnlyFailingNodes(key)),
    )
    .map(([key]) => key);
  // A first deployment watches the programs that are not ready yet. So a bad one fails it early, and with its log.
  const isFirstDeployment = about.owner === 'stack' && about.deployment === undefined && last === undefined;
  const notReady = nodes.filter(
    ({ slot, machine }) => runsProgram(slot.slot) && wantsMachine(slot) && !machine.hasServed,
  );
  const starting = notReady.slice(0, MAX_STARTING).map(({ machine }) => watched(machine, now));
  const toAdd = Object.entries(additions).flatMap(([group, slots]) =>
    slots.map((slot): NodeRecord => ({ slot, phase: 'to-add', group })),
  );
  const toRemove = plan.remove.map((slot): NodeRecord => ({ slot, phase: 'to-remove' }));
  const inRemovalBatch = slotsOf(recordsOf(last).filter((record) => record.inRemovalBatch));
  const work = {
    takesOutdated: rollingUpdate,
    ...defined({ only }),
    firstGroups,
    shrinkingGroup: last?.shrinkingGroup,
    others: [...(isFirstDeployment && rollingUpdate ? starting : []), ...toAdd, ...toRemove],
    facts: { inRemovalBatch, toAdopt: plan.adopt },
    ...(plan.add.length > 0 && { batch: about.lastBatch + 1 }),
  };
  const begun = begin(state, slotsOf([...plan.replace, ...plan.restart]), work, now);
  const isWatching = inPhase(recordsOf(begun.answer), 'starting').length > 0;
  const isOperatorUpdating = isUpdating(last) && last?.request !== undefined;
  const hasMemberWork = state.memberships
    .values()
    .some(({ group, members }) => members && describeWork(state, group));
  // A failed update stays visible until a later one has ended.
  const hasLeftovers = (last !== undefined && last.state !== 'complete') || isWatching || hasMemberWork;
  return hasWork(plan) || (hasLeftovers && !isOperatorUpdating) ? begun : { answer: undefined };
}

/** Whether the plan is the rest of a running update, so that a repeated request only follows that. */
function isPerforming(update: UpdateRow | undefined, plan: ClusterPlan): boolean {
  if (update?.state !== 'running' || update.request !== undefined || plan.changed.length > 0) return false;
  const records = recordsOf(update);
  const lists: [planned: readonly string[], open: readonly NodeRecord[]][] = [
    [slotsOf([...plan.replace, ...plan.restart]), inPhase(records, 'pending')],
    [plan.add, inPhase(records, 'to-add')],
    [plan.adopt, records.filter(({ toAdopt }) => toAdopt)],
    [plan.remove, inPhase(records, 'to-remove')],
  ];
  return lists.every(([planned, open]) => planned.toSorted().join() === slotsOf(open).sort().join());
}
