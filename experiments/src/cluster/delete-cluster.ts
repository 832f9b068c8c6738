import { type ApiClient, ApiError, type ClusterView } from '@skep/contract';
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';

export interface DeletionOptions {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly everyMs: number;
  /** With `owner`, a cluster of another owner stays, and counts as deleted. */
  readonly query?: NonNullable<Parameters<ApiClient['deleteCluster']>[0]['query']> | undefined;
  /** Called after each look at a cluster that still exists. It throws to end the wait. */
  onWait(cluster: ClusterView): void;
  /** Called after each failed request. Unless it throws, the request is repeated. */
  onError(error: unknown, isAccepted: boolean): void;
}

/** Deletes a cluster and waits until it is gone. A cluster that does not exist counts as deleted. */
export async function deleteAndWait(
  api: ApiClient,
  cluster: string,
  options: DeletionOptions,
): Promise<void> {
  const { clock, signal, everyMs, query = {}, onWait, onError } = options;
  const params = { cluster };
  let isAccepted = false;
  for (;;) {
    let view: ClusterView | undefined;
    try {
      if (!isAccepted) await api.deleteCluster({ params, query });
      isAccepted = true;
      view = await api.getCluster({ params });
    } catch (error) {
      if (error instanceof ApiError && error.status === 404) return;
      if (error instanceof ApiError && error.problem?.code === 'cluster-owned' && query.owner) return;
      signal.throwIfAborted();
      onError(error, isAccepted);
    }
    if (view !== undefined) onWait(view);
    await sleep(clock, everyMs, signal);
  }
}
