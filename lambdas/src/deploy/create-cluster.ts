/** Asks the control API to create or change a cluster, then polls the table until that is done. */
import {
  type Declaration,
  formatMachineId,
  Generation,
  isUpdating,
  membersOf,
  NodeState,
  type Order,
  prefixOf,
  SlotName,
  type StandUpAnswer,
  type UpdateView,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { Store } from '@skep/control-api';
import { sleep } from '@skep/host/timing';
import * as z from 'zod';
import type { LaunchAgreements } from '../launches/agreement.ts';
import { type OrderComponents, OrderError, placeOrder } from '../orders.ts';
import { readRunningCluster, readUpdate } from './cluster-rows.ts';

/** The fields that we read from the control API's rows (control-api/src/decisions/state/rows.ts). */
const Slot = z.object({ slot: SlotName, generation: Generation, held: z.literal(true).optional() });
const Machine = z.object({
  slot: SlotName,
  generation: Generation,
  state: NodeState,
  reason: z.string().optional(),
  hasStarted: z.literal(true).optional(),
  failedStarts: z.object({ reason: z.string() }).optional(),
});

type Slots = z.infer<typeof StandUpAnswer>['slots'];

const POLL_MS = 2_000;

/**
 * Updates an existing cluster of that name. Resolves within `waitMs`, even if the cluster is incomplete.
 * Throws `OrderError` if the control API rejects the order, for example because the name is taken. Throws at
 * once if EC2 refuses a launch, for example because of a quota.
 */
export async function createCluster(
  components: OrderComponents & { readonly agreements: LaunchAgreements },
  declaration: Declaration,
  waitMs: number,
): Promise<z.infer<typeof StandUpAnswer>> {
  const { clock, store, agreements } = components;
  const { spec, isRollback } = declaration;
  const deadlineMs = clock.now() + waitMs;
  if (await agreements.isClosed())
    throw new Error('The deployment is being destroyed, so it starts no cluster.');
  let order: Order;
  try {
    order = await placeOrder(components, { kind: 'apply-spec', ...declaration }, waitMs);
  } catch (error) {
    if (!(error instanceof OrderError) || error.code !== 'not-in-time') throw error;
    return { cluster: spec.name, complete: false, slots: [], message: error.message };
  }
  const uid = order.clusterUid;
  if (uid === undefined) throw new Error(`the control API created ${spec.name} but returned no uid`);
  for (;;) {
    const update = order.update === undefined ? undefined : await readUpdate(store, uid);
    if (update?.id !== order.update)
      throw new Error(`Another update of ${spec.name} has taken over. Try again when it has ended.`);
    const slots = await awaitedSlots(store, uid);
    if (await agreements.isClosed(uid)) throw new Error(`Cluster ${spec.name} was deleted while it started.`);
    // An update may be the cure for an earlier refusal, so only the machines that it has started count.
    const started = slots.filter((slot) => update?.starting.includes(formatMachineId(slot)) ?? true);
    if (!isRollback) await checkRefusals(agreements, uid, started);
    const hasStopped = update?.state === 'failed' || update?.state === 'cancelled';
    // Without slots, either the spec has no nodes, or the table has lost the cluster.
    const exists = slots.length > 0 || membersOf(spec).length === 0;
    const complete = !hasStopped && exists && isDone(declaration, slots, update);
    if (complete || hasStopped || clock.now() + POLL_MS > deadlineMs)
      return { cluster: spec.name, uid, complete, slots, update };
    await sleep(clock, POLL_MS);
  }
}

/** Without `rollingUpdate`, a program may need hours to become ready. A group with `after` cannot even start before that. */
function isDone(
  { spec, rollingUpdate = true }: Declaration,
  slots: Slots,
  update: UpdateView | undefined,
): boolean {
  const waiting = slots.filter(({ state }) => state !== 'serving');
  if (rollingUpdate) return waiting.length === 0 && !isUpdating(update);
  const hasOpenWork =
    update !== undefined && [...update.pending, ...update.toAdd, ...update.toRemove].length > 0;
  const hasBegun = ({ slot, state, hasStarted }: Slots[number]) =>
    state === 'joined' && (hasStarted || spec.groups?.[prefixOf(slot)]?.after?.length);
  return !hasOpenWork && waiting.every(hasBegun);
}

/** Leaves out the slots that are empty because of an operator's action. Nothing would ever fill them. */
async function awaitedSlots(store: Store, uid: string): Promise<Slots> {
  const slots = await slotStatuses(store, uid);
  if (!slots.some(({ held }) => held)) return slots;
  const { nodes } = await readRunningCluster(store, uid);
  const declared = new Set(nodes.filter(({ isDeclared }) => isDeclared).map(({ slot }) => slot));
  return slots.filter(({ slot, held, state }) => !held || (state === 'failed' && declared.has(slot)));
}

const STAYS =
  'Unless CloudFormation rolls it back, the cluster stays until the teardown function deletes it.';

async function checkRefusals(agreements: LaunchAgreements, uid: string, slots: Slots): Promise<void> {
  const reasons = new Set(slots.filter(({ state }) => state === 'failed').map(({ reason }) => reason));
  if (reasons.size === 0) return;
  for (const { row } of (await agreements.list(uid)).values()) {
    if (row.state === 'refused' && reasons.has(row.message))
      throw new Error(`${row.message.replace(/\.$/, '')}. ${STAYS}`);
  }
}

async function slotStatuses(store: Store, uid: string): Promise<Slots> {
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
    const { slot, generation, held } = Slot.parse(value);
    const {
      state = 'launching',
      reason,
      failedStarts,
      hasStarted,
    } = machines.get(`${slot}@${generation}`) ?? {};
    const lastFailure = state === 'launching' ? failedStarts?.reason : undefined;
    return { slot, generation, state, ...defined({ held, hasStarted, reason: reason ?? lastFailure }) };
  });
}
