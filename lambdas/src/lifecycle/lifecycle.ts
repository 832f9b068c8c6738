/**
 * Handles the CloudFormation custom resources that `LifecycleProperties` describes. A missing response blocks
 * the stack until CloudFormation times out, so we respond even after an error.
 */
import {
  BuildAnswer,
  ClusterSpec,
  LifecycleProperties,
  StandUpAnswer,
  TeardownAnswer,
  withProgramDefaults,
} from '@skep/contract';
import { type AwsFunctions, FunctionError } from '@skep/control-api/launchers/aws-functions';
import { toHex } from '@skep/p2p-core/bytes';
import type { Clock, Http, Random } from '@skep/p2p-core/host';
import { backoffMs, sleep } from '@skep/p2p-core/timing';
import * as z from 'zod';
import { awsRetry } from '../retry.ts';
import type { PrivateNames } from './private-names.ts';
import type { StackParts } from './stack-parts.ts';

/** https://docs.aws.amazon.com/AWSCloudFormation/latest/UserGuide/crpg-ref-requests.html */
export const LifecycleEvent = z.object({
  RequestType: z.enum(['Create', 'Update', 'Delete']),
  ResponseURL: z.url(),
  StackId: z.string(),
  RequestId: z.string(),
  LogicalResourceId: z.string(),
  PhysicalResourceId: z.string().optional(),
  ResourceProperties: z.unknown(),
});
export type LifecycleEvent = z.infer<typeof LifecycleEvent>;

export interface LifecycleComponents {
  readonly clock: Clock;
  readonly random: Random;
  readonly http: Http;
  readonly functions: Pick<AwsFunctions, 'call'>;
  readonly names: Pick<PrivateNames, 'remove'>;
  readonly parts: StackParts;
}

/** Resource attributes, available through `Fn::GetAtt`. */
type Attributes = Readonly<Record<string, string>>;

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
      Data: await withTimeout(clock, withinMs, handleEvent(components, event, deadlineMs)),
    };
  } catch (error) {
    const { message } = error as Error;
    answer = { Status: 'FAILED', Reason: message.slice(0, MAX_REASON_LENGTH) };
  }
  const { StackId, RequestId, LogicalResourceId } = event;
  await sendResponse(components, event.ResponseURL, {
    ...answer,
    StackId,
    RequestId,
    LogicalResourceId,
    // CloudFormation treats a new id as a replacement and deletes the old resource.
    PhysicalResourceId: answer.Data?.BalancerName ?? event.PhysicalResourceId ?? `skep-${LogicalResourceId}`,
  });
}

async function handleEvent(
  components: LifecycleComponents,
  { RequestType, ResourceProperties, StackId, PhysicalResourceId }: LifecycleEvent,
  deadlineMs: number,
): Promise<Attributes> {
  const { parts, random } = components;
  const read = LifecycleProperties.safeParse(ResourceProperties);
  if (RequestType === 'Delete') {
    // A resource with invalid properties was never created, so there is nothing to delete. An image needs no
    // action either, because it is deleted with its repository.
    if (!read.success) return {};
    if (read.data.Kind === 'cluster') return tearDown(components, read.data, deadlineMs);
    if (read.data.Kind === 'name') await components.names.remove(read.data.HostedZone, read.data.Name);
    if (read.data.Kind === 'logs') await parts.deleteLogGroup(read.data.Name, StackId);
    return {};
  }
  if (!read.success) {
    throw new Error(`invalid resource properties: ${z.prettifyError(read.error)}`);
  }
  const { data } = read;
  switch (data.Kind) {
    case 'image':
      return build(components, data, deadlineMs);
    case 'cluster':
      try {
        if (data.ExpiresAt !== undefined && Date.parse(data.ExpiresAt) <= components.clock.wallTime())
          throw new Error(`the time to live ended at ${data.ExpiresAt}: deploy again with a later one`);
        if (RequestType === 'Update' && data.ControlGroup) await parts.startGroup(data.ControlGroup);
        return await createCluster(components, data, deadlineMs);
      } catch (error) {
        // A rollback sends the old properties, whose cluster may have expired or may be unable to start. The
        // deployment has already failed, and a failed rollback would also block all further deployments.
        if (RequestType === 'Update' && (await parts.isRollingBack(StackId).catch(() => false))) return {};
        throw error;
      }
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
      return { BalancerName: isKept ? PhysicalResourceId : `skep-${toHex(random.bytes(8))}` };
    }
    case 'name':
      return {};
  }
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
      throw new Error(`the image was not built in time: ${message}; deploy again to continue`);
  }
}

/** Creates the cluster, or resizes an existing one. The control API rejects other changes to the spec. */
async function createCluster(
  components: LifecycleComponents,
  { Spec, Deploy }: LifecycleProperties & { Kind: 'cluster' },
  deadlineMs: number,
): Promise<Attributes> {
  if (Spec === undefined) return {};
  const spec = ClusterSpec.parse(withProgramDefaults(JSON.parse(Spec)));
  for (;;) {
    const request = { action: 'stand-up', spec, waitMs: nextWaitMs(components.clock, deadlineMs) };
    const answer = await call(components, deadlineMs, Deploy, request, StandUpAnswer);
    if (answer.complete && answer.uid !== undefined) return { Uid: answer.uid };
    if (components.clock.now() >= deadlineMs)
      throw new Error(`the cluster is not serving yet: ${missingOf(answer)}`);
  }
}

async function tearDown(
  components: LifecycleComponents,
  { Teardown }: LifecycleProperties & { Kind: 'cluster' },
  deadlineMs: number,
): Promise<Attributes> {
  for (;;) {
    const request = { scope: 'cluster', waitMs: nextWaitMs(components.clock, deadlineMs) };
    const { state, left } = await call(components, deadlineMs, Teardown, request, TeardownAnswer);
    if (state === 'gone') return {};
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
    reject(new Error(`timed out after ${seconds} s; run the operation again to continue`)),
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
