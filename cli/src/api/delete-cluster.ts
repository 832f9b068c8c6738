import { type ApiClient, ApiError, hasEnded } from '@skep/contract';
import { until, type WaitOptions } from '../basics/timing.ts';
import { readRunner } from '../operations/daemon/daemon.ts';

/** Deletes a cluster and waits for its nodes to stop. Rejects with `CliError` on a timeout. */
export async function deleteCluster(
  api: ApiClient,
  name: string,
  limits: Omit<WaitOptions, 'awaited'>,
): Promise<void> {
  const params = { cluster: name };
  await api.deleteCluster({ params });
  let left = 'its nodes';
  const awaited = () => `${left} to stop. The deletion continues; check it with \`skep status\``;
  await until({ ...limits, everyMs: 100, awaited }, async () => {
    try {
      const cluster = await api.getCluster({ params });
      left = cluster.nodes.map((node) => node.slot).join(', ') || 'the cluster';
      return undefined;
    } catch (error) {
      if (error instanceof ApiError && error.status === 404) return true;
      throw error;
    }
  });
}

export async function listUnfinishedStudies(api: ApiClient, cursor = 0): Promise<string[]> {
  const { items, next } = await api.listStudies({ query: { cursor } });
  const ids = items.filter((study) => !hasEnded(study)).map(({ id }) => id);
  return next === undefined ? ids : [...ids, ...(await listUnfinishedStudies(api, next))];
}

/** Whether the daemon leads to unfinished studies on Kubernetes. They must keep their control API. */
export async function hasRemoteStudies(api: ApiClient, directory: string): Promise<boolean> {
  return readRunner(directory)?.kubernetes !== undefined && (await listUnfinishedStudies(api)).length > 0;
}
