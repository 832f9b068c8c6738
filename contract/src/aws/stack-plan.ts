/** The plan for an update of a stack. It must fit into the time that CloudFormation gives a custom resource. */
import { ClusterSpec } from '../cluster/cluster.ts';
import { type DeploymentPlan, planDeployment, type RunningCluster } from '../cluster/deployment-plan.ts';
import { withProgramDefaults } from '../cluster/groups.ts';
import type { Revision } from '../cluster/revision.ts';
import { runnerAbilities, withRunnerDefaults } from '../cluster/runners.ts';
import { prefixOf } from '../cluster/slot-names.ts';
import { batchSize } from '../cluster/update.ts';
import type { DeclaredCluster } from './lambdas.ts';

/** CloudFormation waits for at most one hour. The rest of that is for the answer. */
export const MAX_UPDATE_WAIT_MS = 57 * 60_000;
/** An estimate of the time to terminate an instance, to boot the next one and to see it serve for a while. */
const BATCH_MS = 3 * 60_000;

export const MANUAL_UPDATE_ADVICE =
  'Deploy with rollingUpdate set to false (--context rollingUpdate=false), and then run `skep nodes redeploy --outdated`.';

/** The estimated time of the plan's replacements. It does not include downloads. */
function estimatedUpdateMs({ nodes }: RunningCluster, { spec, replace, remove }: DeploymentPlan): number {
  let batches = 0;
  for (const [pool, { length }] of Map.groupBy(replace, ({ slot }) => prefixOf(slot))) {
    const size = nodes.filter(({ slot }) => prefixOf(slot) === pool && !remove.includes(slot)).length;
    // The first machine of each pool goes alone.
    batches += 1 + Math.ceil((length - 1) / batchSize(spec, pool, size));
  }
  return batches * BATCH_MS;
}

/** Parses the property `Spec` of a custom resource. Throws if it is not valid. */
export function declaredSpec(json: string): ClusterSpec {
  return ClusterSpec.parse(withProgramDefaults(JSON.parse(json)));
}

/** `base` is the revision that new machines get after the update. */
export function planStackUpdate(
  running: RunningCluster,
  { Spec, RollingUpdate }: Pick<DeclaredCluster, 'Spec' | 'RollingUpdate'>,
  base: Revision,
): (DeploymentPlan & { readonly estimatedMs: number }) | { readonly refusal: string } {
  const spec = withRunnerDefaults(declaredSpec(Spec), runnerAbilities.aws);
  const plan = planDeployment(running, { spec, rollingUpdate: RollingUpdate === 'true' }, base);
  if ('refusal' in plan) return plan;
  const estimatedMs = estimatedUpdateMs(running, plan);
  if (estimatedMs < MAX_UPDATE_WAIT_MS) return { ...plan, estimatedMs };
  const problem = `Replacing ${plan.replace.length} machines takes about ${estimatedMs / 60_000} minutes, which is too long for CloudFormation.`;
  return { refusal: `${problem} ${MANUAL_UPDATE_ADVICE}` };
}
