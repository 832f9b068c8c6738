/** Makes all calls for one request of CloudFormation act as one, also if the event arrives twice or late. */
import { type Declaration, Order, tableKeys } from '@skep/contract';
import type { Json } from '@skep/control-api';
import * as z from 'zod';
import { createCluster } from './create-cluster.ts';

const RequestRow = z.object({ declaredAtMs: z.number(), uid: z.string().optional() });

/** Like `createCluster`. Also throws if the request has had a cluster, and that is gone. */
export async function applyStackRequest(
  components: Parameters<typeof createCluster>[0],
  requestId: string,
  requested: Declaration,
  waitMs: number,
): ReturnType<typeof createCluster> {
  const { clock, store, agreements } = components;
  const { name } = requested.spec;
  const key = tableKeys.request(requestId);
  // Here and below, a conflict means that another call of this request came first.
  await store.commit([{ key, expectedVersion: 0, put: { declaredAtMs: clock.wallTime() } }]);
  const row = (await store.get(key))!;
  const { declaredAtMs, uid } = RequestRow.parse(row.value);
  if (uid !== undefined && (await agreements.isClosed(uid)))
    throw new Error(`Cluster ${name} has been deleted.`);

  const rollbackKey = tableKeys.order(`rollback-${name}`);
  const waiting = await store.get(rollbackKey);
  if (waiting !== undefined && Order.parse(waiting.value).askedAtMs < declaredAtMs)
    await store.commit([{ key: rollbackKey, expectedVersion: waiting.version, remove: true }]);

  const declaration = { ...requested, declaredAtMs };
  const answer = await createCluster(components, declaration, waitMs);
  if (answer.uid !== undefined && uid === undefined)
    await store.commit([{ key, expectedVersion: row.version, put: { declaredAtMs, uid: answer.uid } }]);
  if (answer.uid !== undefined || !requested.isRollback) return answer;

  // CloudFormation will count the old spec as deployed, and never send it again.
  const keptFor = (await agreements.openClusters()).find((each) => each.name === name)?.uid;
  if (keptFor === undefined) return answer;
  const order: Order = {
    ask: { kind: 'apply-spec', ...declaration },
    askedAtMs: declaredAtMs,
    keptFor,
    state: 'asked',
  };
  await store.commit([{ key: rollbackKey, expectedVersion: 0, put: order as Json }]);
  return {
    ...answer,
    message: 'the control API does not answer. It applies the earlier spec when it returns.',
  };
}
