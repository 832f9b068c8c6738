/** The abilities of each runner, and how it shapes a cluster's network. See also scenario/support.ts. */

import { cutsPower } from '../faults/fault.ts';
import { isNetworkFault } from '../faults/kinds.ts';
import type { ScenarioPlan } from '../scenario/scenario.ts';
import { type FaultPlan, traitsOfSelected } from '../scenario/selectors.ts';
import { joiningGroups } from '../scenario/timeline.ts';
import { type ParsedMetric, parseMetric } from '../study/metric-names.ts';
import { defined } from '../unknown-values.ts';
import type { Shaping } from './clients.ts';
import type { ClusterSpec, ClusterView } from './cluster.ts';
import { withNodePaths } from './group-files.ts';
import { imagesOf } from './groups.ts';
import type { Role } from './identity.ts';
import { hasGroupWith, hasOnlyPrograms, hasPrograms, sizedGroups } from './layout.ts';
import { isTrafficMetric } from './node-figures.ts';
import { type OwnerRules, type Ownership, type RunSettings, rulesOf } from './owner.ts';
import { isUsageMetric } from './programs.ts';
import { ENDLESS_ORPHAN_MS, orphanMsOf } from './report-interval.ts';

export interface Abilities {
  /** Whether a machine can take more IP addresses. */
  readonly hasExtraAddresses?: boolean;
  /** Whether all machines are simulated in one process. */
  readonly simulates?: boolean;
  /** Whether the machines are real, and share the cores of the user's computer. */
  readonly isLocal?: boolean;
  /** Whether the machines share other computers, whose load Skep cannot see. */
  readonly hidesLoad?: boolean;
  /** Whether the command line accepts --image. */
  readonly usesImage?: boolean;
  /** Whether the command line accepts --context, --namespace, --values and --registry. */
  readonly usesChart?: boolean;
  /** Whether the command line accepts --stack, --region and --profile. */
  readonly usesStack?: boolean;
  /** The default of `skep up --timeout`, and the time limit of a new machine in an update, if machines may need minutes to start. */
  readonly startMs?: number;
  /** How long a new machine must serve before a rolling update goes on, if that is longer than usual. */
  readonly minReadyMs?: number;
  /** Max size of a strategy's file. On AWS, it must fit into the user data of an instance. */
  readonly maxStrategyLength?: number;
  /** Whether machines can run programs and other clients, and honour `shapesInKernel`. */
  readonly runsPrograms?: boolean;
  /** Whether a group's own image can run beside the agent. */
  readonly runsImages?: boolean;
  /** Whether the runner can find the command of an image that Skep has not built. */
  readonly readsImages?: boolean;
  /** Whether a machine can pull its group's next image, so that an update needs no new machine for that. */
  readonly pullsImages?: true;
  /** Whether the disk of a BitTorrent node ends with its machine. */
  readonly losesDisks?: boolean;
  /** Whether the disks of programs are volumes of the platform, which have a size and cost money. */
  readonly hasVolumes?: boolean;
  /** Whether all machines may count against one quota. New slots then wait for replacements. */
  readonly hasQuota?: boolean;
  readonly placesMachines?: boolean;
  /** Whether a group of a stack can have an IAM role. */
  readonly hasIamRoles?: boolean;
  /** Whether a group can name the service account of its pods. */
  readonly hasServiceAccounts?: boolean;
  /** The default of a cluster's `orphanMs`, for a runner that needs minutes to replace its control API. */
  readonly orphanMs?: number;
  /** Whether the platform can end machines without the control API. Those of a lasting cluster then never end themselves. */
  readonly outlivesControlApi?: boolean;
  /** Time to allow between a node's printing of a line and the reading of its log. */
  readonly logDelayMs?: number;
  /** Whether a program can get a disk that loses its unsynced writes. */
  readonly cutsPower?: boolean;
  /** Whether the command line accepts --keep-data. */
  readonly keepsData?: boolean;
  /** Whether programs can save their packets, for --capture. */
  readonly captures?: boolean;
  /** Whether Skep passes multicast and broadcast between programs. Elsewhere, the platform's network decides. */
  readonly hasLan?: boolean;
  /** Whether programs start in a folder of the user's computer, so that each needs its own overlay of it. */
  readonly overlaysStartFolder?: true | undefined;
  /** Whether a group can choose the user that runs its program. */
  readonly switchesUsers?: boolean;
  /** The first two numbers of the addresses to which nodes can move. Each cluster has this /16 for itself. */
  readonly spareNetwork?: string;
  /** Whether machines have loopback addresses. With kernel shaping, this computer cannot reach them. */
  readonly loopback?: boolean;
  /** Whether kernel shaping needs rights that users often lack. A cluster then gets it only if it must. */
  readonly kernelNeedsRights?: boolean;
  /** Says what to do if this computer is not Linux. Other systems have only one loopback address for all nodes. */
  readonly linuxProblem?: (() => string | undefined) | undefined;
  /** Says why the kernel of this computer cannot shape the network, and what to do. */
  readonly kernelProblem?: (() => string | undefined) | undefined;
  /** Says why the kernel of this computer cannot limit downloads, and what to do. */
  readonly downloadLimitProblem?: (() => string | undefined) | undefined;
  /** Says why the kernel of this computer cannot reset connections, and what to do. */
  readonly resetProblem?: (() => string | undefined) | undefined;
  /** Says why Skep cannot act as root on this computer, or cannot switch to `user`, and what to do. */
  readonly rootProblem?: ((user?: string) => string | undefined) | undefined;
  /** Says which limits of this computer's kernel are too low for a cluster, and how to raise them. */
  readonly sizeProblem?: ((size: ClusterSize) => string | undefined) | undefined;
}

/** The facts that decide how much of a computer a cluster takes. */
export interface ClusterSize {
  readonly nodes: number;
  /** How many of the nodes run programs. */
  readonly programs: number;
  readonly shapesInKernel: boolean;
}

/** The abilities that are known only on the computer that runs the nodes. */
export type LocalAbilities = Pick<
  Abilities,
  'linuxProblem' | 'kernelProblem' | 'downloadLimitProblem' | 'resetProblem' | 'rootProblem' | 'sizeProblem'
>;

const containers = { runsPrograms: true, runsImages: true };

/** A runner that is not listed has none of the abilities. */
export const runnerAbilities: Readonly<Record<string, Abilities>> = {
  sim: { hasExtraAddresses: true, simulates: true },
  process: {
    isLocal: true,
    runsPrograms: true,
    hasExtraAddresses: true,
    loopback: true,
    cutsPower: true,
    keepsData: true,
    captures: true,
    hasLan: true,
    overlaysStartFolder: true,
    switchesUsers: true,
    spareNetwork: '10.78',
  },
  docker: {
    ...containers,
    readsImages: true,
    switchesUsers: true,
    isLocal: true,
    usesImage: true,
  },
  kubernetes: {
    ...containers,
    losesDisks: true,
    hasVolumes: true,
    hasQuota: true,
    outlivesControlApi: true,
    kernelNeedsRights: true,
    usesImage: true,
    usesChart: true,
    hasServiceAccounts: true,
    hidesLoad: true,
    // An autoscaler may have to add a Kubernetes node, which must then pull the image.
    startMs: 1_200_000,
  },
  aws: {
    ...containers,
    readsImages: true,
    pullsImages: true,
    losesDisks: true,
    hasVolumes: true,
    hasQuota: true,
    outlivesControlApi: true,
    placesMachines: true,
    usesStack: true,
    hasIamRoles: true,
    // An instance has five minutes to boot, and one that fails is replaced.
    startMs: 900_000,
    minReadyMs: 30_000,
    orphanMs: 3_600_000,
    // Docker's awslogs driver sends every five seconds, and CloudWatch does not show a line at once.
    logDelayMs: 10_000,
    maxStrategyLength: 11_000,
  },
};

/** Says why a study must have one job. Programs are often run only for a verdict, but the other runs measure times. */
export function jobsRefusal(runner: string, variants: readonly { plan: ScenarioPlan }[]): string | undefined {
  if (!runnerAbilities[runner]?.isLocal || variants.every(({ plan }) => hasOnlyPrograms(plan.cluster)))
    return undefined;
  return `BitTorrent runs on ${runner} would disturb each other's timing.`;
}

type Spec = Pick<ClusterSpec, 'peers' | 'groups' | 'shaping' | 'network' | 'powerCuts'>;

/** Whether some nodes run code that the agent's ShapedHost cannot reach. */
export const hasForeignCode = (spec: Spec) => hasGroupWith(spec, 'client') || hasPrograms(spec);

/** The metrics that a scenario names anywhere. */
function namedMetrics({ measure = [], expect, timeline }: ScenarioPlan): ParsedMetric[] {
  const uses = [
    ...measure,
    ...(expect.metrics ?? []),
    ...(expect.variants ?? []),
    ...timeline.flatMap(({ when }) => when ?? []),
  ];
  return uses.map((use) => parseMetric(typeof use === 'string' ? use : use.metric));
}

/** Whether a scenario names a metric that only the kernel counts. */
export function countsTraffic(plan: ScenarioPlan): boolean {
  return namedMetrics(plan).some(({ name }) => isTrafficMetric(name));
}

/** The usage metrics that a scenario names. A percentile and a count are about a program's own observations. */
function usageMetricsOf(plan: ScenarioPlan): string[] {
  const named = namedMetrics(plan)
    .filter(({ source, name }) => source === 'nodes' && isUsageMetric(name))
    .map(({ group, name }) => `${group}.${name}`);
  return [...new Set(named)];
}

/** Whether a fault cuts the power of a program, or fills its disk. */
export function needsOwnDisk(spec: Spec, fault: FaultPlan): boolean {
  const hitsPrograms = traitsOfSelected(spec, fault.nodes).some(
    ({ faultTarget }) => faultTarget === 'program',
  );
  return hitsPrograms && (fault.kind === 'disk' || cutsPower(fault));
}

/** The scenario's cluster. It asks for kernel shaping and for disks if its faults or its metrics need them. */
export function plannedCluster(plan: ScenarioPlan) {
  const { network, timeline, sources, capture } = plan;
  const { folder: _, ...cluster } = plan.cluster;
  const hasNetworkFaults = timeline.some(({ fault }) => fault && isNetworkFault(fault));
  const needsKernel =
    capture !== undefined || countsTraffic(plan) || (hasForeignCode(cluster) && hasNetworkFaults);
  const needsDisks = timeline.some(({ fault }) => fault && needsOwnDisk(cluster, fault));
  return {
    ...withNodePaths(cluster),
    ...(needsDisks && { powerCuts: true }),
    ...(network && { network }),
    ...(sources && { sources }),
    ...(needsKernel && { shaping: cluster.shaping ?? ('kernel' as const) }),
  };
}

/** The settings of a run that follow from its scenario alone. */
export function plannedRun(plan: ScenarioPlan): RunSettings {
  const usageMetrics = usageMetricsOf(plan);
  return defined({
    isRehearsal: plan.next && (true as const),
    usageMetrics: usageMetrics.length > 0 ? usageMetrics : undefined,
    capture: plan.capture,
  });
}

/** The images that the nodes of a run may need. */
export function imagesOfRun(plan: ScenarioPlan): string[] {
  const clusters = [plan.cluster, plan.next ?? []].flat();
  return [...new Set(clusters.flatMap((cluster) => imagesOf(cluster, joiningGroups(plan))))];
}

/** The shaping that the spec asks for, or else the best one available. Skep's own nodes need none. */
export function chooseShaping(spec: Spec, runner: Abilities = {}): Shaping | undefined {
  if (spec.shaping || !runner.runsPrograms) return spec.shaping;
  const isMix = hasGroupWith(spec, 'client');
  const prefersKernel = !runner.kernelNeedsRights && (hasPrograms(spec) || (isMix && spec.network));
  if ((prefersKernel || kernelNeed(spec, runner)) && !runner.kernelProblem?.()) return 'kernel';
  return isMix ? 'client' : undefined;
}

/** The settings whose defaults depend on the runner. A cluster keeps them from its start, beside its spec. */
export type RunnerSettings = Pick<ClusterView, 'shaping' | 'orphanMs' | 'pullsImages'> & {
  readonly overlaysStartFolder?: true | undefined;
};

export function runnerSettingsOf(
  spec: ClusterSpec,
  rules: OwnerRules,
  runner: Abilities = {},
): RunnerSettings {
  const neverEnds = runner.outlivesControlApi && !rules.endsWithControlApi;
  const orphanMs = spec.orphanMs ?? (neverEnds ? ENDLESS_ORPHAN_MS : runner.orphanMs);
  return defined({
    shaping: chooseShaping(spec, runner),
    orphanMs: orphanMsOf({ orphanMs }),
    pullsImages: runner.pullsImages,
    overlaysStartFolder: runner.overlaysStartFolder,
  });
}

/**
 * How long the agent of a new machine runs without its control API. The programs of a lasting cluster have data to serve, so only
 * their spec can set a limit. This is not stored, because a plan refuses each change of a cluster's `orphanMs`.
 */
export function agentOrphanMs(
  cluster: Ownership & { readonly spec: Pick<ClusterSpec, 'orphanMs'>; readonly orphanMs: number },
  role: Role,
): number {
  const outlives =
    role === 'program' && rulesOf(cluster).protectsNodes && cluster.spec.orphanMs === undefined;
  return outlives ? ENDLESS_ORPHAN_MS : cluster.orphanMs;
}

/** Says which part of the cluster works only with kernel shaping. */
export function kernelNeed(spec: Spec, { loopback }: Abilities): string | undefined {
  const { network } = spec;
  if (spec.shaping === 'kernel') return 'This cluster needs kernel shaping.';
  if (spec.powerCuts) return 'A power cut or a full disk needs kernel shaping.';
  if (hasGroupWith(spec, 'nat')) return 'NAT needs kernel shaping.';
  if (network && hasPrograms(spec)) return 'A `network` for programs needs kernel shaping.';
  if (hasGroupWith(spec, 'client') && (network?.latencyMs || network?.jitterMs || network?.lossRate))
    return 'Latency, jitter or loss for other clients needs kernel shaping.';
  if (loopback && sizedGroups(spec).some(({ client, count }) => client === 'transmission' && count > 0))
    return 'Transmission ignores peers on loopback addresses, so it needs kernel shaping.';
  return undefined;
}
