/** Checks whether an account has room for runs, beside its deployment. */
import { instanceTypesOf, joiningGroups, type ScenarioPlan } from '@skep/contract';
import type { Context } from '../../basics/context.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { requireAccount } from './account-advice.ts';
import { instanceChecks } from './account-checks.ts';
import { deploymentSize } from './cost/deployment-size.ts';
import { countVcpus } from './cost/run-price.ts';
import { optionsOfStack } from './deploy-options.ts';
import type { TargetDeployment } from './deployment.ts';
import { type Deployment, recallDeployment } from './deployments.ts';

const HOUR_MS = 3_600_000;

/** Rejects with `CliError` if the account's plan or its vCPU quota does not allow the instances of `jobs` runs. */
export async function requireRoom(
  context: Context,
  deployment: TargetDeployment,
  plans: readonly ScenarioPlan[],
  jobs: number,
): Promise<void> {
  const outputs = await deployment.account.outputs(deployment.stack);
  const sizing = { region: deployment.region, nodeInstanceType: outputs.NodeInstanceType };
  const runs = plans.map(({ cluster, timeline }) => {
    // The peers of a churn also leave, so their total says little about the largest size.
    const joins = timeline.filter(({ churn }) => churn === undefined);
    const { nodes, zones } = deploymentSize(cluster, {
      ...sizing,
      joining: joiningGroups({ cluster, timeline: joins }),
    });
    const types = instanceTypesOf(cluster).join();
    return { size: { nodes, zones }, placement: cluster.placement, types, vcpus: countVcpus(nodes) };
  });
  // Only the largest runs of each list of instance types matter.
  runs.sort((a, b) => b.vcpus - a.vcpus);
  const known = recallDeployment(stateDirectory(context.env), deployment.stack);
  const options = {
    ...optionsOfStack(deployment, outputs, known?.context),
    ...remainingTime(context, known),
  };
  const needs = {
    stack: deployment.stack,
    options,
    nextStep: 'Then repeat this command.',
    context: { ...options.context, spot: outputs.Spot, onDemandFallback: outputs.OnDemandFallback },
  };
  if (jobs > 1) context.output.note(`Checking the quota for ${jobs} runs at a time. Fewer --jobs need less.`);
  for (const alike of Map.groupBy(runs, ({ types }) => types).values()) {
    const { size, placement } = alike[0]!;
    const nodes = alike.slice(0, jobs).flatMap((run) => run.size.nodes);
    await requireAccount(
      context,
      deployment,
      { ...needs, size: { ...size, nodes }, placement },
      instanceChecks,
    );
  }
}

/** A deployment without `--ttl` would get the default time, and so could cost more than the user has planned. */
function remainingTime({ host }: Context, known: Deployment | undefined): { ttl?: number } {
  if (known === undefined) return {};
  return { ttl: Math.max(1, Math.round((Date.parse(known.expiresAt) - host.clock.wallTime()) / HOUR_MS)) };
}
