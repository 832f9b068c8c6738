/** The declared cluster. Only a Delete deletes it, because a Create or an Update that fails may be a late duplicate. */
import {
  ClustersAnswer,
  ClusterUid,
  type Declaration,
  DescribeAnswer,
  declaredSpec,
  describeProgress,
  describeStop,
  isUpdating,
  MANUAL_UPDATE_ADVICE,
  MAX_UPDATE_WAIT_MS,
  planOutdated,
  replaceOutputDescription,
  StandUpAnswer,
} from '@skep/contract';
import { shortList } from '@skep/contract/words';
import type * as z from 'zod';
import {
  type Attributes,
  call,
  isLate,
  isRollback,
  NeedsMoreTime,
  nextWaitMs,
  type Resource,
  type ResourceRequest,
  tearDown,
  whenPermitted,
} from '../request.ts';

type Answer = z.infer<typeof StandUpAnswer>;

const MAX_LISTED_SLOTS = 10;
/** A shorter call may end before even a healthy control API has taken the order. */
const MIN_ORDER_MS = 15_000;

export const cluster: Resource<'cluster'> = {
  /** The control API rejects changes that it cannot apply, and the name of a cluster that someone else has created. */
  async apply(request, { Spec, Groups, RollingUpdate, Deploy }): Promise<Attributes> {
    const { RequestId, PhysicalResourceId } = request.event;
    const spec = declaredSpec({ Spec, Groups });
    const declaration = {
      spec,
      owner: 'stack' as const,
      rollingUpdate: RollingUpdate === 'true',
      isRollback: await isRollback(request),
      requestId: RequestId,
    };
    // The cluster was already gone before the update, so a rollback must not bring it back.
    if (declaration.isRollback && !(await findUid(request, Deploy, spec.name)))
      return { OutdatedNodes: 'none' };
    const Id = await standUp(request, Deploy, declaration);
    return {
      Id,
      OutdatedNodes: Id === PhysicalResourceId ? await listOutdated(request, Deploy, spec.name) : 'none',
    };
  },

  /** CloudFormation knows the uid only if the creation has succeeded. */
  async remove(request, { Spec, Deploy, Teardown, Deployment }) {
    const { name } = JSON.parse(Spec);
    const clusterUid =
      ClusterUid.safeParse(request.event.PhysicalResourceId).data ?? (await findUid(request, Deploy, name));
    if (clusterUid === undefined) return;
    const keepDisks = await whenPermitted(request, () => isDropped(request, Deployment, name));
    await tearDown(request, Teardown, { scope: 'cluster', clusterUid, keepDisks });
  },
  afterFailedRollback: { OutdatedNodes: 'unknown' },
};

/** Whether an update has dropped the cluster together with its construct. The user has then not asked to delete its data. */
async function isDropped(
  { parts, event }: ResourceRequest,
  deployment: string,
  name: string,
): Promise<boolean> {
  // A rollback deletes only the cluster that the failed deployment has created.
  if (!(await parts.isInUpdate(event.StackId)) || (await parts.isRollingBack(event.StackId))) return false;
  return (await parts.outputs(event.StackId)).get(replaceOutputDescription(deployment)) !== name;
}

/** Finds only a cluster that the stack has created. */
async function findUid(
  request: ResourceRequest,
  deployFunction: string,
  name: string,
): Promise<string | undefined> {
  const { clusters } = await call(
    request,
    deployFunction,
    { action: 'clusters', owner: 'stack' },
    ClustersAnswer,
  );
  return clusters.find((each) => each.name === name)?.uid;
}

/** Resolves with the cluster's uid when it is as declared. Only a running update gets more than one invocation. */
async function standUp(
  request: ResourceRequest,
  deployFunction: string,
  declaration: Declaration,
): Promise<string> {
  const { clock, event } = request;
  const limitMs = clock.now() + event.StartedAtMs + MAX_UPDATE_WAIT_MS - clock.wallTime();
  const limited = { ...request, deadlineMs: Math.min(request.deadlineMs, limitMs) };
  let latest: Answer | undefined;
  let running: Answer['update'];
  do {
    const payload = { action: 'stand-up', ...declaration, waitMs: nextWaitMs(limited) };
    const answer = await call(request, deployFunction, payload, StandUpAnswer);
    const { complete, uid, update } = answer;
    if (complete && uid !== undefined) return uid;
    if (update?.state === 'failed' || update?.state === 'cancelled') throw new Error(describeStop(update));
    if (isUpdating(update)) running = update;
    if (latest === undefined || uid !== undefined || payload.waitMs >= MIN_ORDER_MS) latest = answer;
  } while (!isLate(limited));
  if (running === undefined) throw new Error(`the cluster is not serving yet: ${missingOf(latest)}`);
  if (clock.now() < limitMs) throw new NeedsMoreTime();
  throw new Error(
    `The update takes too long for CloudFormation. ${describeProgress(running)} ${MANUAL_UPDATE_ADVICE}`,
  );
}

function missingOf({ slots, message }: Answer): string {
  const missing = slots.filter(({ state }) => state !== 'serving');
  const named = missing
    .slice(0, MAX_LISTED_SLOTS)
    .map(({ slot, state, reason }) => `${slot} is ${state}${reason ? ` (${reason})` : ''}`);
  return message ?? `${missing.length} of ${slots.length} nodes: ${named.join(', ')}`;
}

async function listOutdated(request: ResourceRequest, deployFunction: string, name: string): Promise<string> {
  const payload = { action: 'describe', cluster: name };
  const { cluster: running, baseRevision: base } = await call(
    request,
    deployFunction,
    payload,
    DescribeAnswer,
  );
  if (running === undefined) return 'none';
  const { stayOutdated } = planOutdated(running, { spec: running.spec, base }, false);
  return shortList(stayOutdated.map(({ slot }) => slot)) || 'none';
}
