/** A cluster's base network conditions: latencies and link rates. They are the same on every runner. */

import * as z from 'zod';
import type { GroupSpec } from '../cluster/group-spec.ts';
import { Role, SlotName } from '../cluster/identity.ts';
import {
  declaredGroup,
  type GroupLayout,
  hasGroupWith,
  type Layout,
  type Member,
} from '../cluster/layout.ts';
import { numberOf, roleOf } from '../cluster/slot-names.ts';
import { LinkConditions, PathImpairments } from './conditions.ts';
import { CONTROL_API_NODE } from './fault.ts';
import { type AwsRegion, RegionName, regionLatencyMs } from './region-latencies.ts';
import { LatencyMs, TopologySpec } from './topology.ts';

const Regions = z
  .strictObject({
    regions: z
      .array(RegionName)
      .min(1)
      .refine((names) => new Set(names).size === names.length, 'a region appears twice: use weights instead')
      .describe(
        'AWS regions whose published latencies apply. Slots are assigned to them in turn, and the control ' +
          'API is in the first.',
      ),
    weights: z
      .partialRecord(RegionName, z.int().min(1).max(1_000))
      .optional()
      .describe('Relative numbers of nodes, such as `{ us-east-1: 3 }`. The other regions have weight 1.'),
  })
  .refine(
    ({ regions, weights = {} }) => Object.keys(weights).every((name) => regions.includes(name as AwsRegion)),
    {
      path: ['weights'],
      error: 'a weight belongs to a region that is not listed: add it to regions',
    },
  );
type Regions = z.infer<typeof Regions>;

export const NetworkSpec = z
  .strictObject({
    latencyMs: z
      .union([
        LatencyMs,
        z
          .strictObject({
            minMs: LatencyMs.describe('Min one-way latency.'),
            maxMs: LatencyMs.describe('Max one-way latency.'),
          })
          .refine(({ minMs, maxMs }) => minMs <= maxMs, 'minMs must not exceed maxMs'),
        Regions,
      ])
      .default(0)
      .describe(
        'One-way latency between machines. Set one value for all pairs of slots, a range from which each ' +
          'pair gets a fixed value, or a list of AWS regions.',
      ),
    jitterMs: PathImpairments.shape.jitterMs,
    lossRate: PathImpairments.shape.lossRate,
    topology: TopologySpec.optional().describe('Says which programs can reach each other. Default: all.'),
    links: z
      .strictObject({
        default: LinkConditions.optional().describe('Link rates for machines that have no other entry.'),
        byRole: z
          .partialRecord(Role, LinkConditions)
          .optional()
          .describe('Link rates per role. An entry replaces `default`.'),
        byGroup: z
          .record(z.string(), LinkConditions)
          .optional()
          .describe('Link rates per group of `cluster.groups`. An entry replaces `byRole` and `default`.'),
        bySlot: z
          .partialRecord(SlotName, LinkConditions)
          .refine((links) => Object.keys(links).length <= 11_000, 'at most 11 000 slots')
          .optional()
          .describe('Link rates per slot. An entry replaces all others.'),
      })
      .optional()
      .describe("Rates of the machines' links. A machine without a matching entry has no limit."),
  })
  .meta({
    id: 'NetworkSpec',
    description: 'Permanent latency, loss and link rates.',
  });
export type NetworkSpec = z.infer<typeof NetworkSpec>;

/** The fields of a spec that decide the region of each node. */
export type WithRegions = Layout<GroupLayout & Pick<GroupSpec, 'region'>>;

/** Stands for the control API at one end of a path. */
export const controlApiMember: Member = { slot: CONTROL_API_NODE, group: CONTROL_API_NODE, numberInGroup: 1 };

/** The one-way latency between two nodes. It is the same in both directions. */
export function latencyBetweenMs(
  { latencyMs }: NetworkSpec,
  cluster: WithRegions,
  one: Member,
  other: Member,
): number {
  if (typeof latencyMs === 'number') return latencyMs;
  if ('regions' in latencyMs) {
    return regionLatencyMs(regionOf(latencyMs, cluster, one), regionOf(latencyMs, cluster, other));
  }
  const { minMs, maxMs } = latencyMs;
  const pair = one.slot < other.slot ? `${one.slot} ${other.slot}` : `${other.slot} ${one.slot}`;
  return minMs + (maxMs - minMs) * fractionOf(pair);
}

/** A cache, because each pair of nodes needs it. */
const knownCycles = new WeakMap<Regions, readonly AwsRegion[]>();

/** Repeats each region by its weight. The repeats are evenly spaced, so that a few nodes also match the weights. */
function cycleOf(spec: Regions): readonly AwsRegion[] {
  if (!knownCycles.has(spec)) {
    const places = spec.regions.flatMap((region) => {
      const length = spec.weights?.[region] ?? 1;
      return Array.from({ length }, (_, at) => ({ region, place: (at + 0.5) / length }));
    });
    knownCycles.set(
      spec,
      places.sort((a, b) => a.place - b.place).map(({ region }) => region),
    );
  }
  return knownCycles.get(spec)!;
}

/** The region of the node's group, or else the next region in turn. The control API is in the first region. */
export function regionOf(spec: Regions, cluster: WithRegions, node: Member): AwsRegion {
  if (node.slot === CONTROL_API_NODE) return spec.regions[0]!;
  // Groups alternate in the slots. By slot number, a group could miss every second region, which breaks the weights.
  const isByGroup = spec.weights !== undefined || hasGroupWith(cluster, 'region');
  const number = isByGroup ? node.numberInGroup : numberOf(node.slot);
  const cycle = cycleOf(spec);
  return declaredGroup(cluster, node.group)?.region ?? cycle[(number - 1) % cycle.length]!;
}

/** The slot's region, or undefined if the cluster's network has no regions. */
export function regionIn(
  cluster: WithRegions & { readonly network?: NetworkSpec | undefined },
  node: Member,
): AwsRegion | undefined {
  const latency = cluster.network?.latencyMs;
  return typeof latency === 'object' && 'regions' in latency ? regionOf(latency, cluster, node) : undefined;
}

/** The slot's link rates, or undefined if it has no limits. */
export function linkOf(
  { links = {} }: NetworkSpec,
  { slot, group }: Pick<Member, 'slot' | 'group'>,
): LinkConditions | undefined {
  const ofGroup = Object.entries(links.byGroup ?? {}).find(([name]) => name === group)?.[1];
  return links.bySlot?.[slot] ?? ofGroup ?? links.byRole?.[roleOf(slot)] ?? links.default;
}

/** Hashes text to a uniform value in [0, 1), using FNV-1a followed by the mulberry32 mixer. */
export function fractionOf(text: string): number {
  let mixed = 0x811c9dc5;
  for (let index = 0; index < text.length; index++) {
    mixed = Math.imul(mixed ^ text.charCodeAt(index), 0x01000193);
  }
  mixed = Math.imul(mixed ^ (mixed >>> 15), 1 | mixed);
  mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed);
  return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
}
