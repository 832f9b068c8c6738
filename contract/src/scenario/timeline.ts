/** A timeline entry has a trigger (`at`, `every`, `when` or `during`) and one action. */

import * as z from 'zod';
import { SlotName } from '../cluster/identity.ts';
import { arrivalPattern, type Layout, type Member, membersOf, OTHERS } from '../cluster/layout.ts';
import { Script } from '../cluster/script.ts';
import type { CustomFaultSettings } from '../faults/fault.ts';
import { Condition, TimeMs } from './conditions.ts';
import { FaultPlans, NodeSelector } from './selectors.ts';

export const ContentName = z
  .string()
  .regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$/, 'use 1 to 100 letters, digits, dots and dashes');

const IntervalMs = TimeMs.min(10);

const JOIN_HINT =
  'Write the fields group and count, as in join: { group: store, count: 2 }. Both are optional.';

export const JoinPlan = z.strictObject(
  {
    group: z
      .string()
      .max(30)
      .optional()
      .describe('The group that they join. By default, they are ordinary BitTorrent peers.'),
    count: z.int().min(1).max(10_000).default(1).describe('Number of peers.'),
  },
  { error: ({ code }) => (code === 'invalid_type' ? JOIN_HINT : undefined) },
);
export type JoinPlan = z.infer<typeof JoinPlan>;

export const ChurnPlan = z.strictObject({
  forMs: IntervalMs.describe('How long peers arrive and leave. The peers that are present at the end stay.'),
  group: z
    .string()
    .max(30)
    .optional()
    .describe(
      'The group whose peers come and go, including its initial ones. Without it, only new peers leave.',
    ),
  arriveEveryMs: IntervalMs.optional().describe('Mean time between arrivals of new peers.'),
  returnAfterMs: IntervalMs.optional().describe(
    'Mean time until a program that has left returns with its data, instead of `arriveEvery`.',
  ),
  leaveBy: z
    .enum(['stop', 'crash'])
    .optional()
    .describe('Whether a program that leaves gets SIGTERM, which is the default, or SIGKILL.'),
  stayMs: IntervalMs.optional().describe('Mean time until a peer leaves, whether it has finished or not.'),
  abortAfterMs: IntervalMs.optional().describe('Mean time until a peer leaves if it has not finished.'),
  seedForMs: TimeMs.optional().describe('Mean time that a peer stays after it has finished.'),
});
export type ChurnPlan = z.infer<typeof ChurnPlan>;

/** `source` is optional so that editors accept a file without it. A checked plan has it whenever it has `file`. */
const ScriptFields = Script.extend({
  file: Script.shape.file.describe('Path of a .sh, .py or .ts file, relative to the scenario.'),
  source: Script.shape.source.optional().describe('The text of the script. By default, `skep` reads `file`.'),
  command: Script.shape.source
    .optional()
    .describe('A shell command, instead of `file`. It runs where the program runs, with its variables.'),
  nodes: NodeSelector.optional().describe('The nodes that run the script. By default, every serving node.'),
  mayFail: z
    .boolean()
    .optional()
    .describe('If true, the result of the script does not count in the verdict.'),
});
export const ScriptPlan = z.union([Script.shape.source, ScriptFields]);
export type ScriptPlan = z.infer<typeof ScriptPlan>;

/** The fields of a script, also of one that is written as a plain command. */
export function scriptFields(plan: ScriptPlan): z.infer<typeof ScriptFields> {
  return typeof plan === 'string' ? ScriptFields.parse({ command: plan }) : plan;
}

export const Version = z.enum(['new', 'old']);
export type Version = z.infer<typeof Version>;

export const UpdatePlan = z.strictObject({
  to: Version.optional().describe('The version of the scenario’s `update`, or that of its `cluster`.'),
  nodes: z
    .int()
    .min(1)
    .optional()
    .describe(
      'How many more nodes of each group get that version, the highest numbers first. By default, all.',
    ),
  loseDisk: SlotName.optional().describe(
    'Instead of `to`: this node of a group with `members` leaves, loses its disk, and joins again.',
  ),
});
export type UpdatePlan = z.infer<typeof UpdatePlan>;

/** To add an action, list it here and in experiments/src/run/timeline/actions.ts. */
export const Actions = z.strictObject({
  fault: FaultPlans.optional().describe('A fault to inject.'),
  join: JoinPlan.optional().describe('New peers that join the cluster.'),
  leave: NodeSelector.optional().describe(
    'Peers that shut down gracefully. The cluster does not replace them.',
  ),
  addContent: ContentName.optional().describe(
    'Name of a file in `content` to add at this time instead of at the start.',
  ),
  churn: ChurnPlan.optional().describe(
    'Peers arrive, leave and return after exponentially distributed times. ' +
      "The run's seed determines all these times.",
  ),
  script: ScriptPlan.optional().describe(
    'A test script or a shell command to run on the nodes. The run fails as soon as it fails on one of them.',
  ),
  update: UpdatePlan.optional().describe(
    'Performs a rolling update. The times of later entries stand still until it has ended, and its faults with `during` have begun.',
  ),
});
export const actionNames = Actions.keyof().options;
export type ActionName = (typeof actionNames)[number];

export const TimelineEntry = z.strictObject({
  atMs: z
    .union([TimeMs, z.literal('end')], { error: 'Write a time, such as 5s, or the word end.' })
    .optional()
    .describe(
      'When to perform the action, measured from when the cluster is ready. With `every`, the first time. ' +
        'With `when`, the earliest time. With `end`, a script becomes a check after the faults, the recovery and the workload.',
    ),
  withinMs: TimeMs.optional().describe(
    'With `at: end`: Skep repeats the check for this long, until it passes.',
  ),
  everyMs: IntervalMs.optional().describe('Repeats the action at this interval. Requires `until`.'),
  untilMs: TimeMs.optional().describe('The latest time at which `every` performs the action.'),
  when: Condition.optional().describe(
    'Performs the action once, at the first sample that meets this condition. The run fails if none does.',
  ),
  during: SlotName.optional().describe(
    'Injects the fault when the nearest `update` above this entry begins to restart, replace, add or remove this node.',
  ),
  afterMs: TimeMs.optional().describe('Delay between the moment of `when` or `during` and the action.'),
  ...Actions.shape,
});
export type TimelineEntry = z.infer<typeof TimelineEntry>;

/** Whether an entry is a check at the end. Such an entry has no time of its own. */
export const isCheck = ({ atMs }: TimelineEntry): boolean => atMs === 'end';

/** The position of the update to which the entry at `index` belongs, if that has `during`. It is -1 if there is none. */
export const updateAbove = (timeline: readonly TimelineEntry[], index: number): number =>
  timeline.slice(0, index).findLastIndex(({ update }) => update !== undefined);

/** The earliest time at which an entry can act. */
export function firstTimeMs({ atMs, everyMs, afterMs = 0 }: TimelineEntry): number {
  return atMs === 'end' ? 0 : (atMs ?? everyMs ?? 0) + afterMs;
}

/** How often an entry acts up to and including the time `byMs`, if its condition holds at once. */
export function countActions(entry: TimelineEntry, byMs = Infinity): number {
  const { everyMs, untilMs } = entry;
  if (everyMs === undefined || untilMs === undefined) return firstTimeMs(entry) <= byMs ? 1 : 0;
  return Math.max(0, Math.floor((Math.min(untilMs, byMs) - firstTimeMs(entry)) / everyMs) + 1);
}

/** The number of peers that a timeline adds. Churn counts with its mean number of arrivals. */
export function peersAdded(timeline: readonly TimelineEntry[]): number {
  return timeline.reduce((sum, entry) => {
    const { join, churn } = entry;
    const arrivals = churn?.arriveEveryMs === undefined ? 0 : Math.ceil(churn.forMs / churn.arriveEveryMs);
    return sum + countActions(entry) * ((join?.count ?? 0) + arrivals);
  }, 0);
}

/** A mistake in the timeline can add peers without end. */
const MAX_PLANNED_PEERS = 100_000;

type Growing = { readonly cluster: Layout; readonly timeline: readonly TimelineEntry[] };

/** The group of each node that the timeline adds, if they join in the order of the entries. */
export function joiningGroups({ cluster, timeline }: Growing): string[] {
  const pattern = arrivalPattern(cluster);
  const joined: string[] = [];
  let arrivals = 0;
  for (const entry of timeline) {
    const count = Math.min(peersAdded([entry]), MAX_PLANNED_PEERS - joined.length);
    for (let added = 0; added < count; added++) {
      if (entry.join) joined.push(entry.join.group ?? OTHERS);
      else joined.push(entry.churn!.group ?? pattern[arrivals++ % pattern.length]!);
    }
  }
  return joined;
}

/** All nodes of a run, also those that its timeline adds. */
export function plannedMembers(plan: Growing): Member[] {
  return membersOf(plan.cluster, joiningGroups(plan));
}

/** The shell commands of the scripts and the custom faults, in the form that groups have. */
export function timelineCommands({
  timeline = [],
  hunt,
}: {
  timeline?: readonly TimelineEntry[] | undefined;
  hunt?: { faults?: readonly (string | CustomFaultSettings)[] | undefined } | undefined;
}): { command: string }[] {
  const faults = [...timeline.map(({ fault }) => fault), ...(hunt?.faults ?? [])];
  const commands = [
    ...timeline.map(({ script }) => script && scriptFields(script).command),
    ...faults.flatMap((each) => (typeof each === 'object' && 'start' in each ? [each.start, each.end] : [])),
  ];
  return commands.flatMap((command) => (command ? { command } : []));
}
