/**
 * Lets a drain move the pods of a lasting cluster, and limits it with one PodDisruptionBudget for each group.
 *
 * A budget has a whole number in `minAvailable`. Kubernetes works out the other forms from the size of a controller that it can
 * scale. A fixed number also stays right while the replacement of a pod does not exist yet.
 */
import { labels, networkName } from '../docker/naming.ts';
import { BUDGETS, type KubernetesApi } from './api.ts';
import { autoscalerAnnotations, GROUP_LABEL, groupLabels, ownersOf, type PodParts } from './manifests.ts';
import type { Pod } from './status.ts';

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

/** Lets autoscalers move only the pods whose group has a budget. The user's own annotations win. Rejects with `KubernetesError`. */
export async function markMovablePods(
  api: Pick<KubernetesApi, 'patch'>,
  pods: readonly Pod[],
  minimums: ReadonlyMap<string, number>,
  ofUser: PodParts['pod']['annotations'] = {},
): Promise<void> {
  for (const { metadata } of pods) {
    const wanted = Object.entries(autoscalerAnnotations(minimums.has(metadata.labels?.[GROUP_LABEL] ?? '')));
    const changes = wanted.filter(
      ([name, value]) => !(name in ofUser) && metadata.annotations?.[name] !== value,
    );
    if (changes.length === 0 || metadata.deletionTimestamp !== undefined) continue;
    await api.patch(`pods/${metadata.name}`, { metadata: { annotations: Object.fromEntries(changes) } });
  }
}
