/** The plan for an update of a stack. It must fit into the time that CloudFormation gives a custom resource. */

import { ClusterSpec } from '../cluster/cluster.ts';
import { resolveGroups } from '../cluster/groups.ts';
import { movableImagesOf } from '../cluster/image-pins.ts';
import { type ClusterPlan, type PlannedChange, planChange, type RunningCluster } from '../cluster/plan.ts';
import type { Revision } from '../cluster/revision.ts';
import { runsProgram } from '../cluster/roles.ts';
import { runnerAbilities } from '../cluster/runners.ts';
import { batchSize, MIN_READY_MS, stopsTogether } from '../cluster/update.ts';
import type { DeclaredCluster } from './lambdas.ts';

/** CloudFormation waits for at most one hour. The rest of that is for the answer. */
export const MAX_UPDATE_WAIT_MS = 57 * 60_000;
/** Estimates for the steps of an update. They hold for a program that stops and starts within seconds. */
const stepMs = {
  /** All nodes download a new image or new files together, before the first one stops. */
  download: 60_000,
  /** EC2 terminates an instance, and boots the next one. */
  replace: 150_000,
  restart: 10_000,
  remove: 30_000,
};

export const MANUAL_UPDATE_ADVICE =
  'Deploy with the property `rollingUpdate: false` in your own CDK project, or else with --set rollingUpdate=false. Then run `skep nodes redeploy --outdated`.';

/** The estimated time of the plan's downloads, replacements, restarts and removals. */
function estimatedUpdateMs(running: RunningCluster, { spec, plan }: PlannedChange): number {
  const byGroup = Map.groupBy(running.nodes, ({ group }) => group);
  const groups = resolveGroups(spec);
  const timeOf = (slots: readonly string[], step: 'replace' | 'restart' | 'remove') => {
    const planned = new Set(slots);
    const usualWatchMs = step === 'restart' ? MIN_READY_MS : runnerAbilities.aws!.minReadyMs!;
    let totalMs = 0;
    for (const [name, nodes] of byGroup) {
      const count = nodes.filter(({ slot }) => planned.has(slot)).length;
      if (count === 0) continue;
      const group = groups.get(name);
      // The first machine of each group goes alone.
      const inTurn = 1 + Math.ceil((count - 1) / (group ? batchSize(group, nodes.length) : 1));
      const batches = group && stopsTogether(group) ? 1 : inTurn;
      totalMs += batches * (stepMs[step] + (group?.policy.minReadyMs ?? usualWatchMs));
    }
    return totalMs;
  };
  const slotsOf = (list: ClusterPlan['replace']) => list.map(({ slot }) => slot);
  const downloads = [...plan.replace, ...plan.restart].some(
    ({ slot, parts }) => runsProgram(slot) && (parts.includes('groupImage') || parts.includes('files')),
  );
  return (
    (downloads ? stepMs.download : 0) +
    timeOf(slotsOf(plan.replace), 'replace') +
    timeOf(slotsOf(plan.restart), 'restart') +
    timeOf(plan.remove, 'remove')
  );
}

/** Reads the spec from the properties of a custom resource. Throws if it is not valid. */
export function declaredSpec({ Spec, Groups = {} }: Pick<DeclaredCluster, 'Spec' | 'Groups'>): ClusterSpec {
  const spec = JSON.parse(Spec);
  for (const [name, { image, env, secrets, iamRole }] of Object.entries(Groups)) {
    if (image) spec.groups[name].image = image;
    if (env) Object.assign(spec.groups[name].env, env);
    if (secrets) spec.groups[name].secrets = secrets;
    if (iamRole) spec.groups[name].iamRole = iamRole;
  }
  return ClusterSpec.parse(spec);
}

/** `base` is the revision that new machines get after the update. */
export function planStackUpdate(
  running: RunningCluster,
  declared: Omit<DeclaredCluster, 'BaseRevision'>,
  base: Revision,
): (ClusterPlan & { readonly estimatedMs: number }) | { readonly refusal: string } {
  const declaration = {
    spec: declaredSpec(declared),
    owner: 'stack' as const,
    rollingUpdate: declared.RollingUpdate === 'true',
  };
  const planned = planChange(running, declaration, { base, abilities: runnerAbilities.aws });
  if ('refusal' in planned) return planned;
  const { plan } = planned;
  const estimatedMs = estimatedUpdateMs(running, planned);
  // Only the control API asks the registry, and it does so during the deployment.
  const onTags = movableImagesOf(declaration.spec)
    .filter((image) => movableImagesOf(running.spec).includes(image))
    .map((image) => `If the tag ${image} has moved, the deployment also brings its new image.`);
  if (estimatedMs < MAX_UPDATE_WAIT_MS) return { ...plan, notes: [...plan.notes, ...onTags], estimatedMs };
  const updated = plan.replace.length + plan.restart.length;
  const advice =
    updated > 0 ? MANUAL_UPDATE_ADVICE : 'Increase maxUnavailable, or remove fewer nodes in each deployment.';
  const problem = `Updating ${updated + plan.remove.length} machines takes about ${Math.round(estimatedMs / 60_000)} minutes, which is too long for CloudFormation.`;
  return { refusal: `${problem} ${advice}` };
}
