/**
 * Which nodes outsiders can reach. Each open group has its own security group, and may have Elastic IPs. A stack owns both, so
 * only the cluster of a stack opens anything.
 */

import type * as z from 'zod';
import { ipv4Range } from '../aws/ipv4.ts';
import type { GroupSpec } from './group-spec.ts';
import {
  countNodes,
  declaredGroup,
  type GroupLayout,
  groupSizes,
  hasGroupWith,
  isBuiltIn,
  type Layout,
  roleOfGroup,
} from './layout.ts';
import { type PortRange, type PublicSwarm, portRangeOf } from './public-fields.ts';

/** The fields of a spec that decide what is open. */
export interface PublicSpec extends Layout<GroupLayout & Pick<GroupSpec, 'public'>> {
  readonly public?: z.infer<typeof PublicSwarm> | undefined;
}

export interface PublicAccess {
  readonly ports: readonly PortRange[];
  /** Ranges such as `203.0.113.7/32`, without duplicates. */
  readonly sources: readonly string[];
  /** 0 if each machine gets a new address. */
  readonly elasticIps: number;
}

/** The TCP port of BitTorrent, and the UDP port of the DHT, on a machine that has its own IP address. */
export const ENGINE_PORT = 6_881;
/** The most bytes per second that one node's DHT sends to all outsiders together. */
export const OUTSIDE_DHT_BYTES_PER_SECOND = 256 * 1_024;
/** Each node of an open cluster gets the addresses of all others, so the commands grow with the square of this. */
const MAX_OPEN_NODES = 200;
/** This does not follow `bootstrap`, because a smaller ring must not release an address. */
const SWARM_ELASTIC_IPS = 3;
/** https://docs.aws.amazon.com/vpc/latest/userguide/amazon-vpc-limits.html#vpc-limits-security-groups */
const MAX_RULES = 60;

/** Whether a spec has `public`, for its swarm or for a group. */
export const isOpen = (spec: PublicSpec): boolean =>
  spec.public !== undefined || hasGroupWith(spec, 'public');

/** Undefined for a closed group. The cluster's own `public` opens all groups that run Skep's engine. */
export function publicAccessOf(spec: PublicSpec, group: string): PublicAccess | undefined {
  if (!isBuiltIn(group) && declaredGroup(spec, group) === undefined) return undefined;
  const role = roleOfGroup(spec, group);
  if (role === 'program') {
    const declared = declaredGroup(spec, group)!.public;
    if (declared === undefined) return undefined;
    const ports = new Map(declared.ports.map(portRangeOf).map((range) => [JSON.stringify(range), range!]));
    return {
      ports: [...ports.values()],
      sources: sourcesOf(declared.from),
      elasticIps: declared.elasticIps ?? 0,
    };
  }
  if (spec.public === undefined) return undefined;
  const { from, elasticIps = SWARM_ELASTIC_IPS } = spec.public;
  return {
    ports: (['tcp', 'udp'] as const).map((protocol) => ({ protocol, first: ENGINE_PORT, last: ENGINE_PORT })),
    sources: sourcesOf(from),
    elasticIps: role === 'bootstrap' ? elasticIps : 0,
  };
}

/** EC2 takes only ranges, and refuses a rule that it already has. */
function sourcesOf(from: readonly string[]): string[] {
  const ranges = from.map((source) => (source === 'anywhere' ? '0.0.0.0/0' : source));
  return [...new Set(ranges.map((range) => (range.includes('/') ? range : `${range}/32`)))];
}

/** Whether `next` lacks a source or a port of `previous`. It is also true if an earlier range has only been split in two. */
export function isNarrower(next: PublicAccess, previous: PublicAccess): boolean {
  type Range = { readonly first: number; readonly last: number; readonly protocol?: string };
  const lacksOne = (now: readonly Range[], before: readonly Range[]) =>
    before.some(
      ({ first, last, protocol }) =>
        !now.some((each) => each.protocol === protocol && each.first <= first && last <= each.last),
    );
  return (
    lacksOne(next.ports, previous.ports) ||
    lacksOne(next.sources.map(ipv4Range), previous.sources.map(ipv4Range))
  );
}

/** The open groups of a spec, also those that have no nodes. */
export function openGroups(spec: PublicSpec): (PublicAccess & { name: string; count: number })[] {
  return [...groupSizes(spec)].flatMap(([name, count]) => {
    const access = publicAccessOf(spec, name);
    return access ? { ...access, name, count } : [];
  });
}

/**
 * The groups whose Elastic IPs a group admits beside its sources. A program may dial the address that another one announces, and
 * then calls from its own public address. Skep's engine uses only private addresses within its cluster.
 */
export function admittedGroups(spec: PublicSpec, group: string) {
  const isProgram = (name: string) => roleOfGroup(spec, name) === 'program';
  if (!isProgram(group) || publicAccessOf(spec, group)?.sources.includes('0.0.0.0/0')) return [];
  return openGroups(spec).filter(({ name }) => isProgram(name));
}

/** Whether the swarm admits so much of the internet that its owner cannot know who downloads. */
export function isOpenToAll(spec: PublicSpec): boolean {
  return sourcesOf(spec.public?.from ?? []).some((range) => Number(range.split('/')[1]) < 8);
}

/** Explains why AWS cannot open a group as the spec says. */
export function accessRefusal(spec: PublicSpec, group: string): string | undefined {
  const { ports, sources, elasticIps, count } = openGroups(spec).find(({ name }) => name === group)!;
  if (elasticIps > 0 && count > elasticIps)
    return `${group} has ${count} nodes, and each needs an Elastic IP. Set elasticIps to at least ${count}.`;
  const ofNodes = admittedGroups(spec, group).reduce((sum, each) => sum + each.elasticIps, 0);
  const rules = ports.length * (sources.length + ofNodes);
  if (rules > MAX_RULES)
    return `This needs ${rules} rules, one for each port with each source and each Elastic IP of a program. A security group holds ${MAX_RULES}. Use ranges of ports or of addresses.`;
  return openSizeRefusal(countNodes(spec));
}

/** Explains why an open cluster cannot have this many nodes. */
export function openSizeRefusal(nodes: number): string | undefined {
  if (nodes <= MAX_OPEN_NODES) return undefined;
  return `An open cluster can have at most ${MAX_OPEN_NODES} nodes. Use fewer, or remove \`public\`.`;
}

/** Says why the peers of a group must not join a swarm that is open to all. */
export const describeUnlimitedPeers = (group: string): string =>
  `Anyone could download every file from the peers of ${group} again and again, and AWS charges for each byte. ` +
  'Give each peer a limit, as in `upload: 1 MB/s` for the cluster or for its group. Or name fewer sources in `from`.';

/** The note for a cluster that accepts `public` without an effect. */
export const OPENS_NOTHING =
  'Only a stack on AWS opens the ports in `public`, so these nodes stay closed. SKEP_PUBLIC_ADDRESS is the same as SKEP_ADDRESS.';
