/**
 * A scenario defines a run's actions and expectations, independent of runner and seed. `Scenario` parses the
 * file form, whose values have units (see file-form.ts). The result is a `ScenarioPlan`, which uses
 * milliseconds, bytes and bytes per second.
 */

import * as z from 'zod';
import { ClusterSpec } from '../cluster/cluster.ts';
import { SlotName } from '../cluster/identity.ts';
import type { RunTarget } from '../cluster/lasting-run.ts';
import type { RunSettings } from '../cluster/owner.ts';
import { CustomFaultSettings } from '../faults/fault.ts';
import { MessagesPlan } from '../study/messages.ts';
import { RunnerName } from '../study/runner-name.ts';
import { Measure, VariantExpectations } from './answers.ts';
import { MetricExpectation, TimeMs } from './conditions.ts';
import { Actions, ContentName, TimelineEntry } from './timeline.ts';
import { studyFields } from './vary.ts';
import { WorkloadPlan } from './workload-plan.ts';

const Share = z.number().min(0).max(1);

export const ContentPlan = z.strictObject({
  name: ContentName.describe('Name of the file.'),
  bytes: z
    .int()
    .min(1)
    .max(2 ** 43)
    .describe('Size of the file.'),
  pieceSize: z
    .int()
    .min(2 ** 14)
    .max(2 ** 28)
    .refine((bytes) => /^10*$/.test(bytes.toString(2)), 'use a power of two, such as 256 KiB')
    .optional()
    .describe('Size of a piece: a power of two from 16 KiB. By default, it depends on the size of the file.'),
  seeders: z
    .union([z.int().min(1).max(10_000), z.array(SlotName).min(1)])
    .default(1)
    .describe('Peers that start with the file: a list of slots, or a number N for the first N peers.'),
  leeches: z
    .union([z.literal('all'), z.int().min(0).max(10_000), z.array(SlotName)])
    .default('all')
    .describe(
      'Peers that download the file: a number, a list of slots, or `all`. `all` means every peer that ' +
        'is not a seeder, including peers added later.',
    ),
});
export type ContentPlan = z.infer<typeof ContentPlan>;

const Expectations = z.strictObject({
  downloads: z
    .strictObject({
      withinMs: TimeMs.describe(
        'Max download time, measured from when the file is added. A leech that is added later is timed ' +
          'from its arrival.',
      ),
      share: Share.default(1).describe(
        "Fraction of each file's leeches that must finish in time, from 0 to 1.",
      ),
    })
    .optional()
    .describe('Expects leeches to download and verify each file in time.'),
  healed: z
    .strictObject({ withinMs: TimeMs.describe('Max time to heal, measured from the end of the last fault.') })
    .optional()
    .describe(
      'Expects the ring to have a leader and all slots with a role in `heal` to serve again after the ' +
        'faults.',
    ),
  lastFinisher: z
    .strictObject({
      timesBound: z
        .number()
        .min(1)
        .max(1_000)
        .describe('Max download time of the slowest leech, as a multiple of the theoretical minimum.'),
    })
    .optional()
    .describe(
      'Expects the slowest download to be close to the minimum time that the link rates allow. Requires ' +
        '`network.links`.',
    ),
  metrics: z
    .array(MetricExpectation)
    .min(1)
    .max(100)
    .optional()
    .describe('Expects metrics to be inside bounds.'),
  variants: VariantExpectations,
  invariants: z
    .boolean()
    .optional()
    .describe(
      'If true, expects no safety invariant to be violated. The simulator checks invariants even without ' +
        'this field. Other runners cannot check them and report `not-judged`.',
    ),
});

const SimulationPlan = z.strictObject({
  boot: z
    .strictObject({ minMs: TimeMs.describe('Min boot time.'), maxMs: TimeMs.describe('Max boot time.') })
    .default({ minMs: 50, maxMs: 1_500 })
    .describe('Range of the random time that a machine takes to boot. By default, 50ms to 1.5s.'),
  launchFailureRate: Share.default(0).describe(
    'Fraction of launches that fail and must be retried, from 0 to 1.',
  ),
});

/** In the order in which a hunt tries them. */
export const defaultHuntFaults = [
  'crash',
  'partition',
  'pause',
  'one-way',
  'partial',
  'loss',
  'stop',
  'reset',
] as const;
/** A power cut and a full disk need root, and many servers do not promise to survive a move. So the user must ask for these. */
export const huntFaultKinds = [...defaultHuntFaults, 'power', 'move', 'disk'] as const;
export type HuntFaultKind = (typeof huntFaultKinds)[number];

export const HuntSettings = z.strictObject({
  nodes: z
    .union([z.string(), z.array(z.string()).min(1)], {
      error: 'Name a group, a role, a node or a list of these.',
    })
    .optional()
    .describe(
      'The nodes that get faults: a group, a role, a node or a list of these. By default, those of `workload` or `messages`.',
    ),
  faults: z
    .array(
      z.union([z.enum(huntFaultKinds), CustomFaultSettings], {
        error: `Name one of ${huntFaultKinds.join(', ')}, or write your own fault as { name: NAME, start: COMMAND }.`,
      }),
    )
    .min(1)
    .optional()
    .describe(
      'The kinds of faults to try, and faults of your own. By default, all kinds except `power`, `move` and `disk`.',
    ),
  longestMs: z.int().min(1_000).max(3_600_000).default(40_000).describe('Max duration of a fault.'),
  actions: z
    .array(Actions.pick({ join: true, leave: true }))
    .max(20)
    .optional()
    .describe(
      'Joins and leaves, as in a timeline but without a time. Random timelines mix them with the faults, each at most once.',
    ),
  loseDisks: z
    .int()
    .min(1)
    .optional()
    .describe('Max number of nodes that lose their disks in one run. By default, all disks are kept.'),
});

/** The parsed form of a scenario. The file form is derived from it. */
export const ScenarioForm = z.strictObject({
  name: z
    .string()
    .regex(
      /^[a-z][a-z0-9-]{0,58}[a-z0-9]$/,
      'use 2 to 60 lower-case letters, digits and dashes, starting with a letter',
    )
    .describe('Name of the scenario, also used in the name of each bundle.'),
  question: z
    .string()
    .max(300)
    .optional()
    .describe('The question that the scenario answers. It is the title of the report.'),
  description: z.string().max(10_000).optional().describe('Free text that explains the scenario.'),
  setup: z
    .string({ error: 'Write one shell command, such as make.' })
    .regex(/^[^\0]+$/, 'Write one shell command, such as make.')
    .optional()
    .describe(
      'A shell command that runs once on your computer, in the folder of this file, before anything starts. The ' +
        'control API does not accept it.',
    ),
  measure: Measure,
  ...studyFields,
  runners: z
    .array(RunnerName)
    .min(1)
    .optional()
    .describe('Runners that can run the scenario. By default, all runners.'),
  cluster: ClusterSpec.omit({
    name: true,
    network: true,
    sources: true,
    directory: true,
    packs: true,
    builds: true,
    securityGroups: true,
    seed: true,
    restart: true,
    start: true,
  })
    .extend({
      folder: z
        .string()
        .max(500)
        .optional()
        .describe(
          'The folder in which its paths start, relative to this file. `skep` sets it for a cluster file.',
        ),
    })
    .prefault({})
    .describe(
      'Size and settings of the cluster, or the path of a cluster file. With that path in `file`, the other fields override those of the file.',
    ),
  update: z
    .record(z.string(), z.unknown(), {
      error: 'Write the fields that change, or let the skep command read this file.',
    })
    .optional()
    .describe(
      'The next version of the cluster: the path of its file, or the fields that change. `null` removes a field. The run rehearses this update.',
    ),
  loseDisk: SlotName.optional().describe(
    'Adds a stage after the update, in which this node of a group with `members` leaves, loses its disk, and joins again.',
  ),
  rollback: z
    .enum(['always', 'part-way', 'never'])
    .optional()
    .describe(
      'When the program can go back to its old version: `always`, which is the default, `part-way` while some nodes still have it, or `never`.',
    ),
  network: ClusterSpec.shape.network,
  content: z
    .array(ContentPlan)
    .max(100)
    .default([])
    .describe("Files to distribute. Their bytes are generated from the run's seed."),
  timeline: z
    .array(TimelineEntry)
    .max(1_000)
    .default([])
    .describe(
      'Actions. Each entry has a trigger (`at`, `every`, `when` or `during`) and exactly one action.',
    ),
  workload: WorkloadPlan.optional().describe(
    'Two commands with which Skep adds unique values to a program and reads them back. Skep judges the results.',
  ),
  messages: MessagesPlan.optional().describe(
    'Measures who got each message and when, from the `sent` and `received` lines of programs.',
  ),
  expect: Expectations.prefault({}).describe(
    'Expectations that the run must meet to pass. Required unless the scenario has a program or a script.',
  ),
  hunt: HuntSettings.optional().describe(
    'Settings for `skep hunt`. With them, `skep run` performs the first run of the hunt, which adds no faults.',
  ),
  failFast: z
    .boolean()
    .optional()
    .describe('If true, the run ends at the first violation of an invariant, or of `always` or `never`.'),
  forMs: TimeMs.default(0).describe('Min duration of the run, even if all expectations are met earlier.'),
  recoveryMs: TimeMs.optional().describe(
    'How long the run goes on after the timeline and its faults, from when all programs are ready. The final reads of a ' +
      'workload may take as long again. By default, 20s with `workload`, and 10s for the check of `messages`.',
  ),
  waitFor: z
    .array(z.string().max(30), { error: 'Write a list of groups, such as [client].' })
    .min(1)
    .optional()
    .describe(
      'Groups of programs. The run goes on until they have exited, and fails if `limit` comes first.',
    ),
  limitMs: TimeMs.min(1_000)
    .default(600_000)
    .describe(
      'Max duration of the run. If it ends a fault, the recovery or an expectation’s time, the run is inconclusive.',
    ),
  sampleIntervalMs: z
    .number()
    .min(50)
    .max(600_000)
    .default(1_000)
    .describe("Interval between samples of the nodes' state."),
  sim: SimulationPlan.optional().describe('Settings that only the simulator uses.'),
  sources: ClusterSpec.shape.sources,
});
export type ScenarioPlan = z.infer<typeof ScenarioForm> &
  Pick<ClusterSpec, 'directory' | 'packs' | 'builds'> &
  Pick<RunSettings, 'capture'> & {
    /** A hunt sets this while it shrinks a loss. The run then ends without a verdict as soon as values seem to be lost. */
    mayGuess?: true;
    /** `cluster` with the changes of `update`. */
    next?: z.infer<typeof ScenarioForm>['cluster'];
    /** Set for a run on a lasting cluster. */
    target?: RunTarget;
  };
