/** Checks whether an account can hold a deployment or a run. Without this, they fail only after many minutes. */

import type { _InstanceType, Instance } from '@aws-sdk/client-ec2';
import { type ClusterSpec, isPeerOrProgram, tagKeys, usesSpot, zoneNamesOf } from '@skep/contract';
import { jsonOf } from '@skep/contract/unknown-values';
import { countOf } from '@skep/contract/words';
import * as z from 'zod';
import type { AppContext } from '../interface/flags.ts';
import type { Finding } from '../interface/requirement.ts';
import type { AwsAccount } from './account.ts';
import { costSettings } from './app-context.ts';
import type { DeploymentSize, NodeGroup } from './cost/cost.ts';
import type { DeployOptions } from './deploy-options.ts';
import { checkFleet, checkLaunch, checkSpot } from './dry-runs.ts';
import { freePlanTypes, isOnFreePlan } from './free-plan.ts';

export interface AccountNeeds {
  /** For a deployment, the stack's present instances count as free, because it keeps or replaces them. */
  readonly stack: string;
  /** A run has no `controlInstanceType`, because its control API is already running. */
  readonly size: Pick<DeploymentSize, 'nodes' | 'zones' | 'access'> & {
    readonly controlInstanceType?: string;
  };
  readonly placement?: ClusterSpec['placement'];
  readonly context: AppContext;
  /** The options of the deployment. Advice repeats them in its command. */
  readonly options: DeployOptions;
  /** A sentence that says what to do after an advised deployment, if the user has asked for something else. */
  readonly nextStep?: string;
}

export interface AccountCheck {
  readonly name: string;
  /** Whether the deployment needs it. By default, every deployment does. */
  applies?(needs: AccountNeeds): boolean;
  /** Set if the deployment can do without it. See `Requirement.onlyFor`. */
  onlyFor?(needs: AccountNeeds): string | undefined;
  /** Rejects with `CliError` if AWS does not answer. */
  check(account: AwsAccount, needs: AccountNeeds): Promise<Finding>;
}

interface Quota {
  readonly service: string;
  readonly code: string;
  /** The smallest value to ask for. Service Quotas rejects a request that does not exceed the default. */
  readonly request: number;
}

/** 64 vCPUs hold the cluster and the study of docs/how-to/deploy-on-aws.md. */
const quotas = {
  onDemand: { service: 'ec2', code: 'L-1216C47A', request: 64 },
  spot: { service: 'ec2', code: 'L-34B43A08', request: 64 },
  elasticIps: { service: 'ec2', code: 'L-0263D0A3', request: 6 },
  vpcs: { service: 'vpc', code: 'L-F678F1CE', request: 6 },
  lambda: { service: 'lambda', code: 'L-B99A9384', request: 1_001 },
  arm64: { service: 'codebuild', code: 'L-5ED1D25B', request: 2 },
  x86_64: { service: 'codebuild', code: 'L-9D07B6EF', request: 2 },
} satisfies Record<string, Quota>;

/** The instance families that count against the two vCPU quotas. Each other family has its own quota. */
const standardFamily = /^(?!dl|hpc|inf|mac|trn)[acdhimrtz]/;
/** The functions call each other and run on schedules, so several run at once. A new account allows 10. */
const MIN_CONCURRENT_FUNCTIONS = 10;
/** Usable addresses in each subnet of a new VPC. Must match infra/lib/network.ts. */
const addressesPerZone = { nodeSubnets: 1_019, peerSubnets: 4_091 };
const SubnetList = z.array(z.object({ subnetId: z.string(), zone: z.string().optional() })).min(1);
const OwnNetwork = z.object({
  nodeSubnets: SubnetList,
  peerSubnets: SubnetList,
  controlSubnets: SubnetList.optional(),
});

/** The checks that a run repeats, because its instances come on top of the deployment. */
export const instanceChecks: readonly AccountCheck[] = [
  { name: 'a plan that allows the instance types', check: checkPlan },
  {
    name: 'on-demand vCPUs',
    applies: (needs) => instancesOf(needs, 'onDemand').length > 0,
    check: (account, needs) => checkVcpus(account, needs, 'onDemand'),
  },
  {
    name: 'Spot vCPUs',
    applies: (needs) => instancesOf(needs, 'spot').length > 0,
    onlyFor: onlyForPrices,
    check: (account, needs) => checkVcpus(account, needs, 'spot'),
  },
];

/** The checks that other instance types can pass. */
export const typeChecks: readonly AccountCheck[] = [
  ...instanceChecks,
  { name: 'the instance types in each zone', check: checkOfferings },
];

export const buildCheck: AccountCheck = {
  name: 'concurrent CodeBuild builds',
  applies: ({ context, options }) => context.image === undefined && !options.localBuild,
  check: checkBuilds,
};

export const accountChecks: readonly AccountCheck[] = [
  { name: 'the CDK bootstrap', check: checkBootstrap },
  { name: 'a policy that allows instances in this region', check: checkLaunch },
  {
    name: 'a policy that allows EC2 Fleet',
    onlyFor: () => 'faster launches of many peers',
    check: checkFleet,
  },
  {
    name: 'a policy that allows Spot',
    applies: (needs) => instancesOf(needs, 'spot').length > 0,
    onlyFor: onlyForPrices,
    check: checkSpot,
  },
  ...typeChecks,
  { name: 'Elastic IPs', applies: ({ size }) => (size.access?.elasticIps ?? 0) > 0, check: checkElasticIps },
  { name: 'room for a VPC', applies: ({ context }) => context.network === undefined, check: checkVpcs },
  { name: 'concurrent Lambda functions', check: checkLambda },
  buildCheck,
  {
    name: 'free addresses for the ring and the index',
    check: (account, needs) => checkAddresses(account, needs, 'nodeSubnets'),
  },
  {
    name: 'free addresses for peers',
    check: (account, needs) => checkAddresses(account, needs, 'peerSubnets'),
  },
];

/** Reads the parameter that the CDK reads, because the bootstrap stack can have any name. */
async function checkBootstrap(account: AwsAccount): Promise<Finding> {
  const { SSMClient, GetParametersCommand } = await import('@aws-sdk/client-ssm');
  const request = new GetParametersCommand({ Names: ['/cdk-bootstrap/hnb659fds/version'] });
  const { Parameters = [] } = await account.ask((abortSignal) =>
    new SSMClient(account.settings).send(request, { abortSignal }),
  );
  if (Parameters.length > 0) return { state: 'ok' };
  const { account: id, region } = await account.identity();
  return { state: 'missing', fix: `npx cdk bootstrap aws://${id}/${region}` };
}

const isOn = (value: string | undefined) => z.stringbool().safeParse(value).data;

function onlyForPrices({ context }: AccountNeeds): string | undefined {
  return isOn(context.onDemandFallback) ? 'lower prices' : undefined;
}

type Market = 'onDemand' | 'spot';

/** Returns the type of each instance that the deployment takes from one vCPU quota. */
function instancesOf({ size, context: { spot = '' } }: AccountNeeds, market: Market): string[] {
  const isSpot = ({ role, name }: NodeGroup) => isOn(spot) ?? usesSpot(spot.split(/, */), role, name);
  const nodes = size.nodes
    .filter((group) => isSpot(group) === (market === 'spot'))
    .flatMap(({ count, instanceType }) => Array<string>(count).fill(instanceType));
  const control = market === 'onDemand' && size.controlInstanceType;
  return control ? [control, ...nodes] : nodes;
}

async function checkVcpus(account: AwsAccount, needs: AccountNeeds, market: Market): Promise<Finding> {
  const [limit, running] = await Promise.all([limitOf(account, quotas[market]), runningInstances(account)]);
  const all = instancesOf(needs, market);
  const wanted = all.filter((type) => standardFamily.test(type));
  const typesOfRunning = (isOfStack: boolean) =>
    running
      .filter(
        (each) =>
          isOwn(each, needs) === isOfStack && (each.InstanceLifecycle === 'spot') === (market === 'spot'),
      )
      .map(({ InstanceType = '' }) => InstanceType)
      .filter((type) => standardFamily.test(type));
  const isRun = needs.size.controlInstanceType === undefined;
  const others = [...typesOfRunning(false), ...(isRun ? typesOfRunning(true) : [])];
  const vcpus = await vcpusOf(account, [...wanted, ...others]);
  const sum = (types: readonly string[]) => types.reduce((total, type) => total + (vcpus.get(type) ?? 0), 0);
  const [needed, used] = [sum(wanted), sum(others)];
  let free = limit - used;
  const fitting = wanted.filter((type) => {
    free -= sum([type]);
    return free >= 0;
  });
  const note = `The quota is ${limit}, and other instances use ${used}. Skep needs ${needed} for ${countOf(wanted.length, 'instance')}.`;
  if (fitting.length < wanted.length) {
    const hasControl = market === 'onDemand' && needs.size.controlInstanceType !== undefined;
    const fits = `Only ${fitting.length} would fit${hasControl ? ", counting the control API's" : ''}.`;
    return shortage(account, quotas[market], used + needed, `${note} ${fits}`);
  }
  const unchecked = all.find((type) => !standardFamily.test(type));
  if (unchecked !== undefined)
    return { state: 'unknown', note: `${note} ${unchecked} has its own quota, which Skep does not check.` };
  const last = wanted.at(-1)!;
  return { state: 'ok', note: `${note} There is room for ${Math.floor(free / sum([last]))} more ${last}.` };
}

/** A node may get any type of its group or its placement. */
function typesOf({ size, placement }: AccountNeeds) {
  const nodeTypes = size.nodes.flatMap(
    ({ instanceType, instanceTypes }) => instanceTypes ?? placement?.instanceTypes ?? instanceType,
  );
  const controlTypes = [size.controlInstanceType ?? []].flat();
  return { nodeTypes, controlTypes, types: [...new Set([...controlTypes, ...nodeTypes])] };
}

async function checkPlan(account: AwsAccount, needs: AccountNeeds): Promise<Finding> {
  if (!(await isOnFreePlan(account))) return { state: 'ok' };
  const refused = typesOf(needs).types.filter((type) => !freePlanTypes.includes(type));
  if (refused.length === 0)
    return {
      state: 'ok',
      note: 'The account is on the Free plan, which allows these instance types.',
    };
  const either = new Intl.ListFormat('en', { type: 'disjunction' });
  const problem = `The account is on the Free plan, which does not allow ${either.format(refused)}.`;
  return { state: 'missing', note: `${problem} Use ${either.format(freePlanTypes)}, or upgrade the plan.` };
}

/** A node may get any type of its placement in any zone, so each zone must offer all of them. */
async function checkOfferings(account: AwsAccount, needs: AccountNeeds): Promise<Finding> {
  const { size, placement, context } = needs;
  const own = OwnNetwork.safeParse(jsonOf(context.network ?? '')).data;
  const ownZones = (...kinds: (Subnets | 'controlSubnets')[]) =>
    own && kinds.flatMap((kind) => own[kind] ?? []).flatMap(({ zone }) => zone ?? []);
  const { nodeTypes, controlTypes, types } = typesOf(needs);
  const { all, listed, offered } = await offeringsOf(account, types);
  const zones =
    zoneNamesOf(placement) ?? ownZones('nodeSubnets', 'peerSubnets') ?? listed.slice(0, size.zones);
  if (own === undefined && zones.length < size.zones && all.length >= size.zones) {
    const problem = `CloudFormation lists only the zones with a default subnet, and the account has ${listed.length} of those.`;
    const named = `placement: { zones: [${all.slice(0, size.zones).join(', ')}] }`;
    return { state: 'missing', note: `${problem} Name the zones in the cluster's file: ${named}` };
  }
  if (own === undefined && zones.length < size.zones) {
    const problem = `The account has only ${all.length} zones in ${await account.region()}.`;
    return { state: 'missing', note: `${problem} Lower placement.zones, or choose another region.` };
  }
  const lacking = (types: readonly string[], zones: readonly string[]) =>
    types.flatMap((type) => zones.map((zone) => `${type} in ${zone}`)).filter((each) => !offered.has(each));
  const controlZones = ownZones('controlSubnets') ?? zones;
  const gaps = new Set([...lacking(controlTypes, controlZones), ...lacking(nodeTypes, zones)]);
  if (gaps.size === 0) return { state: 'ok' };
  const fitting = all.filter((zone) => lacking(types, [zone]).length === 0).join(', ') || 'none';
  const advice = `Choose other types or placement.zones. These zones offer all of the types: ${fitting}.`;
  const note = `EC2 does not offer ${new Intl.ListFormat('en').format(gaps)}. ${advice}`;
  return { state: 'missing', note };
}

/** Returns all zones of the region, those that CloudFormation's `Fn::GetAZs` lists, and the offerings as "TYPE in ZONE". */
export async function offeringsOf(account: AwsAccount, types: string[]) {
  const sdk = await import('@aws-sdk/client-ec2');
  const client = new sdk.EC2Client(account.settings);
  const Filters = [{ Name: 'instance-type', Values: types }];
  const request = { LocationType: 'availability-zone' as const, Filters };
  return account.ask(async (abortSignal) => {
    const pages = await Array.fromAsync(
      sdk.paginateDescribeInstanceTypeOfferings({ client }, request, { abortSignal }),
    );
    const offerings = pages.flatMap((page) => page.InstanceTypeOfferings ?? []);
    const describeZones = new sdk.DescribeAvailabilityZonesCommand({});
    const { AvailabilityZones = [] } = await client.send(describeZones, { abortSignal });
    const zones = AvailabilityZones.filter(({ ParentZoneName }) => !ParentZoneName);
    const all = zones.flatMap(({ ZoneName }) => ZoneName ?? []).sort();
    const defaults = new sdk.DescribeSubnetsCommand({
      Filters: [{ Name: 'default-for-az', Values: ['true'] }],
    });
    const { Subnets = [] } = await client.send(defaults, { abortSignal });
    const withDefault = all.filter((zone) =>
      Subnets.some(({ AvailabilityZone }) => AvailabilityZone === zone),
    );
    return {
      all,
      listed: withDefault.length > 0 ? withDefault : all,
      offered: new Set(offerings.map(({ InstanceType, Location }) => `${InstanceType} in ${Location}`)),
    };
  });
}

async function checkElasticIps(account: AwsAccount, needs: AccountNeeds): Promise<Finding> {
  const { EC2Client, DescribeAddressesCommand } = await import('@aws-sdk/client-ec2');
  const [limit, { Addresses = [] }] = await Promise.all([
    limitOf(account, quotas.elasticIps),
    account.ask((abortSignal) =>
      new EC2Client(account.settings).send(new DescribeAddressesCommand({}), { abortSignal }),
    ),
  ]);
  // The addresses that a service manages, such as those of a load balancer, do not count for the quota.
  const used = Addresses.filter((address) => !address.ServiceManaged && !isOwn(address, needs)).length;
  const needed = needs.size.access!.elasticIps;
  const note = `The quota is ${limit}, and others use ${used}. Skep needs ${needed}.`;
  return used + needed <= limit
    ? { state: 'ok', note }
    : shortage(account, quotas.elasticIps, used + needed, note);
}

async function checkVpcs(account: AwsAccount, needs: AccountNeeds): Promise<Finding> {
  const { EC2Client, DescribeVpcsCommand } = await import('@aws-sdk/client-ec2');
  const [limit, { Vpcs = [] }] = await Promise.all([
    limitOf(account, quotas.vpcs),
    account.ask((abortSignal) =>
      new EC2Client(account.settings).send(new DescribeVpcsCommand({}), { abortSignal }),
    ),
  ]);
  const note = `The quota is ${limit}, and the region has ${countOf(Vpcs.length, 'VPC')}. Skep needs its own.`;
  const hasRoom = Vpcs.length < limit || Vpcs.some((vpc) => isOwn(vpc, needs));
  return hasRoom ? { state: 'ok', note } : shortage(account, quotas.vpcs, Vpcs.length + 1, note);
}

async function checkLambda(account: AwsAccount): Promise<Finding> {
  const { LambdaClient, GetAccountSettingsCommand } = await import('@aws-sdk/client-lambda');
  const { AccountLimit } = await account.ask((abortSignal) =>
    new LambdaClient(account.settings).send(new GetAccountSettingsCommand({}), { abortSignal }),
  );
  const free = AccountLimit?.UnreservedConcurrentExecutions;
  if (free === undefined) return { state: 'unknown', note: 'AWS did not report the quota.' };
  const note = `The account allows ${free}. Skep needs ${MIN_CONCURRENT_FUNCTIONS}.`;
  return free >= MIN_CONCURRENT_FUNCTIONS ? { state: 'ok', note } : shortage(account, quotas.lambda, 0, note);
}

async function checkBuilds(account: AwsAccount, { context }: AccountNeeds): Promise<Finding> {
  const quota = quotas[costSettings(context).architecture];
  const limit = await limitOf(account, quota);
  const note = `The quota is ${limit}. Skep needs 1 to build its image.`;
  if (limit >= 1) return { state: 'ok', note };
  return {
    state: 'missing',
    note: `${note} A deployment with --local-build uses your Docker engine instead.`,
  };
}

type Subnets = keyof typeof addressesPerZone;

async function checkAddresses(account: AwsAccount, needs: AccountNeeds, subnets: Subnets): Promise<Finding> {
  const { size, context } = needs;
  const nodes = size.nodes
    .filter(({ role }) => isPeerOrProgram(role) === (subnets === 'peerSubnets'))
    .reduce((sum, { count }) => sum + count, 0);
  const free =
    context.network === undefined
      ? size.zones * addressesPerZone[subnets]
      : await freeAddresses(account, needs, subnets);
  const note = `The subnets have room for ${countOf(free, 'node')}. Skep needs ${nodes}.`;
  return free >= nodes
    ? { state: 'ok', note }
    : { state: 'missing', note: `${note} Use fewer nodes, or more or larger subnets.` };
}

async function freeAddresses(account: AwsAccount, needs: AccountNeeds, subnets: Subnets): Promise<number> {
  const { data } = OwnNetwork.safeParse(jsonOf(needs.context.network ?? ''));
  if (data === undefined) throw new Error('The context value network lacks nodeSubnets or peerSubnets.');
  const SubnetIds = data[subnets].map(({ subnetId }) => subnetId);
  const { EC2Client, DescribeSubnetsCommand } = await import('@aws-sdk/client-ec2');
  const { Subnets = [] } = await account.ask((abortSignal) =>
    new EC2Client(account.settings).send(new DescribeSubnetsCommand({ SubnetIds }), { abortSignal }),
  );
  const own = (await runningInstances(account)).filter(
    (each) => isOwn(each, needs) && SubnetIds.includes(each.SubnetId ?? ''),
  );
  return Subnets.reduce((sum, { AvailableIpAddressCount = 0 }) => sum + AvailableIpAddressCount, own.length);
}

async function shortage(account: AwsAccount, quota: Quota, needed: number, note: string): Promise<Finding> {
  const { profile } = account.settings;
  const fix =
    `aws service-quotas request-service-quota-increase --service-code ${quota.service} --quota-code ${quota.code} ` +
    `--desired-value ${Math.max(needed, quota.request)} --region ${await account.region()}`;
  return { state: 'missing', note, fix: profile === undefined ? fix : `${fix} --profile ${profile}` };
}

async function limitOf(account: AwsAccount, { service, code }: Quota): Promise<number> {
  const { ServiceQuotasClient, GetServiceQuotaCommand } = await import('@aws-sdk/client-service-quotas');
  const request = new GetServiceQuotaCommand({ ServiceCode: service, QuotaCode: code });
  const { Quota } = await account.ask((abortSignal) =>
    new ServiceQuotasClient(account.settings).send(request, { abortSignal }),
  );
  if (Quota?.Value === undefined) throw new Error('AWS did not report the quota.');
  return Quota.Value;
}

function isOwn({ Tags = [] }: Pick<Instance, 'Tags'>, { stack }: AccountNeeds): boolean {
  return Tags.some(({ Key, Value }) => Key === tagKeys.deployment && Value === stack);
}

async function runningInstances(account: AwsAccount): Promise<Instance[]> {
  const { EC2Client, paginateDescribeInstances } = await import('@aws-sdk/client-ec2');
  const client = new EC2Client(account.settings);
  const Filters = [{ Name: 'instance-state-name', Values: ['pending', 'running'] }];
  const pages = await account.ask((abortSignal) =>
    Array.fromAsync(paginateDescribeInstances({ client }, { Filters }, { abortSignal })),
  );
  return pages.flatMap(({ Reservations = [] }) => Reservations).flatMap(({ Instances = [] }) => Instances);
}

async function vcpusOf(account: AwsAccount, types: readonly string[]) {
  const { EC2Client, paginateDescribeInstanceTypes } = await import('@aws-sdk/client-ec2');
  const client = new EC2Client(account.settings);
  const InstanceTypes = [...new Set(types)] as _InstanceType[];
  const pages = await account.ask((abortSignal) =>
    Array.fromAsync(paginateDescribeInstanceTypes({ client }, { InstanceTypes }, { abortSignal })),
  );
  const found = pages.flatMap((page) => page.InstanceTypes ?? []);
  return new Map<unknown, number | undefined>(
    found.map((each) => [each.InstanceType, each.VCpuInfo?.DefaultVCpus]),
  );
}
