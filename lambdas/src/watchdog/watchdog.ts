/**
 * The watchdog Lambda heals clusters while the control API is down. It runs a temporary control API until the
 * real one is back or the invocation runs out of time. Machines cannot report to the Lambda, so it ignores
 * silence and acts only on EC2's instance states. The two control APIs may safely run at once, because every
 * write is a compare-and-set.
 */
import { type ApiClient, type RedeploymentView, tableKeys, type WatchdogAnswer } from '@skep/contract';
import type { Store } from '@skep/control-api';
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';
import * as z from 'zod';

/** A temporary control API that does not listen on the network. */
export interface FallbackApi {
  readonly client: ApiClient;
  start(): Promise<void>;
  stop(): Promise<void>;
}

export interface WatchdogComponents {
  readonly clock: Clock;
  readonly store: Store;
  /** Called only if the control API is down. */
  readonly createFallback: () => Promise<FallbackApi>;
}

export interface WatchdogOptions {
  /** Max run time. */
  readonly forMs: number;
  /** Time after which the deployment is no longer healed, in ISO 8601. */
  readonly expiresAt?: string;
}

/** The control API counts as down if it has written no heartbeat for this long. */
const GONE_AFTER_MS = 60_000;
const POLL_MS = 3_000;

const Heartbeat = z.object({ atMs: z.number() });

export async function runWatchdog(
  components: WatchdogComponents,
  { forMs, expiresAt }: WatchdogOptions,
): Promise<z.infer<typeof WatchdogAnswer>> {
  const { clock, store, createFallback } = components;
  const deadlineMs = clock.now() + forMs;
  const silentMs = await silence(clock, store);
  const isExpired = expiresAt !== undefined && Date.parse(expiresAt) <= clock.wallTime();
  // A control API that has never started has no clusters to heal.
  if (silentMs === undefined) return { acted: false, redeployments: [] };
  const nothing = { controlApiSilentMs: silentMs, acted: false, redeployments: [] };
  if (silentMs < GONE_AFTER_MS || isExpired) return nothing;
  const api = await createFallback();
  const before = new Set(await redeployments(api.client));
  await api.start();
  try {
    while (clock.now() + POLL_MS <= deadlineMs) {
      await sleep(clock, POLL_MS);
      if (await isControlApiUp(clock, store)) break;
    }
    const after = await redeployments(api.client);
    return { ...nothing, acted: true, redeployments: after.filter((each) => !before.has(each)) };
  } finally {
    await api.stop();
  }
}

export async function isControlApiUp(clock: Clock, store: Store): Promise<boolean> {
  return ((await silence(clock, store)) ?? GONE_AFTER_MS) < GONE_AFTER_MS;
}

/** Milliseconds since the control API's last heartbeat, or undefined if there is none. */
async function silence(clock: Clock, store: Store): Promise<number | undefined> {
  const row = await store.get(tableKeys.heartbeat);
  return row && clock.wallTime() - Heartbeat.parse(row.value).atMs;
}

async function redeployments(client: ApiClient): Promise<string[]> {
  const clusters = await client.listClusters({});
  const all = await Promise.all(
    clusters.map(async ({ name }) => {
      const found: RedeploymentView[] = await client.listRedeployments({ params: { cluster: name } });
      return found.map(({ id }) => `${name} ${id}`);
    }),
  );
  return all.flat();
}
