/** The field `messages` of a scenario, and its results. docs/how-to/measure-a-swarm.md has the rules. */
import * as z from 'zod';

/** The time that a swarm has to recover from its last fault, if the scenario has no `recovery`. */
export const DEFAULT_MESSAGE_RECOVERY_MS = 10_000;

const DurationMs = z.number().min(0).max(86_400_000);

export const MessagesPlan = z.strictObject({
  nodes: z
    .union([z.string().max(30), z.array(z.string().max(30)).min(1)], {
      error: 'Name a group, or a list of groups.',
    })
    .describe('The group or groups that should receive each message. Any program may send.'),
  withinMs: DurationMs.min(1).describe('A message that arrives later than this counts as missing.'),
  reach: z
    .number()
    .min(0)
    .max(1)
    .optional()
    .describe(
      'The share of its audience that each message must reach, once the swarm has recovered from its faults.',
    ),
  warmUpMs: DurationMs.default(0).describe(
    'Leaves out the messages that are sent before this time of the timeline.',
  ),
});
export type MessagesPlan = z.infer<typeof MessagesPlan>;

/** A percentile is absent if it lies among the missing deliveries. */
const spread = { reach: z.number(), medianMs: z.number().optional(), p90Ms: z.number().optional() };

export const MessageSummary = z.strictObject({
  withinMs: z.number(),
  /** The run knows the fate of each message whose time had run out by then. */
  endMs: z.number(),
  /** Set if the run ended before the last messages that it should measure had their time. */
  isCutShort: z.literal(true).optional(),
  /** The number of messages behind the figures. */
  measured: z.int(),
  /** The other messages, by the reason. The time of an `open` message had not run out at the end. */
  leftOut: z.strictObject({ warmUp: z.int(), open: z.int(), noAudience: z.int() }),
  /** The sum of the audiences of the measured messages, and how many of those deliveries came in time. */
  expected: z.int(),
  delivered: z.int(),
  /** The most by which the clocks of two nodes can have changed a delay. It is 0 on one computer. */
  clockErrorMs: z.number(),
  /** The share of the expected deliveries that took at most this long. The last point has the reach. */
  curve: z.array(z.strictObject({ delayMs: z.number(), share: z.number() })),
  /** Up to 100 groups of consecutive messages, each with the time at which its first one was sent. */
  overTime: z.array(z.strictObject({ atMs: z.number(), ...spread })),
  /** By the region of the receiver. Empty if the network has no regions. */
  byRegion: z.array(z.strictObject({ region: z.string(), ...spread })),
});
export type MessageSummary = z.infer<typeof MessageSummary>;
