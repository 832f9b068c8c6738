/** The plan that `skep aws deploy` shows before it asks: what happens to the control API and to the nodes. */
import {
  type ClusterPlan,
  type ClusterSpec,
  DeclaredCluster,
  DescribeAnswer,
  type Disk,
  type DiskSituation,
  emptyPlan,
  membersOf,
  planCreation,
  planDisks,
  planStackUpdate,
  type RunningCluster,
  runsProgram,
  versionRefusal,
  withDiskPlan,
} from '@skep/contract';
import { isEarlier, version } from '@skep/contract/versions';
import { countOf, shortList } from '@skep/contract/words';
import type * as z from 'zod';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import { describePlan } from '../../basics/terminal/plan.ts';
import type { AwsAccount } from './account.ts';
import type { Template } from './cdk.ts';
import type { TargetDeployment } from './deployment.ts';
import { diskOptions } from './disks.ts';
import type { StackTarget } from './stack-app.ts';

export interface Plan extends ClusterPlan {
  readonly controlApi: 'starts' | 'restarts' | 'keeps running';
  /** The stack's version of Skep, if the deployment changes it. */
  readonly fromVersion?: string | undefined;
  /** The estimated time of the replacements. */
  readonly estimatedMs: number;
}

const DESCRIBE_MS = 60_000;

/** The plan for a new stack. `spec` is undefined if it declares no cluster. */
export function firstPlan(spec: ClusterSpec | undefined): Plan {
  return {
    ...(spec ? planCreation(spec, { owner: 'stack' }) : emptyPlan),
    controlApi: 'starts',
    estimatedMs: 0,
  };
}

/** Compares the new template with the deployed stack and its nodes. Rejects with `CliError` if the stack would refuse it. */
export async function planUpdate(
  template: Template,
  change: StackTarget,
  spec: ClusterSpec | undefined,
): Promise<Plan> {
  const { account, stack } = change.deployment;
  const outputs = await account.outputs(stack);
  const ask = <T>(request: object, answer: z.ZodType<T>) =>
    account.invoke(outputs.DeployFunction, request, { stack, answer, timeoutMs: DESCRIBE_MS });
  const refusal = await versionRefusal({
    deployed: outputs.SkepVersion,
    spec,
    downgradeFrom: propertiesOf(template, 'Custom::SkepUpdateCheck').DowngradeFrom as string | undefined,
    hasOptions: true,
    ask,
  });
  if (refusal !== undefined) throw updateRefusal(refusal);
  const fromVersion = outputs.SkepVersion === version ? undefined : outputs.SkepVersion;
  const { cluster, baseRevision } = await ask(
    { action: 'describe', cluster: outputs.ClusterName },
    DescribeAnswer,
  );

  const { SourceHash, Image, ControlSettings, ClusterName } = template.Outputs;
  const source = String((SourceHash ?? Image)!.Value);
  // A new source has no digest before its build. Its hash serves as well, because it differs from every digest.
  const image = source === outputs.SourceHash ? baseRevision.image : source;
  const ami = await declaredAmi(account, template);
  const keepsSettings =
    ControlSettings!.Value === outputs.ControlSettings &&
    image === baseRevision.image &&
    ami === baseRevision.ami;
  const isRunning = (await account.instancesOf(outputs.ControlGroup)).length > 0;
  const afterUpdate = keepsSettings ? 'keeps running' : 'restarts';
  const controlApi = isRunning ? afterUpdate : 'starts';

  if (cluster === undefined || ClusterName?.Value !== outputs.ClusterName) {
    const remove = cluster?.nodes.map(({ slot }) => slot) ?? [];
    const deleted = cluster ? [`Cluster ${cluster.spec.name} is deleted.`] : [];
    const first = firstPlan(spec);
    return { ...first, controlApi, fromVersion, remove, notes: [...deleted, ...first.notes] };
  }
  const declared = declaredIn(template, { image, ami }, change);
  const plan = planStackUpdate(cluster, declared, declared.BaseRevision);
  if ('refusal' in plan) throw updateRefusal(plan.refusal);
  const notes = image === baseRevision.image ? plan.notes : [...notesOnNewSkep(cluster, plan), ...plan.notes];
  return { ...plan, controlApi, fromVersion, notes };
}

const updateRefusal = (reason: string) =>
  new CliError('update-not-possible', exitCodes.refused, `${reason} Nothing was changed.`);

const propertiesOf = ({ Resources }: Template, type: string) =>
  Object.values(Resources).find(({ Type }) => Type === type)!.Properties;

/** Names the programs that a new image of Skep leaves alone. */
function notesOnNewSkep({ nodes, stopped }: RunningCluster, plan: ClusterPlan): string[] {
  const updated = [...plan.restart, ...plan.replace].map(({ slot }) => slot);
  const affected = new Set([...updated, ...plan.remove, ...stopped]);
  const slots = nodes.map(({ slot }) => slot).filter((slot) => runsProgram(slot) && !affected.has(slot));
  return slots.length > 0 ? [`These programs keep running, with their old agents: ${shortList(slots)}.`] : [];
}

/**
 * Adds which nodes get earlier disks. Rejects with `CliError` if one cannot. `zones` are those of a new VPC, if they are known. Otherwise the
 * control API checks them, late in the deployment.
 */
export function withDisks(
  plan: Plan,
  situation: Pick<DiskSituation, 'spec' | 'disks' | 'zones' | 'nowMs'> & {
    deployment: TargetDeployment;
    hasStack: boolean;
  },
): Plan {
  const { spec, deployment, hasStack } = situation;
  const isNewCluster = plan.add.length === membersOf(spec).length;
  // The running machines of a stack that has no cluster are unknown to its table.
  const isUnknown = ({ state, slot }: Disk) =>
    state === 'in-use' && hasStack && isNewCluster && !plan.remove.includes(slot);
  const disks = situation.disks
    .filter(({ cluster }) => cluster === spec.name)
    .map((disk): Disk => (isUnknown(disk) ? { ...disk, state: 'unknown-machine' } : disk));
  const planned = planDisks({
    ...situation,
    disks,
    add: plan.add,
    joining: plan.join,
    isNewCluster,
    placeOptions: ` ${diskOptions(deployment)}`,
  });
  if ('refusal' in planned)
    throw new CliError('disk-conflict', exitCodes.refused, `${planned.refusal} Nothing was changed.`);
  return withDiskPlan(plan, planned);
}

/** `resolved` has the values that the template only refers to. */
function declaredIn(
  template: Template,
  resolved: { image: string; ami: string | undefined },
  { account, deployment: { region } }: StackTarget,
): DeclaredCluster {
  const properties = propertiesOf(template, 'Custom::SkepCluster');
  const pseudoParameters: Record<string, string> = {
    AccountId: account,
    Region: region,
    URLSuffix: region.startsWith('cn-') ? 'amazonaws.com.cn' : 'amazonaws.com',
  };
  // The name of an image from `build` refers to the account and the region.
  const substitute = (text?: string) =>
    text?.replace(/\$\{AWS::(\w+)\}/g, (_, name) => pseudoParameters[name]!);
  return DeclaredCluster.parse({
    ...JSON.parse(JSON.stringify(properties), (_, value) => substitute(value?.['Fn::Sub']) ?? value),
    BaseRevision: { ...(properties.BaseRevision as object), ...resolved },
  });
}

/** The name of the parameter can also come from the CDK's own settings, so only the template is sure to have it. */
async function declaredAmi(account: AwsAccount, template: Template): Promise<string | undefined> {
  const reference = template.Outputs.DeclaredAmi?.Value as { Ref: string } | undefined;
  if (reference === undefined) return undefined;
  const name = template.Parameters![reference.Ref]!.Default!;
  const { SSMClient, GetParametersCommand } = await import('@aws-sdk/client-ssm');
  const { Parameters = [] } = await account.ask((abortSignal) =>
    new SSMClient(account.settings).send(new GetParametersCommand({ Names: [name] }), { abortSignal }),
  );
  return Parameters[0]?.Value;
}

export function describeDeployment({ controlApi, fromVersion, estimatedMs, ...plan }: Plan): string[] {
  return describePlan(plan, [
    [
      isEarlier(version, fromVersion ?? version) ? 'downgrade' : 'upgrade',
      fromVersion ? `Skep from ${printable(fromVersion)} to ${version}` : '',
    ],
    ['control API', controlApi === 'restarts' ? 'restarts, while the nodes keep running' : controlApi],
    [
      'time',
      estimatedMs > 0
        ? `about ${countOf(Math.ceil(estimatedMs / 60_000), 'minute')} for the rolling update`
        : '',
    ],
  ]);
}
