/** Asks the control API to create a cluster, then polls the table until every node is serving. */
import { type ClusterSpec, Generation, NodeState, SlotName, type StandUpAnswer } from '@skep/contract';
import type { Store } from '@skep/control-api';
import { sleep } from '@skep/host/timing';
import * as z from 'zod';
import type { LaunchAgreements } from '../launches/agreement.ts';
import { type OrderComponents, OrderError, placeOrder } from '../orders.ts';

/** The fields that we read from the control API's rows (control-api/src/decisions/rows.ts). */
const Slot = z.object({ slot: SlotName, generation: Generation });
const Machine = z.object({
  slot: SlotName,
  generation: Generation,
  state: NodeState,
  reason: z.string().optional(),
});

type Slots = z.infer<typeof StandUpAnswer>['slots'];

const POLL_MS = 2_000;

/**
 * Reuses an existing cluster with the same spec. Resolves within `waitMs`, even if the cluster is incomplete.
 * Throws `OrderError` if the control API rejects the order, for example because the name is taken. Throws at
 * once if EC2 refuses a launch, for example because of a quota.
 */
export async function createCluster(
  components: OrderComponents & { readonly agreements: LaunchAgreements },
  spec: ClusterSpec,
  waitMs: number,
): Promise<z.infer<typeof StandUpAnswer>> {
  const { clock, store, agreements } = components;
  const deadlineMs = clock.now() + waitMs;
  if (await agreements.isClosed())
    throw new Error('The deployment is being destroyed, so it starts no cluster.');
  let uid: string | undefined;
  try {
    uid = (await placeOrder(components, { kind: 'create-cluster', spec }, waitMs)).clusterUid;
  } catch (error) {
    if (!(error instanceof OrderError) || error.code !== 'not-in-time') throw error;
    return { cluster: spec.name, complete: false, slots: [], message: error.message };
  }
  if (uid === undefined) throw new Error(`the control API created ${spec.name} but returned no uid`);
  for (;;) {
    const slots = await slotStatuses(store, uid);
    if (await agreements.isClosed(uid)) throw new Error(`Cluster ${spec.name} was deleted while it started.`);
    await checkRefusals(agreements, uid, slots);
    const complete = slots.length > 0 && slots.every(({ state }) => state === 'serving');
    if (complete || clock.now() + POLL_MS > deadlineMs) return { cluster: spec.name, uid, complete, slots };
    await sleep(clock, POLL_MS);
  }
}

async function checkRefusals(agreements: LaunchAgreements, uid: string, slots: Slots): Promise<void> {
  const reasons = new Set(slots.filter(({ state }) => state === 'failed').map(({ reason }) => reason));
  if (reasons.size === 0) return;
  for (const { row } of (await agreements.list(uid)).values()) {
    if (row.state === 'refused' && reasons.has(row.message)) throw new Error(row.message);
  }
}

export async function slotStatuses(store: Store, uid: string): Promise<Slots> {
  const [slotRows, machineRows] = await Promise.all([
    store.list(`cluster/${uid}/slots/`),
    store.list(`cluster/${uid}/machines/`),
  ]);
  const machines = new Map(
    machineRows.map(({ value }) => {
      const machine = Machine.parse(value);
      return [`${machine.slot}@${machine.generation}`, machine];
    }),
  );
  return slotRows.map(({ value }) => {
    const { slot, generation } = Slot.parse(value);
    const { state = 'launching', reason } = machines.get(`${slot}@${generation}`) ?? {};
    return { slot, generation, state, ...(reason === undefined ? {} : { reason }) };
  });
}
