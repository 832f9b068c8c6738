/** Runs the self-tests or a script on every node of a cluster and returns the results. */
import { combinedOutcome, type Order, type RunTestsAnswer, type RunTestsRequest } from '@skep/contract';
import { toHex } from '@skep/host/bytes';
import type * as z from 'zod';
import { type OrderComponents, placeOrder } from '../orders.ts';

/** Waits up to `waitMs` in total. Throws `OrderError`, for example if the cluster does not exist. */
export async function runTests(
  components: OrderComponents,
  { cluster, script, waitMs }: RunTestsRequest,
): Promise<z.infer<typeof RunTestsAnswer>> {
  const ask: Order['ask'] =
    script === undefined
      ? { kind: 'run-tests', cluster }
      : { kind: 'run-script', cluster, script, test: toHex(components.random.bytes(8)) };
  const { results = [] } = await placeOrder(components, ask, waitMs);
  return { ok: combinedOutcome(results) === 'passed', results };
}
