/** A cluster's base network conditions: latencies and link rates. They are the same on every runner. */
import * as z from 'zod';
import { Role, SlotName } from '../cluster/identity.ts';
import { LinkConditions, PathImpairments } from './conditions.ts';
import { CONTROL_API_NODE, type FaultNode } from './fault.ts';
import { type AwsRegion, awsRegions, regionLatencyMs } from './region-latencies.ts';

const LatencyMs = z.number().min(0).max(60_000);

/** An AWS region with published latencies. */
const RegionName = z
  .enum(awsRegions as [AwsRegion, ...AwsRegion[]])
  .meta({ id: 'RegionName', description: 'An AWS region, for instance eu-central-1.' });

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
        z.strictObject({
          regions: z
            .array(RegionName)
            .min(1)
            .max(64)
            .describe(
              'AWS regions whose published latencies apply. Slots are assigned to them in turn, and the control ' +
                'API is in the first.',
            ),
        }),
      ])
      .default(0)
      .describe(
        'One-way latency between machines. Set one value for all pairs of slots, a range from which each ' +
          'pair gets a fixed value, or a list of AWS regions.',
      ),
    jitterMs: PathImpairments.shape.jitterMs,
    lossRate: PathImpairments.shape.lossRate,
    links: z
      .strictObject({
        default: LinkConditions.optional().describe(
          'Link rates for machines that have no entry in `bySlot` or `byRole`.',
        ),
        byRole: z
          .partialRecord(Role, LinkConditions)
          .optional()
          .describe('Link rates per role. An entry replaces `default`.'),
        bySlot: z
          .partialRecord(SlotName, LinkConditions)
          .refine((links) => Object.keys(links).length <= 11_000, 'at most 11 000 slots')
          .optional()
          .describe('Link rates per slot. An entry replaces `byRole` and `default`.'),
      })
      .optional()
      .describe("Rates of the machines' links. A machine without a matching entry has no limit."),
  })
  .meta({
    id: 'NetworkSpec',
    description: 'Permanent latency, loss and link rates.',
  });
export type NetworkSpec = z.infer<typeof NetworkSpec>;

/** The one-way latency between two nodes. It is the same in both directions. */
export function latencyBetweenMs({ latencyMs }: NetworkSpec, one: FaultNode, other: FaultNode): number {
  if (typeof latencyMs === 'number') return latencyMs;
  if ('regions' in latencyMs) {
    return regionLatencyMs(regionOf(latencyMs.regions, one), regionOf(latencyMs.regions, other));
  }
  const { minMs, maxMs } = latencyMs;
  return minMs + (maxMs - minMs) * fractionOf(one < other ? `${one} ${other}` : `${other} ${one}`);
}

/** Assigns the slots of each role to the regions in turn. The control API is in the first region. */
export function regionOf(regions: readonly AwsRegion[], node: FaultNode): AwsRegion {
  const ordinal = node === CONTROL_API_NODE ? 1 : Number(node.slice(node.indexOf('-') + 1));
  return regions[(ordinal - 1) % regions.length]!;
}

/** The slot's link rates, or undefined if it has no limits. */
export function linkOf({ links = {} }: NetworkSpec, role: Role, slot: SlotName): LinkConditions | undefined {
  return links.bySlot?.[slot] ?? links.byRole?.[role] ?? links.default;
}

/** Hashes text to a uniform value in [0, 1), using FNV-1a followed by the mulberry32 mixer. */
function fractionOf(text: string): number {
  let mixed = 0x811c9dc5;
  for (let index = 0; index < text.length; index++) {
    mixed = Math.imul(mixed ^ text.charCodeAt(index), 0x01000193);
  }
  mixed = Math.imul(mixed ^ (mixed >>> 15), 1 | mixed);
  mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed);
  return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
}
