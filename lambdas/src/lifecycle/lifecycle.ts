/**
 * Handles the CloudFormation custom resources that `LifecycleProperties` describes. A missing response blocks
 * the stack until CloudFormation times out, so we respond even after an error.
 */
import {
  BuildAnswer,
  ClustersAnswer,
  type Declaration,
  DescribeAnswer,
  declaredSpec,
  deployOutputDescription,
  describeProgress,
  describeStop,
  GroupBuildAnswer,
  isUpdating,
  LifecycleProperties,
  MANUAL_UPDATE_ADVICE,
  MAX_UPDATE_WAIT_MS,
  PingAnswer,
  planOutdated,
  StandUpAnswer,
  TeardownAnswer,
  type UpdateView,
} from '@skep/contract';
import { shortList } from '@skep/contract/words';
import { type AwsFunctions, FunctionError } from '@skep/control-api/launchers/aws-functions';
import type { Clock, Http, Random } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { backoffMs, sleep } from '@skep/host/timing';
import * as z from 'zod';
import { awsRetry } from '../retry.ts';
import type { PrivateNames } from './private-names.ts';
import type { StackParts } from './stack-parts.ts';
import { checkPlan, checkUpdate } from './update-check.ts';

/** https://docs.aws.amazon.com/AWSCloudFormation/latest/UserGuide/crpg-ref-requests.html */
export const LifecycleEvent = z.object({
  RequestType: z.enum(['Create', 'Update', 'Delete']),
  ResponseURL: z.url(),
  StackId: z.string(),
  RequestId: z.string(),
  LogicalResourceId: z.string(),
  PhysicalResourceId: z.string().optional(),
  ResourceProperties: z.unknown(),
  OldResourceProperties: z.unknown().optional(),
  /** When the first invocation for this request began. Only an invocation that continues another has it. */
  StartedAtMs: z.number().optional(),
  /** The cluster that the first invocation has created. CloudFormation does not know it yet. */
  ClusterUid: z.string().optional(),
});
export type LifecycleEvent = z.infer<typeof LifecycleEvent>;

export interface LifecycleComponents {
  readonly clock: Clock;
  readonly random: Random;
  readonly http: Http;
  readonly functions: Pick<AwsFunctions, 'call'>;
  readonly names: Pick<PrivateNames, 'remove'>;
  readonly parts: StackParts;
  /** Starts another invocation of this function, and does not wait for it. */
  invokeAgain(event: LifecycleEvent): Promise<void>;
  /** Writes one line to a new stream of the deployment's log group. */
  writeLog(stream: string, line: string): Promise<void>;
}

/** Resource attributes, available through `Fn::GetAtt`. `Id` also becomes the resource's id. */
type Attributes = Readonly<Record<string, string>>;

/** Says that another invocation goes on with the request, and will respond to it. */
class Continued extends Error {}

/** Max wait per function call. The network may drop connections that are idle for longer. */
const CALL_WAIT_MS = 60_000;
/** Failure reasons are cut to this length, because CloudFormation limits the size of a response. */
const MAX_REASON_LENGTH = 1_000;
/** Max time for new IAM permissions to take effect. */
const PERMISSIONS_WAIT_MS = 120_000;
/** Time for a new role to become usable. With a prebuilt image, no build delays its first use. */
const NEW_ROLE_WAIT_MS = 10_000;
const MAX_RESPONSE_ATTEMPTS = 6;
const MAX_LISTED_SLOTS = 10;
/** Extra time for a call to return after its `waitMs`. */
const CALL_MARGIN_MS = 15_000;
/** Time that is kept for deleting a new cluster which has not started. */
const CLEAN_UP_MS = 30_000;
/** The id of a resource whose creation has failed. CloudFormation asks us to delete such a resource too. */
const NOT_CREATED = 'skep-not-created';
const AFTER_SLOW_BUILD =
  'Deploy again. The rollback of a first deployment deletes the image, so its build starts from the beginning. ' +
  'With `cdk deploy --no-rollback`, the build goes on after this error, and the next deployment uses its image.';

/**
 * Handles an event within `withinMs` and sends the result to CloudFormation. Rejects only if sending fails.
 */
export async function serveLifecycle(
  components: LifecycleComponents,
  event: LifecycleEvent,
  withinMs: number,
): Promise<void> {
  const { clock } = components;
  const deadlineMs = clock.now() + withinMs;
  let answer: { Status: 'SUCCESS' | 'FAILED'; Reason?: string; Data?: Attributes };
  try {
    answer = {
      Status: 'SUCCESS',
      Data: await withTimeout(
        clock,
        withinMs,
        handleEvent(components, { StartedAtMs: clock.wallTime(), ...event }, deadlineMs),
      ),
    };
  } catch (error) {
    if (error instanceof Continued) return;
    answer = {
      Status: 'FAILED',
      Reason: await logFailure(components, event, (error as Error).message),
    };
  }
  const { StackId, RequestId, LogicalResourceId } = event;
  const firstId = answer.Status === 'SUCCESS' ? `skep-${LogicalResourceId}` : NOT_CREATED;
  await sendResponse(components, event.ResponseURL, {
    ...answer,
    StackId,
    RequestId,
    LogicalResourceId,
    // CloudFormation treats a new id as a replacement and deletes the old resource.
    PhysicalResourceId: answer.Data?.Id ?? event.PhysicalResourceId ?? firstId,
  });
}

/**
 * Writes the reason to a log stream of its own, and returns it with the stream's name. After a failure, the CDK CLI prints
 * the stream that the reason names in these words. Without one, it prints 50 unrelated lines of the whole log group.
 */
function logFailure(
  { clock, writeLog }: LifecycleComponents,
  { RequestId }: LifecycleEvent,
  message: string,
): Promise<string> {
  const reason = shortReason(message);
  const stream = `failures/${RequestId}`;
  // A slow or missing log must not keep CloudFormation from getting its response.
  return withTimeout(clock, 0, writeLog(stream, message)).then(
    () => `${reason} CloudWatch Log Stream: ${stream}`,
    () => reason,
  );
}

/** Fits a message into one line. Its further lines are a log, of which the end matters most, and a stack trace least. */
function shortReason(message: string): string {
  const [first = '', ...log] = message.split('\n');
  const lines = log.map((line) => line.trim()).filter((line) => line !== '' && !line.startsWith('at '));
  const room = MAX_REASON_LENGTH - first.length - 1;
  if (lines.length === 0 || room <= 0) return first.slice(0, MAX_REASON_LENGTH);
  while (lines.length > 1 && lines.join(' / ').length > room) lines.shift();
  return `${first} ${lines.join(' / ').slice(-room)}`;
}

async function handleEvent(
  components: LifecycleComponents,
  event: LifecycleEvent,
  deadlineMs: number,
): Promise<Attributes> {
  const read = LifecycleProperties.safeParse(event.ResourceProperties);
  if (event.RequestType === 'Delete') {
    // A resource with invalid properties was never created, so there is nothing to delete.
    if (read.success) await deleteResource(components, event, read.data, deadlineMs);
    return {};
  }
  if (!read.success) throw new Error(`invalid resource properties: ${z.prettifyError(read.error)}`);
  try {
    return await applyResource(components, event, read.data, deadlineMs);
  } catch (error) {
    // A rollback sends the old properties, which may have expired or may be unable to start. The deployment has
    // already failed, and a failed rollback would also block all further deployments. Only an image has an
    // attribute that other resources need.
    const { Kind } = read.data;
    if (error instanceof Continued || Kind === 'image' || !(await isRollback(components, event))) throw error;
    return Kind === 'cluster' ? { OutdatedNodes: 'unknown' } : {};
  }
}

async function isRollback({ parts }: LifecycleComponents, event: LifecycleEvent): Promise<boolean> {
  return event.RequestType === 'Update' && (await parts.isRollingBack(event.StackId).catch(() => false));
}

/** CloudFormation deletes the images with their repositories, but it would not stop a running build. */
async function deleteResource(
  components: LifecycleComponents,
  { StackId, PhysicalResourceId = NOT_CREATED }: LifecycleEvent,
  data: LifecycleProperties,
  deadlineMs: number,
): Promise<void> {
  if (data.Kind === 'name') await components.names.remove(data.HostedZone, data.Name);
  if (data.Kind === 'logs') await components.parts.deleteLogGroup(data.Name, StackId);
  if (PhysicalResourceId === NOT_CREATED) return;
  if (data.Kind === 'image')
    await call(components, deadlineMs, data.Build, { action: 'stop' }, GroupBuildAnswer);
  if (data.Kind === 'control-api')
    await tearDown(components, data.Teardown, { scope: 'deployment' }, deadlineMs);
  if (data.Kind === 'cluster')
    await tearDown(
      components,
      data.Teardown,
      { scope: 'cluster', clusterUid: PhysicalResourceId },
      deadlineMs,
    );
}

/** Creates or updates a resource. */
async function applyResource(
  components: LifecycleComponents,
  event: LifecycleEvent,
  data: LifecycleProperties,
  deadlineMs: number,
): Promise<Attributes> {
  const { clock, parts, random } = components;
  const { RequestType, PhysicalResourceId } = event;
  if ('ExpiresAt' in data && data.ExpiresAt !== undefined && Date.parse(data.ExpiresAt) <= clock.wallTime())
    throw new Error(`the time to live ended at ${data.ExpiresAt}: deploy again with a later one`);
  switch (data.Kind) {
    case 'update-check':
      if (RequestType === 'Update') await checkChanges(components, event, data);
      return {};
    case 'image':
      return build(components, data, deadlineMs);
    case 'control-api':
      if (RequestType === 'Update') await parts.startGroup(data.ControlGroup);
      await awaitControlApi(components, data, deadlineMs);
      return {};
    case 'cluster':
      return applyCluster(components, event, data, deadlineMs);
    case 'logs':
      await whenPermitted(components, deadlineMs, () => parts.createLogGroup(data.Name, data.Deployment));
      return {};
    case 'service-linked-role': {
      const create = () => parts.createServiceLinkedRole(data.Service);
      const isNew = await whenPermitted(components, deadlineMs, create);
      if (isNew) await sleep(components.clock, NEW_ROLE_WAIT_MS);
      return {};
    }
    case 'balancer-name': {
      const isKept = PhysicalResourceId !== undefined && (await parts.hasBalancer(PhysicalResourceId));
      return { Id: isKept ? PhysicalResourceId : `skep-${toHex(random.bytes(8))}` };
    }
    case 'name':
      return {};
  }
}

async function checkChanges(
  { parts, functions }: LifecycleComponents,
  { StackId, OldResourceProperties }: LifecycleEvent,
  after: LifecycleProperties & { Kind: 'update-check' },
): Promise<void> {
  const before = OldResourceProperties as typeof after;
  checkUpdate(before, after);
  if (before.Declared === undefined || after.Declared === undefined || before.Cluster !== after.Cluster)
    return;
  const describe = async () => {
    // The function waits for this resource, so a property with its name would be a dependency cycle.
    const name = await parts.findOutput(StackId, deployOutputDescription(after.Fixed.deploymentName!));
    return functions.call(name, { action: 'describe', cluster: after.Cluster }, DescribeAnswer);
  };
  // This update may be the repair of that function. The control API checks the plan again in any case.
  const running = await describe().catch(() => undefined);
  if (running !== undefined) checkPlan(running, before.Declared, after.Declared);
}

async function build(
  components: LifecycleComponents,
  { SourceHash, Build }: LifecycleProperties & { Kind: 'image' },
  deadlineMs: number,
): Promise<Attributes> {
  for (;;) {
    const request = { sourceHash: SourceHash, waitMs: nextWaitMs(components.clock, deadlineMs) };
    const { state, image, message } = await call(components, deadlineMs, Build, request, BuildAnswer);
    if (state === 'built' && image !== undefined) return { Image: image };
    if (state === 'failed') throw new Error(message ?? 'the build failed; see its log');
    if (components.clock.now() >= deadlineMs)
      throw new Error(`the image was not built in time: ${message}. ${AFTER_SLOW_BUILD}`);
  }
}

/** Compares the revision, because the old control API may still answer while its instance shuts down. */
async function awaitControlApi(
  components: LifecycleComponents,
  { Revision, Deploy }: LifecycleProperties & { Kind: 'control-api' },
  deadlineMs: number,
): Promise<void> {
  for (;;) {
    const request = { action: 'ping', waitMs: nextWaitMs(components.clock, deadlineMs) };
    const { serving, revision } = await call(components, deadlineMs, Deploy, request, PingAnswer);
    if (revision === Revision) return;
    if (components.clock.now() < deadlineMs) continue;
    const problem = serving ? `still has the old settings ${revision}` : 'does not answer';
    throw new Error(`The control API ${problem}. Read the stream control-api in the deployment's log group.`);
  }
}

/**
 * Creates the declared cluster, or updates it. The control API rejects changes that it cannot apply. The stack never
 * takes over a cluster that someone else has created, because a rollback or a later update would delete it.
 */
async function applyCluster(
  components: LifecycleComponents,
  event: LifecycleEvent,
  { Spec, Groups, RollingUpdate, Deploy, Teardown }: LifecycleProperties & { Kind: 'cluster' },
  deadlineMs: number,
): Promise<Attributes> {
  const spec = declaredSpec({ Spec, Groups });
  const declaration = {
    spec,
    owner: 'stack' as const,
    rollingUpdate: RollingUpdate === 'true',
    isRollback: await isRollback(components, event),
    declaredAtMs: event.StartedAtMs,
  };
  const findUid = async () => {
    const { clusters } = await call(components, deadlineMs, Deploy, { action: 'clusters' }, ClustersAnswer);
    return clusters.find(({ name }) => name === spec.name)?.uid;
  };
  const existing = await findUid();
  if (existing !== undefined && existing !== event.ClusterUid) {
    if (existing === event.PhysicalResourceId) {
      const Id = await standUp(components, event, Deploy, declaration, deadlineMs);
      return { Id, OutdatedNodes: await listOutdated(components, Deploy, spec.name, deadlineMs) };
    }
    throw new Error(
      `Cluster ${spec.name} exists, but this stack did not create it. Delete it first, or declare another name.`,
    );
  }
  // The cluster was already gone before the update, so a rollback must not bring it back.
  if (declaration.isRollback) return { OutdatedNodes: 'none' };
  try {
    const Id = await standUp(components, event, Deploy, declaration, deadlineMs - CLEAN_UP_MS);
    return { Id, OutdatedNodes: 'none' };
  } catch (error) {
    if (error instanceof Continued) throw error;
    // CloudFormation never learns this uid, so its rollback cannot delete the cluster. One call terminates the
    // instances, and the control API does the rest.
    const clusterUid = await findUid();
    if (clusterUid !== undefined)
      await call(
        components,
        deadlineMs,
        Teardown,
        { scope: 'cluster', clusterUid, waitMs: 0 },
        TeardownAnswer,
      );
    throw error;
  }
}

/**
 * Resolves with the cluster's uid when it is as declared. Only a rolling update gets more than one invocation. So a control API
 * that has died fails the deployment long before the nodes give up on it.
 */
async function standUp(
  components: LifecycleComponents,
  event: LifecycleEvent,
  deployFunction: string,
  declaration: Declaration,
  deadlineMs: number,
): Promise<string> {
  const { clock } = components;
  const limitMs = clock.now() + event.StartedAtMs! + MAX_UPDATE_WAIT_MS - clock.wallTime();
  const untilMs = Math.min(deadlineMs, limitMs);
  let running: UpdateView | undefined;
  let { ClusterUid } = event;
  for (;;) {
    const request = { action: 'stand-up', ...declaration, waitMs: nextWaitMs(clock, untilMs) };
    const answer = await call(components, deadlineMs, deployFunction, request, StandUpAnswer);
    const { complete, uid, update } = answer;
    if (complete && uid !== undefined) return uid;
    if (update?.state === 'failed' || update?.state === 'cancelled') throw new Error(describeStop(update));
    if (isUpdating(update)) running = update;
    if (uid !== undefined && uid !== event.PhysicalResourceId) ClusterUid = uid;
    if (clock.now() < untilMs) continue;
    if (running === undefined) throw new Error(`the cluster is not serving yet: ${missingOf(answer)}`);
    if (clock.now() >= limitMs)
      throw new Error(
        `The update takes too long for CloudFormation. ${describeProgress(running)} ${MANUAL_UPDATE_ADVICE}`,
      );
    await components.invokeAgain({ ...event, ClusterUid });
    throw new Continued();
  }
}

async function listOutdated(
  components: LifecycleComponents,
  deployFunction: string,
  name: string,
  deadlineMs: number,
): Promise<string> {
  const request = { action: 'describe', cluster: name };
  const { cluster, baseRevision } = await call(
    components,
    deadlineMs,
    deployFunction,
    request,
    DescribeAnswer,
  );
  if (cluster === undefined) return 'none';
  const { stayOutdated } = planOutdated(
    cluster,
    { spec: cluster.spec, base: baseRevision },
    { pools: [], losesDisks: true },
  );
  return shortList(stayOutdated.map(({ slot }) => slot)) || 'none';
}

async function tearDown(
  components: LifecycleComponents,
  teardownFunction: string,
  target: { scope: 'deployment' } | { scope: 'cluster'; clusterUid: string },
  deadlineMs: number,
): Promise<void> {
  for (;;) {
    const request = { ...target, waitMs: nextWaitMs(components.clock, deadlineMs) };
    const { state, left } = await call(components, deadlineMs, teardownFunction, request, TeardownAnswer);
    if (state === 'gone') return;
    if (components.clock.now() >= deadlineMs)
      throw new Error(`teardown timed out: ${left.join(', ')}; destroy again to continue`);
  }
}

/** Calls a function and retries if there is no response. */
function call<Answer extends z.ZodType>(
  components: LifecycleComponents,
  deadlineMs: number,
  name: string,
  request: unknown,
  answer: Answer,
): Promise<z.infer<Answer>> {
  const isUnanswered = (error: Error) => error instanceof FunctionError && error.code === 'no-answer';
  return retrying(components, deadlineMs, isUnanswered, () =>
    components.functions.call(name, request, answer),
  );
}

/** Retries a request that is denied, because the function's new IAM permissions take time to propagate. */
function whenPermitted<T>(
  components: LifecycleComponents,
  deadlineMs: number,
  request: () => Promise<T>,
): Promise<T> {
  const isDenied = (error: Error) => error.name.startsWith('AccessDenied');
  const untilMs = Math.min(deadlineMs, components.clock.now() + PERMISSIONS_WAIT_MS);
  return retrying(components, untilMs, isDenied, request);
}

async function retrying<T>(
  { clock, random }: LifecycleComponents,
  deadlineMs: number,
  isRetryable: (error: Error) => boolean,
  request: () => Promise<T>,
): Promise<T> {
  for (let failures = 1; ; failures++) {
    try {
      return await request();
    } catch (error) {
      const waitMs = backoffMs(awsRetry, failures - 1, random);
      if (!isRetryable(error as Error) || clock.now() + waitMs >= deadlineMs) throw error;
      await sleep(clock, waitMs);
    }
  }
}

function missingOf({ slots, message }: z.infer<typeof StandUpAnswer>): string {
  const missing = slots.filter(({ state }) => state !== 'serving');
  const named = missing
    .slice(0, MAX_LISTED_SLOTS)
    .map(({ slot, state, reason }) => `${slot} is ${state}${reason ? ` (${reason})` : ''}`);
  return message ?? `${missing.length} of ${slots.length} nodes: ${named.join(', ')}`;
}

/** Returns the `waitMs` for the next call. */
function nextWaitMs(clock: Clock, deadlineMs: number): number {
  return Math.round(Math.max(0, Math.min(CALL_WAIT_MS, deadlineMs - clock.now())));
}

async function withTimeout<T>(clock: Clock, withinMs: number, work: Promise<T>): Promise<T> {
  const { promise: late, reject } = Promise.withResolvers<never>();
  const seconds = Math.round(withinMs / 1_000);
  const lateMs = withinMs + CALL_MARGIN_MS;
  const timer = clock.setTimer(lateMs, () =>
    reject(new Error(`timed out after ${seconds} s; run the operation again`)),
  );
  try {
    return await Promise.race([work, late]);
  } finally {
    timer.cancel();
  }
}

/** Sends the response to the presigned URL. The content type must be empty to match the signature. */
async function sendResponse(
  { clock, random, http }: LifecycleComponents,
  url: string,
  answer: unknown,
): Promise<void> {
  const init = { method: 'PUT', headers: { 'content-type': '' }, body: JSON.stringify(answer) };
  for (let attempt = 1; ; attempt++) {
    try {
      const response = await http.fetch(url, init);
      await response.body?.cancel();
      if (response.ok) return;
      throw new Error(`CloudFormation's response URL returned ${response.status}`);
    } catch (error) {
      if (attempt === MAX_RESPONSE_ATTEMPTS) throw error;
      await sleep(clock, backoffMs(awsRetry, attempt - 1, random));
    }
  }
}
