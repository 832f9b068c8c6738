/** Runs the self-tests on every node of a cluster and returns the results. */
import type { RunTestsAnswer, RunTestsRequest } from '@skep/contract';
import type * as z from 'zod';
import { type OrderComponents, placeOrder } from '../orders.ts';

/** Throws `OrderError`, for example if the cluster does not exist. */
export async function runTests(
  components: OrderComponents,
  { cluster, waitMs }: RunTestsRequest,
): Promise<z.infer<typeof RunTestsAnswer>> {
  const { results = [] } = await placeOrder(components, { kind: 'run-tests', cluster }, waitMs);
  return { ok: results.length > 0 && results.every(({ outcome }) => outcome === 'passed'), results };
}
