/**
 * Lets a drain move the pods of a lasting cluster, and limits it with one PodDisruptionBudget for each group.
 *
 * A budget has a whole number in `minAvailable`. Kubernetes works out the other forms from the size of a controller that it can
 * scale. A fixed number also stays right while the replacement of a pod does not exist yet.
 */
import { labels, networkName } from '../docker/naming.ts';
import { BUDGETS, type KubernetesApi } from './api.ts';
import { groupLabels, ownersOf } from './manifests.ts';

interface Budget {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly minAvailable?: number };
}

interface Cluster {
  readonly release: string;
  readonly ownerUid: string;
  readonly clusterUid: string;
}

/** Creates, changes and deletes budgets until they match `minimums`. Rejects with `KubernetesError`. */
export async function applyBudgets(
  api: KubernetesApi,
  { release, ownerUid, clusterUid }: Cluster,
  minimums: ReadonlyMap<string, number>,
): Promise<void> {
  const selector = `${labels.owner}=${release},${labels.cluster}=${clusterUid}`;
  const { items } = (await api.get<{ items: Budget[] }>(`${BUDGETS}?labelSelector=${selector}`))!;
  const unwanted = new Map(items.map((budget) => [budget.metadata.name, budget]));
  for (const [group, minAvailable] of minimums) {
    const name = `${networkName(clusterUid)}-${group}`;
    const existing = unwanted.get(name);
    unwanted.delete(name);
    if (existing === undefined) {
      const own = { [labels.owner]: release, [labels.cluster]: clusterUid };
      await api.create(BUDGETS, {
        metadata: { name, labels: own, ownerReferences: ownersOf(release, ownerUid) },
        spec: { minAvailable, selector: { matchLabels: groupLabels(clusterUid, group) } },
      });
    } else if (existing.spec.minAvailable !== minAvailable) {
      await api.patch(`${BUDGETS}/${name}`, { spec: { minAvailable } });
    }
  }
  for (const name of unwanted.keys()) await api.delete(`${BUDGETS}/${name}`);
}
