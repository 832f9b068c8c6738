/**
 * Reads and validates deployment settings from the CDK context (`-c key=value`, or `context` in cdk.json).
 * The result does not depend on the clock or the AWS account.
 */

import { readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import {
  buildFields,
  ClusterFile,
  ClusterName,
  EMPTY_CLUSTER_FILE,
  fileField,
  GroupName,
  Role,
  scenarioIssues,
} from '@skep/contract';
import { defined, messageOf } from '@skep/contract/unknown-values';
import { readYaml } from '@skep/contract/yaml/read-yaml';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import { RemovalPolicy } from 'aws-cdk-lib/core';
import * as z from 'zod';
import { DeploymentName, type OptionNames } from './cluster.ts';
import type { ClusterSpec } from './declared-cluster.ts';
import type { NetworkAttributes } from './network.ts';
import type { SkepStackProps } from './skep-stack.ts';

/** These schemas also accept strings, because command-line values are strings. */
const flag = z.stringbool().or(z.boolean());
const count = (min: number, max: number) => z.coerce.number().int().min(min).max(max).optional();
const list = <T extends z.ZodType>(item: T) =>
  z.preprocess(
    (value) => (typeof value === 'string' ? value.split(',').map((each) => each.trim()) : value),
    z.array(item).min(1),
  );
const json = <T extends z.ZodType>(schema: T) =>
  z.preprocess((value, context) => {
    if (typeof value !== 'string') return value;
    try {
      return JSON.parse(value);
    } catch {
      context.addIssue({ code: 'custom', message: 'is not valid JSON' });
      return z.NEVER;
    }
  }, schema);

const subnet = z.strictObject({ subnetId: z.string().startsWith('subnet-'), zone: z.string() });

/** The keys that each update must repeat, once a deployment has set them. */
const Settings = z.strictObject({
  /** Path of a cluster spec in YAML or JSON. The keys below override its values. */
  spec: z.string().optional(),
  /** `false` deploys only the infrastructure. */
  cluster: flag.default(true),
  /** `false` leaves the replacement of outdated machines to an operator. */
  rollingUpdate: flag.optional(),
  /** `destroy` lets a destroy or `replace` delete the disks of programs. */
  removalPolicy: z
    .enum(['retain', 'destroy'])
    .transform((name) => (name === 'destroy' ? RemovalPolicy.DESTROY : RemovalPolicy.RETAIN))
    .optional(),
  bootstrap: count(0, 100),
  index: count(0, 100),
  peers: count(0, 10_000),
  zones: z.union([z.coerce.number().int(), list(z.string().min(1))]).optional(),
  instanceTypes: list(z.string().min(1)).optional(),
  /** Names of secrets that the programs of later clusters may use, such as `lab/*`. */
  readableSecrets: list(z.string().min(1)).optional(),
  /** The groups and roles that run on Spot instances, or `true` for all. */
  spot: z.union([flag, list(GroupName)]).default(false),
  /** Launches a node on demand if EC2 has no Spot instance for it. */
  onDemandFallback: flag.optional(),
  expiresAt: z.iso
    .datetime({ offset: true, error: 'must be a time such as 2027-01-31T18:00:00Z' })
    .optional(),
  architecture: z.enum(['arm64', 'x86_64']).optional(),
  controlInstanceType: z
    .string()
    .transform((name) => new ec2.InstanceType(name))
    .optional(),
  amiParameter: z.string().startsWith('/').optional(),
  baseImage: z.string().min(1).optional(),
  image: z.string().min(1).optional(),
  /** The AMI's snapshot has 30 GiB, and a volume cannot be smaller than its snapshot. */
  volumeGiB: z.coerce.number().int().min(30).max(16_384).optional(),
  volumeThroughput: z.coerce.number().int().min(125).max(1_000).optional(),
  volumeKeyArn: z
    .string()
    .regex(/^arn:[\w-]+:kms:.+:key\/.+/, 'must be the ARN of a KMS key, and not of an alias')
    .optional(),
  alertEmail: z.email().optional(),
  budgetUsd: z.coerce.number().positive().optional(),
  /** IPv4 range of the new VPC, /16 to /18. */
  cidr: z.cidrv4().optional(),
  /** An existing VPC to use instead of a new one. */
  network: json(
    z.strictObject({
      vpcId: z.string().startsWith('vpc-'),
      nodeSubnets: z.array(subnet.extend({ cidr: z.cidrv4() })).min(1),
      peerSubnets: z.array(subnet.extend({ cidr: z.cidrv4() })).min(1),
      controlSubnets: z.array(subnet).min(1),
    }),
  ).optional(),
  /** Puts a public load balancer in front of the control API. */
  domain: json(
    z.strictObject({
      name: z.hostname(),
      certificateArn: z.string().startsWith('arn:'),
      hostedZoneId: z.string().optional(),
      allowedCidrs: z.array(z.cidrv4()).min(1).optional(),
    }),
  ).optional(),
});

export const DeploymentContext = Settings.extend({
  /** The stack name, also used for the `skep:deployment` tag. */
  stack: DeploymentName.default('Skep'),
  /** The name of the deployed cluster, if this deployment may delete it. */
  replace: ClusterName.optional(),
  /** The deployed version of Skep, if this deployment may replace it with an earlier one. */
  downgradeFrom: z.string().min(1).optional(),
  /** Lets a new cluster start although only some nodes of a group find their disks. */
  allowEmptyMembers: flag.optional(),
  /** Keys of the last deployment that return to their defaults. */
  unset: list(Settings.keyof()).optional(),
});

/** With `cluster=false`, the user has already said that these keys are no longer wanted. */
const clusterKeys = ['spec', 'rollingUpdate', 'bootstrap', 'index', 'peers'];

export interface Deployment {
  readonly stackName: string;
  readonly options: OptionNames;
  readonly networkAttributes?: NetworkAttributes;
  readonly props: SkepStackProps;
}

/** Converts the context to stack properties. Throws if the context or the spec file is invalid. */
export function readDeployment(
  context: Readonly<Record<string, unknown>>,
  readFile: (path: string) => string,
): Deployment {
  const own = Object.fromEntries(Object.entries(context).filter(([key]) => isOwnKey(key)));
  const { amiParameter, unset = [], ...given } = checked(DeploymentContext, own, 'context');
  const both = unset.find((key) => key in own);
  if (both !== undefined) throw new Error(`${both} is both set and listed in unset. Remove one of the two.`);
  const givenKeys = Object.keys(Settings.shape).filter((key) => key in own);
  const { stack, spec, cluster, bootstrap, index, peers, zones, instanceTypes, spot, network, ...rest } =
    given;
  const fromFile = spec === undefined ? {} : readClusterFile(spec, readFile);
  const placement = { ...fromFile.placement, ...defined({ zones, instanceTypes }) };
  const overridden = {
    ...fromFile,
    ...defined({ bootstrap, index, peers }),
    ...(Object.keys(placement).length === 0 ? {} : { placement }),
  };
  if (overridden.bootstrap === 0 && overridden.groups === undefined)
    throw new Error('Only a cluster of programs can do without bootstrap nodes. Use at least 1.');
  const [unused] = Object.keys(defined({ bootstrap, index, peers, zones: network && zones }));
  if (!cluster && unused !== undefined)
    throw new Error(`${unused} has no effect with cluster=false. Remove it.`);
  // Without a declared cluster, the placement still gives the VPC its zones, and later clusters their default type.
  const [firstType] = placement.instanceTypes ?? [];
  const withoutCluster = defined({
    zones: network ? undefined : placement.zones,
    nodeInstanceType: firstType === undefined ? undefined : new ec2.InstanceType(firstType),
  });
  return {
    stackName: stack,
    options: { given: givenKeys.toSorted(), unset: cluster ? unset : [...unset, ...clusterKeys] },
    ...(network === undefined ? {} : { networkAttributes: network }),
    props: {
      ...defined(rest),
      ...(amiParameter === undefined
        ? {}
        : { machineImage: ec2.MachineImage.fromSsmParameter(amiParameter) }),
      ...(cluster ? { cluster: overridden } : { cluster, ...withoutCluster }),
      ...(spot === false ? {} : { spotGroups: spot === true ? Role.options : spot }),
    },
  };
}

/** The CDK and other tools store their keys in the same context. Throws for a key that resembles one of ours. */
function isOwnKey(key: string): boolean {
  const keys = Object.keys(DeploymentContext.shape);
  if (keys.includes(key)) return true;
  const letters = key.toLowerCase().replace(/[-_]/g, '');
  const meant = keys.find((each) => isWithinEdits(letters, each.toLowerCase(), each.length < 8 ? 1 : 2));
  if (meant === undefined) return false;
  throw new Error(`The context key ${key} is unknown. Use ${meant}, or remove the key.`);
}

/** An edit adds, removes or replaces one letter, or swaps two neighbours. */
function isWithinEdits(a: string, b: string, edits: number): boolean {
  if (edits < 0) return false;
  if (a === '' || b === '') return a.length + b.length <= edits;
  const rest = (i: number, j: number, cost = 1) => isWithinEdits(a.slice(i), b.slice(j), edits - cost);
  if (a[0] === b[0]) return rest(1, 1, 0);
  return rest(1, 0) || rest(0, 1) || rest(1, 1) || (a[0] === b[1] && a[1] === b[0] && rest(2, 2));
}

/**
 * Reads a file for `skep up`, and returns the value for the property `cluster`. Paths in the file start at its folder. The
 * result has only the top-level fields that the file sets, because a deployment has its own defaults.
 * Throws if the file is invalid, and names the field.
 */
export function readClusterFile(path: string, readFile = readText): ClusterSpec {
  const given = parseSpec(path, readFile(path));
  if (given === null) throw new Error(`${path}: ${EMPTY_CLUSTER_FILE}`);
  const spec = checked(ClusterFile, given, path);
  if (spec.setup !== undefined)
    throw new Error(`A deployment runs no setup. Run it yourself, and remove the field from ${path}.`);
  const cluster: ClusterSpec = Object.fromEntries(
    Object.entries(spec).filter(([key]) => fileField(key).name in given),
  );
  for (const group of Object.values(cluster.groups ?? {})) {
    const { strategy } = group;
    const build = group.build && buildFields(group.build);
    if (build) group.build = { ...build, context: resolve(dirname(path), build.context) };
    if (strategy === undefined) continue;
    cluster.sources ??= {};
    cluster.sources[strategy] ??= readFile(resolve(dirname(path), strategy));
  }
  return cluster;
}

/** Throws if the file is not UTF-8. Otherwise a value could reach its program with other characters. */
export function readText(path: string): string {
  const bytes = readFileSync(path);
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    throw new Error(`${path} is not valid UTF-8. Save it with that encoding.`);
  }
}

function parseSpec(path: string, text: string): object | null {
  try {
    return readYaml(text).value as object | null;
  } catch (error) {
    throw new Error(`${path} is not valid YAML: ${messageOf(error).split('\n')[0]}`);
  }
}

function checked<T extends z.ZodType>(schema: T, value: unknown, where: string): z.output<T> {
  const read = schema.safeParse(value);
  if (read.success) return read.data;
  const issues = scenarioIssues(read.error).map(({ path, message }) =>
    `${path.join('.')}: ${message}`.replace(/^: /, ''),
  );
  throw new Error(`${where} is invalid: ${issues.join('; ')}`);
}
