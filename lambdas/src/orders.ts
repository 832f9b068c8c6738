/**
 * An order is a request to the control API, passed through the table. This lets functions outside the VPC
 * work without a network route to the API. Each order has its own row, which also receives the result.
 */
import { Order, tableKeys } from '@skep/contract';
import type { Json, Store } from '@skep/control-api';
import type { Clock, Random } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';

export interface OrderComponents {
  readonly clock: Clock;
  readonly random: Random;
  readonly store: Store;
}

const ID_BYTES = 16;
const POLL_MS = 1_000;

export type OrderErrorCode =
  /** The control API rejected the order. */
  | 'refused'
  /** The control API did not start or finish the order in time. The caller may retry. */
  | 'not-in-time';

/** An order was rejected or timed out. */
export class OrderError extends Error {
  override readonly name = 'OrderError';
  readonly code: OrderErrorCode;
  constructor(code: OrderErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

/**
 * Writes an order, waits up to `waitMs` for the result, then deletes the order. Throws `OrderError` or
 * `StoreError`.
 */
export async function placeOrder(
  { clock, random, store }: OrderComponents,
  ask: Order['ask'],
  waitMs: number,
): Promise<Order & { state: 'done' }> {
  const key = tableKeys.order(toHex(random.bytes(ID_BYTES)));
  const asked: Order = { ask, askedAtMs: clock.wallTime(), state: 'asked' };
  await store.commit([{ key, expectedVersion: 0, put: asked as Json }]);
  const deadlineMs = clock.now() + waitMs;
  for (;;) {
    const row = await store.get(key);
    if (row === undefined)
      throw new OrderError('not-in-time', `the order ${ask.kind} was removed from the table; try again`);
    const order = Order.parse(row.value);
    const isFinished = order.state === 'done' || order.state === 'failed';
    if (isFinished || clock.now() >= deadlineMs) {
      // On a conflict the order may just have finished, so read it again.
      if (!(await store.commit([{ key, expectedVersion: row.version, remove: true }])) && !isFinished)
        continue;
      return resultOf(order, waitMs);
    }
    await sleep(clock, Math.min(POLL_MS, Math.max(1, deadlineMs - clock.now())));
  }
}

function resultOf(order: Order, waitMs: number): Order & { state: 'done' } {
  const { ask, state, message } = order;
  const seconds = Math.round(waitMs / 1_000);
  switch (state) {
    case 'done':
      return { ...order, state };
    case 'failed':
      throw new OrderError('refused', message ?? `${ask.kind} failed; see the control API's log`);
    case 'asked':
      throw new OrderError(
        'not-in-time',
        `the control API did not start the order ${ask.kind} within ${seconds} s; check that its instance is running`,
      );
    case 'working':
      throw new OrderError(
        'not-in-time',
        `the control API did not finish ${ask.kind} within ${seconds} s; try again`,
      );
  }
}
