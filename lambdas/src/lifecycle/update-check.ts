/** Compares an update with the deployed settings. The CDK cannot do that, because it does not know the old values. */
import {
  type DeclaredCluster,
  type DescribeAnswer,
  type LifecycleProperties,
  planStackUpdate,
} from '@skep/contract';
import type * as z from 'zod';

type Settings = LifecycleProperties & { Kind: 'update-check' };

/** Throws if the update would lose a cluster or an option that the user has not named, or change a fixed setting. */
export function checkUpdate(before: Settings, after: Settings): void {
  const old = before.Cluster;
  if (old !== undefined && old !== after.Cluster && old !== after.Replace) {
    const declared = after.Cluster === undefined ? 'no cluster' : `the cluster ${after.Cluster}`;
    throw new Error(
      `The stack declares the cluster ${old}, but this update declares ${declared}. To keep ${old}, repeat the options ` +
        `of the last deployment, such as -c spec. To delete ${old} and its data, add -c replace=${old}.`,
    );
  }
  for (const [name, value] of Object.entries(after.Fixed)) {
    const deployed = before.Fixed[name] ?? value;
    if (deployed === value) continue;
    throw new Error(
      `A deployed stack cannot change ${name} from ${deployed} to ${value}. Keep the old value, or destroy the stack first.`,
    );
  }
  const missing = (before.Given ?? []).filter((name) => !after.Given?.includes(name));
  const forgotten = missing.filter((name) => !after.Unset?.includes(name));
  if (forgotten.length === 0) return;
  throw new Error(
    `This update leaves out ${forgotten.join(', ')}, which the last deployment has set. Repeat the options of that ` +
      `deployment. To use the defaults instead, add --context unset=${missing.join(',')}.`,
  );
}

/** Throws if the running cluster cannot become the declared one, or not in time. */
export function checkPlan(
  { cluster, baseRevision }: z.infer<typeof DescribeAnswer>,
  before: DeclaredCluster,
  after: DeclaredCluster,
): void {
  if (cluster === undefined) return;
  // The properties have only the hash of the image's sources, but the nodes have its digest.
  const keepsImage = before.BaseRevision.image === after.BaseRevision.image;
  const { image } = keepsImage ? baseRevision : after.BaseRevision;
  const plan = planStackUpdate(cluster, after, { ...after.BaseRevision, image });
  if ('refusal' in plan) throw new Error(plan.refusal);
}
