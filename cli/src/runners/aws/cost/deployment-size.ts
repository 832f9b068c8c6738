/** Derives the inputs of a cost estimate from a cluster spec and flags. */
import { type ClusterSpec, type Grouping, groupsWithDisks, initialRoster } from '@skep/contract';
import { type DeploymentSize, defaultVolume } from './cost.ts';

/** These must match the defaults in infra/. */
export const deploymentDefaults = {
  instanceTypes: { arm64: 't4g.small', x86_64: 't3.small' },
  zones: 2,
  hours: 8,
} as const;

type Architecture = keyof typeof deploymentDefaults.instanceTypes;

export interface SizeOptions {
  readonly region: string;
  readonly hours?: number | undefined;
  /** @default arm64 */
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
}

/** Assumes the first instance type of each list, because the other types are only fallbacks. */
export function deploymentSize(
  spec: Omit<ClusterSpec, 'name' | 'ephemeral'> & Grouping,
  options: SizeOptions,
): DeploymentSize {
  const { placement, leaseMs } = spec;
  const usualType = deploymentDefaults.instanceTypes[options.architecture ?? 'arm64'];
  const instanceType = placement?.instanceTypes?.[0] ?? options.nodeInstanceType ?? usualType;
  const roster = spec.roster ?? initialRoster(spec);
  const withOwnTypes = Object.entries(spec.groups ?? {}).flatMap(([name, { instanceTypes }]) => {
    const count = roster.filter((group) => group === name).length;
    return instanceTypes ? { role: 'peer', name, count, instanceType: instanceTypes[0]!, instanceTypes } : [];
  });
  const otherPeers = withOwnTypes.reduce((left, { count }) => left - count, spec.peers);
  return {
    region: options.region,
    hours: options.hours ?? deploymentDefaults.hours,
    controlInstanceType: options.controlInstanceType ?? usualType,
    nodes: [
      { role: 'bootstrap', count: spec.bootstrap, instanceType },
      { role: 'index', count: spec.index, instanceType },
      { role: 'peer', count: otherPeers, instanceType },
      ...withOwnTypes,
    ],
    disks: options.isRun ? [] : groupsWithDisks(spec),
    volumeGiB: options.volumeGiB ?? defaultVolume.gib,
    volumeThroughput: options.volumeThroughput,
    isPrebuilt: options.isPrebuilt,
    zones: placement?.zones?.length ?? deploymentDefaults.zones,
    leaseMs,
    contentBytes: options.contentBytes ?? 0,
    loadBalancer: options.loadBalancer === true,
  };
}
