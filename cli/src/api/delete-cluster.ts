import type { ApiClient, ClusterView } from '@skep/contract';
import { type DeletionOptions, deleteAndWait } from '@skep/experiments/delete-cluster';
import { type WaitOptions, within } from '../basics/timing.ts';

interface Limits extends Omit<WaitOptions, 'awaited'>, Partial<Pick<WaitOptions, 'awaited'>> {
  readonly everyMs?: number;
  readonly query?: DeletionOptions['query'];
  /** Whether to repeat a request after this error. By default, every error ends the wait. */
  readonly retries?: (error: unknown) => boolean;
}

/** Calls `deleteAndWait` with a timeout. It then rejects with a `CliError` that names the remaining nodes. */
export function deleteCluster(api: ApiClient, name: string, limits: Limits): Promise<void> {
  const { clock, everyMs = 100, query, retries } = limits;
  let left = 'its nodes';
  const awaited = () => `${left} to stop. The deletion continues; check it with \`skep status\``;
  const onWait = ({ nodes }: ClusterView) => {
    left = nodes.map((node) => node.slot).join(', ') || 'the cluster';
  };
  const onError = (error: unknown) => {
    if (!retries?.(error)) throw error;
  };
  return within({ awaited, ...limits }, (signal) =>
    deleteAndWait(api, name, { clock, signal, everyMs, query, onWait, onError }),
  );
}
