/** The plan that `skep aws deploy` shows before it asks: what happens to the control API and to the nodes. */
import {
  type ClusterSpec,
  DeclaredCluster,
  DescribeAnswer,
  describeParts,
  OTHERS,
  type OutdatedNode,
  planStackUpdate,
  type Sizes,
  sizesOf,
} from '@skep/contract';
import { countOf, shortList } from '@skep/contract/words';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import type { AwsAccount } from './account.ts';
import type { Template } from './cdk.ts';
import type { StackChange } from './stack-change.ts';

export interface Plan {
  readonly controlApi: 'starts' | 'restarts' | 'keeps running';
  readonly add: Sizes;
  readonly replace: readonly OutdatedNode[];
  readonly restart: readonly string[];
  readonly remove: readonly string[];
  readonly stayOutdated: readonly OutdatedNode[];
  /** The estimated time of the replacements. */
  readonly estimatedMs: number;
}

const DESCRIBE_MS = 60_000;

/** The plan for a new stack. `spec` is undefined if it declares no cluster. */
export function firstPlan(spec: ClusterSpec | undefined): Plan {
  return {
    controlApi: 'starts',
    add: spec ? sizesOf(spec) : {},
    replace: [],
    restart: [],
    remove: [],
    stayOutdated: [],
    estimatedMs: 0,
  };
}

/** Compares the new template with the deployed stack and its nodes. Rejects with `CliError` if the stack would refuse it. */
export async function planUpdate(
  template: Template,
  change: Pick<StackChange, 'account' | 'deployment'>,
  spec: ClusterSpec | undefined,
): Promise<Plan> {
  const { account, stack } = change.deployment;
  const outputs = await account.outputs(stack);
  const request = { action: 'describe', cluster: outputs.ClusterName };
  const { cluster, baseRevision } = await account.invoke(outputs.DeployFunction, request, {
    stack,
    answer: DescribeAnswer,
    timeoutMs: DESCRIBE_MS,
  });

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

  if (cluster === undefined || ClusterName?.Value !== outputs.ClusterName)
    return { ...firstPlan(spec), controlApi, remove: cluster?.nodes.map(({ slot }) => slot) ?? [] };
  const declared = declaredIn(template, { image, ami }, change);
  const plan = planStackUpdate(cluster, declared, declared.BaseRevision);
  if ('refusal' in plan)
    throw new CliError('update-not-possible', exitCodes.refused, `${plan.refusal} Nothing was changed.`);
  const { add, replace, restart, remove, stayOutdated, estimatedMs } = plan;
  return { controlApi, add, replace, restart, remove, stayOutdated, estimatedMs };
}

/** `resolved` has the values that the template only refers to. */
function declaredIn(
  { Resources }: Template,
  resolved: { image: string; ami: string | undefined },
  { account, deployment: { region } }: Pick<StackChange, 'account' | 'deployment'>,
): DeclaredCluster {
  const { Properties } = Object.values(Resources).find(({ Type }) => Type === 'Custom::SkepCluster')!;
  const pseudoParameters: Record<string, string> = {
    AccountId: account,
    Region: region,
    URLSuffix: region.startsWith('cn-') ? 'amazonaws.com.cn' : 'amazonaws.com',
  };
  // The name of an image from `build` refers to the account and the region.
  const substitute = (text?: string) =>
    text?.replace(/\$\{AWS::(\w+)\}/g, (_, name) => pseudoParameters[name]!);
  return DeclaredCluster.parse({
    ...JSON.parse(JSON.stringify(Properties), (_, value) => substitute(value?.['Fn::Sub']) ?? value),
    BaseRevision: { ...(Properties.BaseRevision as object), ...resolved },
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

export function describePlan({
  controlApi,
  add,
  replace,
  restart,
  remove,
  stayOutdated,
  estimatedMs,
}: Plan): string[] {
  const added = Object.entries(add)
    .filter(([, count]) => count > 0)
    .map(([key, count]) => countOf(count, key === OTHERS ? 'peer' : `${key} node`));
  const rows = [
    ['control API', controlApi === 'restarts' ? 'restarts, while the nodes keep running' : controlApi],
    ['add', added.join(', ') || 'no nodes'],
    ['replace', replace.length === 0 ? 'no nodes' : describeOutdated(replace)],
    ['remove', remove.length === 0 ? 'no nodes' : `${shortList(remove)} (the disks are deleted)`],
  ];
  if (restart.length > 0)
    rows.push(['restart', `${shortList(restart)} (new command or env; the disks stay)`]);
  if (stayOutdated.length > 0) rows.push(['stay outdated', describeOutdated(stayOutdated)]);
  if (estimatedMs > 0) rows.push(['time', `about ${estimatedMs / 60_000} minutes for the rolling update`]);
  return ['Plan:', ...rows.map(([label, text]) => `  ${label!.padEnd(14)}${text}`)];
}

function describeOutdated(nodes: readonly OutdatedNode[]): string {
  return `${shortList(nodes.map(({ slot }) => slot))} (changed: ${describeParts(nodes.flatMap(({ parts }) => parts))})`;
}
