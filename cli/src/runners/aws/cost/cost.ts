/**
 * Estimates the cost of a deployment from the price table, in US dollars. When in doubt it overestimates: for
 * example, spot instances count at the on-demand price.
 */
import { OTHERS, type Role } from '@skep/contract';
import { instancePricePerHour, type PriceTable, regionPrices } from './price-table.ts';

export interface DeploymentSize {
  readonly region: string;
  /** The deployment's time to live. */
  readonly hours: number;
  readonly controlInstanceType: string;
  readonly nodes: readonly NodeGroup[];
  /** The disks of each group of programs. A run has none. */
  readonly disks: readonly { readonly name: string; readonly count: number; readonly diskGiB: number }[];
  /** Set for an open cluster. */
  readonly access?:
    | {
        readonly elasticIps: number;
        /** The Elastic IPs that no node has. */
        readonly spareElasticIps: number;
        /** The highest rate at which outsiders can download from the nodes that have a limit. */
        readonly swarmBytesPerSecond: number;
        readonly hasUnlimitedNodes: boolean;
      }
    | undefined;
  /** Size of each node's root volume. */
  readonly volumeGiB: number;
  /** Throughput of each volume of a node, in MiB/s. */
  readonly volumeThroughput?: number | undefined;
  /** Whether the deployment uses a prebuilt image. */
  readonly isPrebuilt?: boolean | undefined;
  readonly zones: number;
  readonly leaseMs: number;
  /** Bytes that each leech downloads, or 0 if unknown. */
  readonly contentBytes: number;
  readonly loadBalancer: boolean;
}

export interface NodeGroup {
  readonly name: string;
  readonly role: Role;
  readonly count: number;
  readonly instanceType: string;
  /** The types that the spec lists for the group. */
  readonly instanceTypes?: readonly string[];
}

export interface CostItem {
  readonly what: string;
  /** Display text, such as `3 × t3.small`. */
  readonly quantity: string;
  readonly perHour: number;
}

export interface OneOffCost {
  readonly what: string;
  readonly quantity: string;
  readonly amount: number;
}

export interface Cost {
  readonly items: readonly CostItem[];
  readonly once: readonly OneOffCost[];
  readonly perHour: number;
  readonly perDay: number;
  readonly hours: number;
  /** Total cost over `hours`, including one-time costs. */
  readonly untilEnd: number;
  /** The cost of the programs' disks, which outlast the time to live. */
  readonly perMonthAfterEnd: number;
  /** Maximum extra cost of CPU credits, with all burstable instances at full load. */
  readonly creditsPerHour: number;
  /** Set for an open cluster. None of this is part of the sums, except for the Elastic IPs until the end. */
  readonly access?: {
    readonly elasticIps: number;
    /** The Elastic IPs keep costing this until the stack is destroyed. */
    readonly elasticIpsPerMonth: number;
    /** The price of the traffic to outsiders. */
    readonly perGB: number;
    /** The highest cost that outsiders can cause at the nodes that have a limit. */
    readonly worstPerDay: number;
    readonly hasUnlimitedNodes: boolean;
  };
}

/** https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/burstable-credits-baseline-concepts.html */
const burstable: Readonly<Record<string, { readonly cpus: number; readonly baseline: number }>> = {
  nano: { cpus: 2, baseline: 0.05 },
  micro: { cpus: 2, baseline: 0.1 },
  small: { cpus: 2, baseline: 0.2 },
  medium: { cpus: 2, baseline: 0.2 },
  large: { cpus: 2, baseline: 0.3 },
  xlarge: { cpus: 4, baseline: 0.4 },
  '2xlarge': { cpus: 8, baseline: 0.4 },
};
/** Price of one CPU hour above the baseline. */
const creditPrices: Readonly<Record<string, number>> = { t3: 0.05, t3a: 0.05, t4g: 0.04 };

/** The control API's disk, and the default for nodes. The price per GiB includes this throughput and IOPS. */
export const defaultVolume = { gib: 30, throughput: 125, iops: 3_000 } as const;

const SECRETS = 2;
/** The control API writes a heartbeat to its table every 10 s, and polls the table every 2 s. */
const HEARTBEATS_PER_HOUR = 360;
const POLLS_PER_HOUR = 1_800;
const RENEWALS_PER_LEASE = 3;
/**
 * The watchdog Lambda runs every minute. The reaper Lambda, which deletes expired resources, runs every five
 * minutes. An idle call takes about 0.5 s with 512 MB.
 */
const CALLS_PER_HOUR = 60 + 12;
const SECONDS_PER_CALL = 0.5;
const MEMORY_GB = 0.5;
const BUILD_MINUTES = 5;
const BYTES_PER_GB = 1e9;
const SECONDS_PER_DAY = 86_400;

/** Throws CliError for a region or instance type that the table does not have. */
export function costOf(table: PriceTable, size: DeploymentSize): Cost {
  const prices = regionPrices(table, size.region);
  const { everywhere, monthHours } = table;
  const groups = size.nodes.filter(({ count }) => count > 0);
  const instances = 1 + groups.reduce((sum, { count }) => sum + count, 0);
  // A load balancer has one address in each zone.
  const addresses = instances + (size.loadBalancer ? size.zones : 0) + (size.access?.spareElasticIps ?? 0);
  const item = (what: string, count: number, unit: string, unitPerHour: number): CostItem => ({
    what,
    quantity: `${count} × ${unit}`,
    perHour: count * unitPerHour,
  });
  const instance = (what: string, count: number, type: string) =>
    item(what, count, type, instancePricePerHour(table, size.region, type));

  const perGiB = prices.gp3PerGiBMonth / monthHours;
  const speed = size.volumeThroughput ? `, ${size.volumeThroughput} MiB/s` : '';
  const volumes = (what: string, count: number, gib: number) =>
    item(what, count, `${gib} GiB gp3${speed}`, billedGiB(gib, size.volumeThroughput) * perGiB);
  const disks = size.disks.map(({ name, count, diskGiB }) => volumes(`disks of ${name}`, count, diskGiB));
  const items: CostItem[] = [
    instance('control API', 1, size.controlInstanceType),
    ...groups.map(({ name, count, instanceType }) =>
      instance(`${name === OTHERS ? 'peer' : name} nodes`, count, instanceType),
    ),
    item('control API disk', 1, `${defaultVolume.gib} GiB gp3`, defaultVolume.gib * perGiB),
    ...(instances > 1 ? [volumes('node disks', instances - 1, size.volumeGiB)] : []),
    ...disks,
    item('public IPv4 addresses', addresses, 'address', everywhere.publicIpv4PerHour),
    item('secrets', SECRETS, 'secret', everywhere.secretPerMonth / monthHours),
    item('private hosted zone', 1, 'zone', everywhere.hostedZonePerMonth / monthHours),
    item('CloudWatch', 1, 'dashboard and alarms', everywhere.monitoringPerMonth / monthHours),
    ...(size.loadBalancer ? [item('load balancer', 1, 'balancer', prices.loadBalancerPerHour)] : []),
    tableRequests(prices.dynamodbPerMillion, size.leaseMs),
    functionCalls(everywhere),
  ];
  const build = {
    what: 'image build',
    quantity: `${BUILD_MINUTES} min`,
    amount: BUILD_MINUTES * everywhere.buildPerMinute,
  };
  const once: OneOffCost[] = [
    ...(size.isPrebuilt ? [] : [build]),
    ...trafficBetweenZones(size, everywhere.betweenZonesPerGB),
  ];
  const credits = [{ count: 1, instanceType: size.controlInstanceType }, ...groups].map(
    ({ count, instanceType }) => count * maxCredits(instanceType),
  );
  const perHour = sum(items.map((each) => each.perHour));
  return {
    items: items.map((each) => ({ ...each, perHour: rounded(each.perHour) })),
    once: once.map((each) => ({ ...each, amount: rounded(each.amount) })),
    perHour: rounded(perHour),
    perDay: rounded(perHour * 24),
    hours: size.hours,
    untilEnd: rounded(perHour * size.hours + sum(once.map(({ amount }) => amount))),
    perMonthAfterEnd: rounded(sum(disks.map((each) => each.perHour)) * monthHours),
    creditsPerHour: rounded(sum(credits)),
    ...(size.access && { access: accessCost(size.access, table, prices.toInternetPerGB) }),
  };
}

function accessCost(access: NonNullable<DeploymentSize['access']>, table: PriceTable, perGB: number) {
  const { elasticIps, swarmBytesPerSecond, hasUnlimitedNodes } = access;
  return {
    elasticIps,
    elasticIpsPerMonth: rounded(elasticIps * table.everywhere.publicIpv4PerHour * table.monthHours),
    perGB,
    worstPerDay: rounded(((swarmBytesPerSecond * SECONDS_PER_DAY) / BYTES_PER_GB) * perGB),
    hasUnlimitedNodes,
  };
}

/** An extra MiB/s costs as much as half a GiB, and 16 extra IOPS as much as one. Each MiB/s needs 4 IOPS. */
function billedGiB(volumeGiB: number, volumeThroughput: number = defaultVolume.throughput): number {
  const extraIops = Math.max(0, 4 * volumeThroughput - defaultVolume.iops);
  return volumeGiB + (volumeThroughput - defaultVolume.throughput) / 2 + extraIops / 16;
}

function maxCredits(instanceType: string): number {
  const [family = '', size = ''] = instanceType.split('.');
  const { cpus, baseline } = burstable[size] ?? { cpus: 0, baseline: 0 };
  return cpus * (1 - baseline) * (creditPrices[family] ?? 0);
}

function tableRequests(perMillion: { writes: number; reads: number }, leaseMs: number): CostItem {
  const writes = HEARTBEATS_PER_HOUR + (3_600_000 / leaseMs) * RENEWALS_PER_LEASE;
  const reads = POLLS_PER_HOUR;
  return {
    what: 'DynamoDB requests',
    quantity: `${Math.round(writes)} writes, ${reads} reads per hour`,
    perHour: (writes * perMillion.writes + reads * perMillion.reads) / 1e6,
  };
}

function functionCalls(everywhere: PriceTable['everywhere']): CostItem {
  const { lambdaPerMillionCalls, lambdaPerGBSecond } = everywhere;
  return {
    what: 'watchdog and reaper',
    quantity: `${CALLS_PER_HOUR} calls per hour`,
    perHour:
      CALLS_PER_HOUR * (lambdaPerMillionCalls / 1e6 + SECONDS_PER_CALL * MEMORY_GB * lambdaPerGBSecond),
  };
}

/** Peers ignore zones when they connect, so only 1 / `zones` of the traffic stays within a zone. */
function trafficBetweenZones(size: DeploymentSize, perGB: number): OneOffCost[] {
  const peers = sum(size.nodes.filter(({ role }) => role === 'peer').map(({ count }) => count));
  const leeches = Math.max(0, peers - 1);
  const crossingGB = (size.contentBytes / BYTES_PER_GB) * leeches * (1 - 1 / size.zones);
  if (crossingGB === 0) return [];
  return [
    { what: 'content between zones', quantity: `${crossingGB.toFixed(1)} GB`, amount: crossingGB * perGB },
  ];
}

function sum(amounts: readonly number[]): number {
  return amounts.reduce((total, amount) => total + amount, 0);
}

/** Rounds to a millionth of a dollar to remove floating-point noise. */
function rounded(amount: number): number {
  return Math.round(amount * 1e6) / 1e6;
}
