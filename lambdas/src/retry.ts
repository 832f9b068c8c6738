import type { Backoff } from '@skep/host/timing';

/** Retries an AWS call that was throttled or has failed. */
export const awsRetry: Backoff = { firstMs: 250, maxMs: 5_000 };
