/** Derives the inputs of a cost estimate from a cluster spec and flags. */
import {
  type GroupsSpec,
  groupsWithDisks,
  isOpen,
  OUTSIDE_DHT_BYTES_PER_SECOND,
  openGroups,
  resolveGroups,
} from '@skep/contract';
import { type DeploymentSize, defaultVolume } from './cost.ts';

/** These must match the defaults in infra/. */
export const deploymentDefaults = {
  architecture: 'x86_64',
  instanceTypes: { arm64: 't4g.small', x86_64: 't3.small' },
  zones: 2,
  hours: 8,
} as const;

export type Architecture = keyof typeof deploymentDefaults.instanceTypes;

export interface SizeOptions {
  readonly region: string;
  readonly hours?: number | undefined;
  /** @default x86_64 */
  readonly architecture?: Architecture | undefined;
  readonly controlInstanceType?: string | undefined;
  /** Applies if the spec lists no instance types. */
  readonly nodeInstanceType?: string | undefined;
  readonly contentBytes?: number | undefined;
  readonly loadBalancer?: boolean | undefined;
  readonly volumeGiB?: number | undefined;
  readonly volumeThroughput?: number | undefined;
  readonly isPrebuilt?: boolean | undefined;
  /** Whether a run owns the cluster, so that its programs have no disks. */
  readonly isRun?: boolean;
  /** The group of each node that joins after the start. */
  readonly joining?: readonly string[];
}

/** Assumes the first instance type of each list, because the other types are only fallbacks. */
export function deploymentSize(spec: GroupsSpec, options: SizeOptions): DeploymentSize {
  const { placement, leaseMs } = spec;
  const zones = placement?.zones ?? deploymentDefaults.zones;
  const usualType = deploymentDefaults.instanceTypes[options.architecture ?? deploymentDefaults.architecture];
  const nodes = [...resolveGroups(spec).values()].map(({ name, role, count, template }) => {
    const joining = options.joining?.filter((group) => group === name).length ?? 0;
    const { instanceTypes } = template.machine;
    const instanceType = instanceTypes?.[0] ?? options.nodeInstanceType ?? usualType;
    return { name, role, count: count + joining, instanceType, instanceTypes };
  });
  return {
    region: options.region,
    hours: options.hours ?? deploymentDefaults.hours,
    controlInstanceType: options.controlInstanceType ?? usualType,
    nodes,
    disks: options.isRun ? [] : groupsWithDisks(spec),
    access: options.isRun ? undefined : accessSize(spec),
    volumeGiB: options.volumeGiB ?? defaultVolume.gib,
    volumeThroughput: options.volumeThroughput,
    isPrebuilt: options.isPrebuilt,
    zones: typeof zones === 'number' ? zones : zones.length,
    leaseMs,
    contentBytes: options.contentBytes ?? 0,
    loadBalancer: options.loadBalancer === true,
  };
}

/** The same deployment with `cluster=false`. */
export function withoutCluster(size: DeploymentSize): DeploymentSize {
  return { ...size, nodes: [], disks: [], access: undefined };
}

function accessSize(spec: GroupsSpec): DeploymentSize['access'] {
  if (!isOpen(spec)) return undefined;
  const groups = resolveGroups(spec);
  const size = { elasticIps: 0, spareElasticIps: 0, swarmBytesPerSecond: 0, hasUnlimitedNodes: false };
  for (const { name, count, sources, elasticIps } of openGroups(spec)) {
    size.elasticIps += elasticIps;
    size.spareElasticIps += Math.max(0, elasticIps - count);
    if (count === 0 || sources.length === 0) continue;
    const { role, template } = groups.get(name)!;
    const { uploadBytesPerSecond } = template.machine;
    if (role === 'program' || (role === 'peer' && uploadBytesPerSecond === 0)) size.hasUnlimitedNodes = true;
    // The upload limit applies once to the content, and once to the metadata of torrents.
    else size.swarmBytesPerSecond += count * (2 * uploadBytesPerSecond + OUTSIDE_DHT_BYTES_PER_SECOND);
  }
  return size;
}
