/** Schemas for the Host's `Conditions`. */
import type * as core from '@skep/host';
import * as z from 'zod';

export const MAX_DELAY_MS = 600_000;
/** Max addresses in a list. It exceeds the number of machines in the largest possible cluster. */
export const MAX_REMOTES = 11_000;

/** A schema for every field of `T`. The compiler reports fields that are missing or do not fit. */
type Fields<T> = { [K in keyof Required<T>]: z.ZodType<T[K]> };

const Rate = z.number().min(0).max(1);
const DelayMs = z.number().min(0).max(MAX_DELAY_MS);
const BytesPerSecond = z.number().min(1).max(1e12);

export const LinkConditions = z.strictObject({
  upBytesPerSecond: BytesPerSecond.optional().describe(
    "Max upload rate of the machine's link, including IP headers.",
  ),
  downBytesPerSecond: BytesPerSecond.optional().describe(
    "Max download rate of the machine's link, including IP headers.",
  ),
} satisfies Fields<core.LinkConditions>);
export type LinkConditions = core.LinkConditions;

/** Impairments of the traffic that a machine sends to a remote. */
export const PathImpairments = z.strictObject({
  delayMs: DelayMs.optional().describe('One-way delay added to each message.'),
  jitterMs: DelayMs.optional().describe('Each message gets an extra random delay between 0 and this value.'),
  lossRate: Rate.optional().describe(
    'Fraction of sent packets that are lost, from 0 to 1. Datagrams are dropped; streams are delayed ' +
      'by retransmissions.',
  ),
  duplicateRate: Rate.optional().describe('Fraction of datagrams that arrive twice, from 0 to 1.'),
  reorderRate: Rate.optional().describe('Fraction of datagrams that arrive out of order, from 0 to 1.'),
});

export const Ports = z
  .array(z.int().min(1).max(65_535), { error: 'Write a list of ports, such as [7001].' })
  .min(1)
  .max(100);

export const PathConditions = z.strictObject({
  with: z.union([
    z.literal('any'),
    z
      .array(z.union([z.ipv4(), z.ipv6()]))
      .min(1)
      .max(MAX_REMOTES)
      .readonly(),
  ]),
  ports: Ports.readonly().optional(),
  ...PathImpairments.shape,
  cut: z.enum(['both', 'in', 'out']).optional(),
} satisfies Fields<core.PathConditions>);
export type PathConditions = core.PathConditions;

export const DiskConditions = z.strictObject({
  full: z
    .boolean()
    .optional()
    .describe('If true, writes fail because the disk is full. Reads and deletions still work.'),
  delayMs: DelayMs.optional().describe('Delay added to each disk operation.'),
  bytesPerSecond: BytesPerSecond.optional().describe('Max combined rate of reads and writes.'),
  readErrorRate: Rate.optional().describe('Fraction of reads that fail with an I/O error, from 0 to 1.'),
  writeErrorRate: Rate.optional().describe('Fraction of writes that fail with an I/O error, from 0 to 1.'),
  corruptReadRate: Rate.optional().describe(
    'Fraction of payload reads that return corrupt data, from 0 to 1.',
  ),
} satisfies Fields<core.DiskConditions>);
export type DiskConditions = core.DiskConditions;

/** At most one year in either direction. */
export const SkewMs = z.number().min(-31_536_000_000).max(31_536_000_000);

export const Conditions = z
  .strictObject({
    link: LinkConditions.optional(),
    paths: z.array(PathConditions).max(MAX_REMOTES).readonly().optional(),
    clock: z.strictObject({ skewMs: SkewMs.optional() } satisfies Fields<core.ClockConditions>).optional(),
    disk: DiskConditions.optional(),
  } satisfies Fields<core.Conditions>)
  .meta({ id: 'Conditions', description: 'Impairments of a machine’s network, clock and disk.' });
export type Conditions = core.Conditions;
