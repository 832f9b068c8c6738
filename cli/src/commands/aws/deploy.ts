import {
  CODEBUILD_REFUSES,
  clusterRefusal,
  type Disk,
  deploymentRefusal,
  describeDisk,
  runnerAbilities,
  zoneNamesOf,
} from '@skep/contract';
import { defined, messageOf } from '@skep/contract/unknown-values';
import { version } from '@skep/host/version';
import { Command, Option } from 'commander';
import { absolutePath, parseTimeToLive } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import { confirm } from '../../basics/terminal/confirm.ts';
import { formatDuration } from '../../basics/terminal/format.ts';
import { describeKeptDisks } from '../../basics/terminal/kept-disks.ts';
import { readSpec } from '../../operations/scenario/spec-file.ts';
import { describeReleasedAddresses, type Stack } from '../../runners/aws/account.ts';
import { adviseDeployment, requireAccount } from '../../runners/aws/account-advice.ts';
import { costSettings, parseContext } from '../../runners/aws/app-context.ts';
import { findCdkApp } from '../../runners/aws/cdk.ts';
import type { Cost } from '../../runners/aws/cost/cost.ts';
import { printCost } from '../../runners/aws/cost/cost-table.ts';
import {
  deploymentDefaults,
  deploymentSize,
  withoutCluster,
} from '../../runners/aws/cost/deployment-size.ts';
import { nativeArchitecture } from '../../runners/aws/deploy-options.ts';
import { resolveDeployment } from '../../runners/aws/deployment.ts';
import { describeKept, diskOptions, openDisks } from '../../runners/aws/disks.ts';
import { checkZones, withStackOptions } from '../../runners/aws/flags.ts';
import { canDescribeCluster, requireMigration } from '../../runners/aws/format-1.ts';
import { describeDeployment, firstPlan, type Plan, planUpdate, withDisks } from '../../runners/aws/plan.ts';
import { pushedDigest, pushToEcr, repositoryOf } from '../../runners/aws/pushed-images.ts';
import { waitForVerification } from '../../runners/aws/region-verification.ts';
import { type StackApp, type StackTarget, withStackApp } from '../../runners/aws/stack-app.ts';
import { deployStack, idleStack } from '../../runners/aws/stack-lifecycle.ts';
import type { StackOutputs } from '../../runners/aws/stack-outputs.ts';
import type { AppContext, StackFlags } from '../../runners/interface/flags.ts';
import { buildOwnImage } from '../../runners/shared/docker-build.ts';

interface DeployFlags extends StackFlags {
  readonly ttl: number;
  readonly instanceType?: string;
  readonly controlInstanceType?: string;
  readonly localBuild?: boolean;
  readonly set?: AppContext;
  readonly yes?: boolean;
}

const HOUR_MS = 3_600_000;
/**
 * The expiry is part of the template. If the plan is older than this, the command synthesises the stack again.
 * Otherwise a long wait for the confirmation would shorten the stack's time to live.
 */
const FRESH_PLAN_MS = 60_000;

export function deployCommand(perform: Perform): Command {
  return withStackOptions(new Command('deploy'))
    .description('Deploy or update a cluster on AWS, after you confirm the plan and the estimated cost')
    .argument('[spec]', 'cluster spec (YAML file)', absolutePath)
    .addOption(
      new Option('--ttl <time>', 'time to live, such as 30m, 8h or 2d; then all instances are terminated')
        .argParser(parseTimeToLive)
        .default(deploymentDefaults.hours, `${deploymentDefaults.hours}h`),
    )
    .option('--instance-type <type>', 'EC2 instance type of the nodes and the control API')
    .option('--control-instance-type <type>', 'EC2 instance type of the control API')
    .option('--local-build', "build all images with this computer's Docker engine instead of CodeBuild")
    .option('--set <key=value>', 'setting of the stack, such as spot=true; repeatable', parseContext)
    .option('-y, --yes', 'do not ask for confirmation')
    .action((specPath: string | undefined, flags: DeployFlags) =>
      perform(flags, (context) => deploy(context, specPath, flags)),
    );
}

async function deploy(context: Context, specPath: string | undefined, flags: DeployFlags): Promise<void> {
  const request = await checkRequest(context, specPath, flags);
  await withStackApp(context, request.target, (app) => planAndDeploy(context, app, flags, request));
}

/** Checks the spec, the options and the account, and prints the cost. */
async function checkRequest(context: Context, specPath: string | undefined, flags: DeployFlags) {
  const { output } = context;
  // Report a missing CDK before asking for credentials or confirmation.
  findCdkApp();
  const { spec, setup, givenName } = await readSpec(context, specPath);
  if (setup !== undefined)
    throw usageError('A deployment runs no setup. Run it yourself, and remove the field.');
  const refusal = deploymentRefusal(spec) ?? clusterRefusal(spec, runnerAbilities.aws);
  if (refusal !== undefined) throw usageError(refusal);
  const deployment = await resolveDeployment(context, flags);
  const { account, stack, region } = deployment;
  checkZones(spec.placement, region);
  const options = { ...flags, spec: specPath, context: flags.set ?? {} };
  const { instanceType, controlInstanceType = instanceType, localBuild } = flags;
  const appContext: AppContext = {
    ...(localBuild && { architecture: nativeArchitecture }),
    ...flags.set,
  };
  if (localBuild && appContext.image !== undefined)
    throw usageError('--local-build builds the image. Remove it, or remove --set image.');
  if (instanceType !== undefined && spec.placement?.instanceTypes !== undefined)
    throw usageError('The spec lists its own instance types. Remove those, or remove --instance-type.');
  const { hasCluster, ...settings } = costSettings(appContext);
  const size = deploymentSize(spec, {
    region,
    hours: flags.ttl,
    controlInstanceType,
    nodeInstanceType: instanceType,
    ...settings,
    ...(localBuild && { isPrebuilt: true }),
  });
  const deployed = hasCluster ? size : withoutCluster(size);
  const cost = printCost(output, deployed);
  const identity = await account.identity();
  output.note(`Signed in as ${identity.caller}`);
  const needs = { stack, size: deployed, placement: spec.placement, context: appContext, options };
  await requireAccount(context, deployment, needs);
  const declared = hasCluster ? (givenName ?? stack.toLowerCase()) : undefined;
  const existing = await idleStack(context, deployment);
  await requireMigration(deployment, existing);
  const current = existing?.cluster;
  const replace = current === declared ? undefined : current;
  const own = defined({ spec: specPath, controlInstanceType, instanceTypes: instanceType, replace });
  const target = { deployment, account: identity.account };
  const contexts = imageContexts(context, target, { ...own, ...appContext }, localBuild);
  return { target, spec, declared, existing, replace, contexts, needs, cost };
}

async function planAndDeploy(
  context: Context,
  app: StackApp,
  flags: DeployFlags,
  request: Awaited<ReturnType<typeof checkRequest>>,
): Promise<void> {
  const { host, output } = context;
  const { target, spec, declared, existing, replace, contexts, needs, cost } = request;
  const { deployment } = target;
  const { account, stack, region } = deployment;
  const declaredSpec = declared === undefined ? undefined : spec;
  const expiry = () => new Date(host.clock.wallTime() + flags.ttl * HOUR_MS).toISOString();
  const plannedMs = host.clock.now();
  const plannedExpiry = expiry();
  // A build takes minutes, so the CDK app checks the options first.
  const checked = await app.synthesize({ ...contexts.forCheck, expiresAt: plannedExpiry });
  let plan = firstPlan(declaredSpec);
  if (canDescribeCluster(existing)) {
    const { template } = await app.synthesize({ ...(await contexts.forPlan()), expiresAt: plannedExpiry });
    plan = await planUpdate(template, target, declaredSpec);
  }
  const store = await openDisks(account, stack);
  const disks = await store.list();
  if (declared !== undefined) {
    const zones = needs.context.network ? undefined : zoneNamesOf(spec.placement);
    const situation = {
      disks,
      zones,
      deployment,
      hasStack: existing !== undefined,
      nowMs: host.clock.wallTime(),
    };
    plan = withDisks(plan, { ...situation, spec: { ...spec, name: declared } });
  }
  for (const line of describeDeployment(plan)) output.note(line);
  if (replace !== undefined) {
    output.note(describeReplacement(replace, declared, existing!, disks));
    for (const line of describeReleasedAddresses(existing!)) output.note(line);
  }
  for (const warning of checked.warnings) output.note(`Warning: ${warning}`);
  const action = replace === undefined ? 'Deploy' : `Delete the cluster ${replace}, and deploy`;
  await confirm(context, {
    text: `${action} the stack ${stack} to ${region} in account ${target.account}?`,
    yes: flags.yes === true,
  });
  await waitForVerification(account, host.clock, (text) => output.note(text));
  const startedMs = host.clock.now();
  // The user has confirmed the plan with its risks.
  const accepted = Object.fromEntries(plan.risks.map(({ parameter }) => [parameter, 'true']));
  const withImage = { ...(await contexts.forDeployment()), ...accepted };
  const expiresAt = host.clock.now() - plannedMs < FRESH_PLAN_MS ? plannedExpiry : expiry();
  const change = { expiresAt, context: withImage, givenContext: flags.set };
  const outputs = await deployStack(context, app, change).catch(async (error) => {
    const isFirst = existing?.bucket === undefined && !context.interrupts.signal.aborted;
    // A disk from before this deployment may hold data, so nothing advises deleting it.
    const stay = isFirst ? await store.list().catch(() => []) : [];
    const created = stay.filter(({ id }) => !disks.some((earlier) => earlier.id === id));
    if (created.length > 0) {
      const command = `skep disks delete ${created.map(({ id }) => id).join(' ')} ${diskOptions(deployment)}`;
      for (const line of describeKeptDisks(created, command)) output.note(line);
    }
    if (!messageOf(error).includes(CODEBUILD_REFUSES)) throw error;
    const found = await adviseDeployment(context, account, needs, true);
    const advice = found?.lines.join(' ') ?? '';
    throw new CliError(
      'quota',
      exitCodes.refused,
      `CodeBuild has refused the build, so nothing was deployed. The account needs --local-build. ${advice}`,
    );
  });
  const tookMs = Math.round(host.clock.now() - startedMs);
  report(context, { stack, region, account: target.account, expiresAt, tookMs, outputs, cost, plan });
  for (const line of describeKept(replace ? await store.list({ cluster: replace }) : [], deployment))
    output.line(line);
}

/** CloudFormation deletes the old cluster with its old properties, so the policy of the deployed stack counts. */
function describeReplacement(
  old: string,
  declared: string | undefined,
  { diskPolicy }: Stack,
  disks: readonly Disk[],
): string {
  const wanted = declared === undefined ? 'no cluster' : `the cluster ${declared}`;
  const change = `The stack declares the cluster ${old}, but you now declare ${wanted}. This deletes ${old}`;
  const own = disks.filter(({ cluster }) => cluster === old);
  if (own.length === 0) return `${change}.`;
  const names = own.map(describeDisk).join(', ');
  return diskPolicy === 'Delete'
    ? `${change} and the disks of ${names}.`
    : `${change}. The disks of ${names} stay.`;
}

/** Stands for an image that is not pushed yet. No node has this digest. */
const NEW_DIGEST = `sha256:${'0'.repeat(64)}`;

/**
 * The CDK's context for a first check, for the plan and for the deployment. With `localBuild`, the last two name an image that this
 * computer builds as infra/lib/buildspec.yml does. Only the deployment pushes it, because the user may still decline the plan.
 */
function imageContexts(
  context: Context,
  { deployment, account }: StackTarget,
  given: AppContext,
  localBuild = false,
) {
  if (!localBuild) return { forCheck: given, forPlan: async () => given, forDeployment: async () => given };
  const { baseImage, ...rest } = given;
  const architecture = rest.architecture === 'arm64' ? 'arm64' : 'amd64';
  const args = { CLIENTS: '1', VERSION: version, ...(baseImage && { BASE_IMAGE: baseImage }) };
  let built: string | undefined;
  const repository = `${account}.dkr.ecr.${deployment.region}.amazonaws.com/${repositoryOf(deployment.stack)}`;
  return {
    forCheck: { ...rest, image: `${repository}@${NEW_DIGEST}` },
    async forPlan() {
      built = await buildOwnImage(context, architecture, args);
      const { Image = '' } = await deployment.account.outputs(deployment.stack);
      const digest = (await pushedDigest(deployment, built)) ?? NEW_DIGEST;
      return { ...rest, image: `${Image.split('@')[0]}@${digest}` };
    },
    async forDeployment() {
      built ??= await buildOwnImage(context, architecture, args);
      return { ...rest, image: await pushToEcr(context, deployment, built) };
    },
  };
}

interface Report {
  readonly stack: string;
  readonly region: string;
  readonly account: string;
  readonly expiresAt: string;
  readonly tookMs: number;
  readonly plan: Plan;
  readonly outputs: StackOutputs;
  /** Undefined if a price is missing from the price table. */
  readonly cost: Cost | undefined;
}

function report({ output }: Context, deployed: Report): void {
  const { stack, region, expiresAt, tookMs } = deployed;
  output.result(deployed);
  output.line(`Deployed ${stack} to ${region} in ${formatDuration(tookMs)}. It expires at ${expiresAt}.`);
  const { Url, LoadBalancerDnsName, OutdatedNodes = 'none', ClusterName } = deployed.outputs;
  if (Url !== undefined) output.line(`  ${Url} must point to ${LoadBalancerDnsName}`);
  for (const group of deployed.outputs.ElasticIps?.split(' ') ?? []) output.line(`  Elastic IPs:   ${group}`);
  if (OutdatedNodes !== 'none') {
    output.line(`  Outdated:      ${OutdatedNodes}`);
    output.line(`  To update:     connect, and run skep nodes redeploy --outdated --cluster ${ClusterName}`);
  }
  output.line(`  To use it:     skep aws connect --stack ${stack} --region ${region}`);
  output.line(`  To remove it:  skep aws destroy --stack ${stack} --region ${region}`);
}
