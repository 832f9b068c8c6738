/** Programs: commands and images of the user's that run as nodes. See docs/reference/programs.md. */

import * as z from 'zod';
import { CustomFaultSettings } from '../faults/fault.ts';
import { AppliedFaults, FaultId } from '../faults/fault-id.ts';
import { BuildPlan, ImageName, plainPath } from './builds.ts';
import { DiskUsage } from './disks.ts';
import { IamRole } from './iam-role.ts';
import { Address, Sha256, SlotName } from './identity.ts';
import { MemberCommand, MembershipRecord, MembershipStatus } from './membership.ts';
import { NodeListVersion } from './node-list.ts';
import { crashLoop } from './node-status.ts';
import { parseSelector } from './series.ts';
import { DesiredState } from './stops.ts';
import { OwnMetricName, OwnMetrics, strategyLimits } from './strategy.ts';
import { WorkloadCounts, WorkloadState } from './workload.ts';

/** How long a program may take to end after SIGTERM, unless its group sets `stopGracePeriod`. Compose has the same default. */
export const PROGRAM_STOP_MS = 10_000;
export const MAX_PROGRAM_STOP_MS = 3_600_000;
/** The default of `ready.within`. */
export const READY_WITHIN_MS = 60_000;

/** The longest end of a node's log that the control API returns. */
export const MAX_LOG_BYTES = 32 * 2 ** 20;

/** In a node's data directory. It runs its arguments, or a shell, with the variables and the folder of the program. */
export const EXEC_SCRIPT = 'exec.sh';

/** HdrHistogram counts integers, so it counts an observation as this many times its value. */
export const OBSERVATION_SCALE = 1e6;
/** The largest finite observation. A histogram counts +Inf and NaN as `UNBOUNDED_OBSERVATION`. */
export const MAX_OBSERVATION = 9e9;
export const UNBOUNDED_OBSERVATION = Math.floor(Number.MAX_SAFE_INTEGER / OBSERVATION_SCALE);

/** The metrics that Skep measures for a group of programs, if a scenario names them. */
export const usageMetrics = ['cpuMs', 'memoryBytes'] as const;
export const isUsageMetric = (name: string): boolean => usageMetrics.some((each) => each === name);

const Text = z.string().min(1).max(4_096);
/** YAML reads `8080` and `true` as a number and a boolean, but a program receives them as texts. */
const Word = z.union([z.string().max(4_096), z.number(), z.boolean()]);
const HttpTarget = z
  .string()
  .max(200)
  .regex(/^:\d{1,5}\/\S*$/, "Write a port and a path, such as ':2379/metrics'.");

const UserCommand = z.union([Text, z.array(Word).min(1).max(200)], {
  error: 'Write a shell command, or a list of a program and its arguments.',
});

const Selector = z
  .string()
  .max(400)
  .superRefine((text, context) => {
    try {
      parseSelector(text);
    } catch (error) {
      context.addIssue({ code: 'custom', message: (error as Error).message });
    }
  });

const READY_HINT = 'Write a sign of readiness, such as { tcp: 6379 } or { log: listening }.';
const Readiness = z
  .strictObject(
    {
      tcp: Address.shape.port.optional().describe('A port that must accept connections.'),
      http: HttpTarget.optional().describe(
        "A port and a path that must answer with 2xx, such as ':80/health'.",
      ),
      log: Text.optional().describe(
        'A text that the program must print. Unlike the other checks, this one cannot repeat.',
      ),
      command: UserCommand.optional().describe(
        'A command that must exit with 0. It runs where the program runs.',
      ),
      withinMs: z
        .int()
        .min(1_000)
        .max(30 * 86_400_000)
        .default(READY_WITHIN_MS)
        .describe(
          'Max time to become ready, from the start or from the end of the last fault. A run allows at most 280 s.',
        ),
    },
    { error: ({ code }) => (code === 'invalid_type' ? READY_HINT : undefined) },
  )
  .refine(({ withinMs: _, ...signs }) => Object.keys(signs).length > 0, 'set tcp, http, log or command');

/** Whether `ready` has a check that can tell more than once. */
export function canRepeat(ready: z.infer<typeof Readiness> | undefined): boolean {
  return (ready?.tcp ?? ready?.http ?? ready?.command) !== undefined;
}

const FilePath = Text.regex(
  /^(\.\.?\/+)*(?!\.\.?(\/|$))[^/](?!.*\/\.\.(\/|$))/,
  'Write the relative path of a file or a folder, such as app.py, lib or ../../bin.',
).overwrite(plainPath);

/** The place of an entry of `files` in a node's copy. As in tar, `../../bin` becomes `bin`. */
export const nodePathOf = (path: string): string => path.replace(/^(\.\.\/)+/, '');

/** The name of the container with which a machine starts its group's image. */
export const PROGRAM_CONTAINER = 'program';

const Pack = z.strictObject({
  id: Sha256.describe('The SHA-256 of the pack, which is a .tar.gz file.'),
  sha256: Sha256.describe('The SHA-256 of a single file. For a folder, the same as `id`.'),
});
export const Packs = z.record(z.string(), Pack);
export type Packs = z.infer<typeof Packs>;

/** A name has several digests if the nodes run different builds of it. */
export const ImageDigests = z.record(z.string(), z.array(z.string()));

/** The fields of a group that start a command or an image. A `custom` client has them too. */
export const commandFields = {
  command: UserCommand.optional().describe(
    'The program that these nodes run: a shell command, or a list of a program and its arguments. For the ' +
      'client `custom`, it downloads `$TORRENT` into `$FOLDER`.',
  ),
  image: ImageName.optional().describe(
    'The image that runs `command`, or else its own command. On Docker, pull it first.',
  ),
  build: BuildPlan.optional().describe(
    'A folder with a Dockerfile, such as `.`, or the fields that Compose has. Skep builds it, and uses the result ' +
      'like an `image`. Processes run `command` with the computer’s own programs instead.',
  ),
  files: z
    .array(FilePath, { error: 'Write a list of files and folders, such as [app.py, lib].' })
    .min(1)
    .max(100)
    .optional()
    .describe(
      'Files and folders, relative to this file. Each node gets a copy in `SKEP_FILES`, where `command` starts.',
    ),
  env: z
    .record(z.string().regex(/^[A-Za-z_]\w{0,99}$/), Word)
    .optional()
    .describe('More environment variables for the command.'),
};

const UNAVAILABLE_HINT = 'Write a number of nodes from 1, or a share such as 25%.';
export const MaxUnavailable = z.union(
  [z.int().min(1, UNAVAILABLE_HINT).max(10_000), z.string().regex(/^(100|[1-9]\d?) ?%$/, UNAVAILABLE_HINT)],
  { error: UNAVAILABLE_HINT },
);

/** The settings that only a program has, and that its agent gets in `RunProgram`. A change restarts the program. */
export const programFields = {
  ready: Readiness.optional().describe(
    'When the program counts as ready. By default, when it has run for one second or exited with 0.',
  ),
  preStop: UserCommand.optional().describe(
    'A command that runs before each planned stop, where the program runs. Its time counts towards `stopGracePeriod`.',
  ),
  iamRole: IamRole.optional().describe(
    'The IAM role whose credentials the program gets. Only the construct can fill this in, for `roleOf`.',
  ),
  scrape: HttpTarget.optional().describe(
    "The port and path of the program's Prometheus endpoint, such as ':2379/metrics'.",
  ),
  metrics: z
    .record(OwnMetricName, Selector)
    .refine((each) => Object.keys(each).length <= strategyLimits.metrics, 'there are too many metrics')
    .optional()
    .describe('The Prometheus series to keep, each under a short name: `{ leader: etcd_server_is_leader }`.'),
};

const MEMBERS_HINT = 'Write commands, as in members: { join: sh join.sh, leave: sh leave.sh }.';

/** The commands with which Skep asks a group about its members, or changes them. A change of these applies at once. */
export const memberFields = {
  members: z
    .strictObject(
      {
        join: UserCommand.optional().describe('Adds `$SKEP_MEMBER`, before its program starts.'),
        leave: UserCommand.optional().describe('Removes `$SKEP_MEMBER`, before its program stops for good.'),
        forget: UserCommand.optional().describe('Runs after the program of `$SKEP_MEMBER` has stopped.'),
        withinMs: z
          .int()
          .min(2_000)
          .max(86_400_000)
          .optional()
          .describe(
            'For how long Skep repeats a command that fails. One try gets half of that. By default, 60 s.',
          ),
      },
      { error: ({ code }) => (code === 'invalid_type' ? MEMBERS_HINT : undefined) },
    )
    .optional()
    .describe(
      'Makes the nodes join and leave one at a time. Each command runs where the program of another member runs.',
    ),
  leader: UserCommand.optional().describe(
    'A command that exits with 0 on the node that leads. An update takes that node last, and it has the metric `isLeader`.',
  ),
};

/** One try of a command of `members`. */
export const MemberRun = z.object({
  id: z.string(),
  name: MemberCommand,
  command: UserCommand,
  member: SlotName,
  /** The members after this step. */
  members: z.array(SlotName),
  limitMs: z.number(),
});
export type MemberRun = z.infer<typeof MemberRun>;

/** A fault that the agent of a program applies once for each `id`. */
const ProgramFault = z.object({
  id: FaultId,
  kind: z.enum(['crash', 'stop', 'pause', 'restart', 'move', 'reset', 'custom']),
  /** Missing for a fault without a duration. The program comes back or resumes when this becomes false. */
  isActive: z.boolean().optional(),
  /** The shortest time for which the fault lasts once it has taken effect. Missing if it was cancelled. */
  forMs: z.number().optional(),
  losesDisk: z.boolean(),
  cutsPower: z.literal(true).optional(),
  custom: CustomFaultSettings.optional(),
});
export type ProgramFault = z.infer<typeof ProgramFault>;

/** The parts of a version that a node must download. */
export const Download = z.object({
  specVersion: z.int(),
  image: z.string().optional(),
  /** Proves to root on the machine that this version of the spec names the image. See linux/src/programs/skep-images.py. */
  imageGrant: z.string().optional(),
  packs: z.array(Sha256).optional(),
});
export type Download = z.infer<typeof Download>;

/** Start this program, apply its faults, and keep its list of nodes current. */
export const RunProgram = z.object({
  kind: z.literal('run-program'),
  ...commandFields,
  ...programFields,
  stopGracePeriodMs: z.int().optional(),
  leader: memberFields.leader,
  /** The node saves this before it acts. Missing if the group has been founded, and has no `members`. */
  membership: MembershipRecord.optional(),
  /** Set while this node leaves its group. The program may then exit. */
  isLeaving: z.literal(true).optional(),
  memberRun: MemberRun.optional(),
  /** The version of the spec that these settings come from. A new version restarts the program. */
  specVersion: z.int(),
  group: z.string(),
  /** The position of the node in its group, from 0. */
  index: z.int().min(0),
  /** The random seed of the cluster. */
  seed: z.string(),
  /** See `ClusterSpec.directory`. */
  directory: z.string().optional(),
  /** Replaces the agent's PATH for the user's commands. */
  searchPath: z.string().optional(),
  /** The ids of the packs that hold the `files` of the group. */
  packs: z.array(Sha256).optional(),
  imageGrant: Download.shape.imageGrant,
  /** The update with this id will bring another version. The node downloads it while the program keeps running. */
  next: Download.extend({ update: z.int() }).optional(),
  /** The update with this id stops all programs of the group together. This one must stop, and stay down. */
  heldFor: z.int().optional(),
  /** Set if the `ready` check must repeat once the program is ready. */
  repeatsChecks: z.literal(true).optional(),
  /** Set while other machines of the group are starting. The time of `ready.within` does not run out meanwhile. */
  awaitsMachines: z.literal(true).optional(),
  /** The metrics that the agent must measure. Absent if there are none. */
  usageMetrics: z.array(z.enum(usageMetrics)).optional(),
  restartsOnFailure: z.boolean(),
  /** Set if no run owns the cluster. The agent then repeats `ready`, and never kills the program for a check or for its output. */
  isLasting: z.literal(true).optional(),
  /** Missing if no operator has stopped or started this node. */
  desired: DesiredState.optional(),
  /** All groups of programs, including those that have no nodes. */
  groups: z.array(z.string()),
  /** The version of the list of nodes. The agent fetches the list with `getNodeList`. */
  nodesVersion: NodeListVersion,
  /** The recent faults of this machine, oldest first. */
  faults: z.array(ProgramFault),
  /** Whether any node has a fault now. The time of `ready.within` does not run out meanwhile. */
  hasActiveFaults: z.boolean(),
  /** See `WorkloadState`. It also applies to the groups without the workload. */
  minDownMs: z.int().optional(),
  /** Set after a move: the address at which other nodes reach this one. */
  movedTo: Address.shape.host.optional(),
  /** Set in a cluster with `powerCuts`, once its first nodes are ready. A power cut spares what they have written so far. */
  isSetUp: z.literal(true).optional(),
  /** Set once the timeline has started. The list of nodes then has the tags of all nodes that were ready. */
  hasStarted: z.literal(true).optional(),
  /** Set if this node runs the commands of a workload. */
  workload: WorkloadState.optional(),
});
export type RunProgram = z.infer<typeof RunProgram>;

export const ProgramState = z
  .enum(['starting', 'ready', 'unready', 'paused', 'restarting', 'stopped', 'exited', 'failed'])
  .describe(
    '`unready`: runs, but has failed several checks in a row, or has missed `ready.within`. ' +
      '`restarting`: down, and will come back. `stopped`: down after `skep nodes stop`, or after a fault without `for`. `exited`: finished ' +
      'with exit code 0.',
  );
export type ProgramState = z.infer<typeof ProgramState>;

/** The most bytes in the pcap file of one node. */
export const MAX_CAPTURE_BYTES = 100 * 2 ** 20;

export const CaptureSettings = z.strictObject({
  nodes: z.array(z.string().max(60)).min(1).max(1_000).describe('The names of programs, or of their groups.'),
  folder: z.string().startsWith('/').max(4_096).describe('The folder that gets a file NODE.pcap for each.'),
});

export const EntryLogSettings = z.strictObject({
  clock: z
    .enum(['shared', 'estimated'])
    .describe('Nodes on one computer share a clock. Others estimate that of the control API.'),
  hasMessages: z.boolean().describe('Whether the lines with `sent` and `received` count.'),
});

/** A program's value counts as current for at least this time. See rule 2 of docs/reference/verdicts.md. */
export const MIN_VALUE_AGE_MS = 5_000;

const NodeLoad = z
  .object({
    forMs: z
      .number()
      .describe('The length of the period that the other fields cover. It ended just before the report.'),
    waiting: z
      .number()
      .describe(
        'The mean number of threads that waited for a core, in the program and in all commands beside it.',
      ),
    running: z.number().describe('The mean number of those threads that ran.'),
    ownCores: z.number().describe('The same without the workload.'),
    busyCores: z.number().describe('The same for all work on the computer.'),
    cores: z
      .number()
      .describe(
        'The number of cores on which the node may run, or the CPU quota around Skep while that throttles.',
      ),
    computer: z.string().max(40).describe('The same for all nodes that share a kernel.'),
  })
  .meta({ id: 'NodeLoad' });
export type NodeLoad = z.infer<typeof NodeLoad>;

/** A program starts fewer times than this on one machine. */
export const INCARNATIONS_PER_MACHINE = 1_000_000;

/**
 * The value of `SKEP_INCARNATION`: a number that rises with each start of a node's program. `start` counts from 1 on each
 * machine. A machine can die before it reports a start, so its successor cannot know where to continue. Each
 * generation therefore has its own range of numbers, and no start has to wait for the control API.
 */
export function incarnationOf(generation: number, start: number): number {
  return (generation - 1) * INCARNATIONS_PER_MACHINE + start;
}

export const MAX_REPORTED_CRASHES = crashLoop.crashes;

export const ProgramStatus = z
  .object({
    state: ProgramState,
    starts: z.int().min(0).describe('How often the program has started on this machine.'),
    specVersion: z.int().optional().describe('The version of the spec with which the latest start began.'),
    container: z
      .string()
      .regex(/^program(-\d{1,3})?$/)
      .optional()
      .describe('The container of that start, once the machine has changed its image.'),
    image: z.string().max(600).optional().describe('The image of that container.'),
    imageDigest: z
      .string()
      .regex(/^sha256:[0-9a-f]{64}$/)
      .optional()
      .describe('On AWS, the digest of that image.'),
    download: z
      .object({ specVersion: z.int(), update: z.int().optional(), problem: z.string().max(400).optional() })
      .optional()
      .describe(
        'The result of the latest download of a new version. With `update`, the node has fetched it in advance.',
      ),
    heldFor: z
      .int()
      .optional()
      .describe('Confirms to this update that the program has stopped, and waits for its group.'),
    appliedFaults: AppliedFaults.describe('The latest faults that have reached the program.'),
    waitsFor: z
      .string()
      .max(400)
      .optional()
      .describe(
        'Why the program is not ready, after its first seconds. For a ready one, why its latest check has failed.',
      ),
    waitedMs: z.number().optional().describe('For how long an `unready` program has not been ready.'),
    failures: z
      .object({ count: z.int(), lastAgoMs: z.number() })
      .optional()
      .describe('The failures of the current version on this machine.'),
    crashesAgoMs: z
      .array(z.number())
      .max(MAX_REPORTED_CRASHES)
      .optional()
      .describe(
        'In a lasting cluster, the ages of the latest failures of this version after it had been ready.',
      ),
    downMs: z
      .number()
      .optional()
      .describe('In a lasting cluster, for how long the program has not been ready, through all its starts.'),
    desired: DesiredState.optional().describe(
      'The latest stop or start that the node has performed and saved.',
    ),
    passedAgoMs: z
      .number()
      .optional()
      .describe('Time since its last successful check began. Missing unless `ready` repeats.'),
    membership: MembershipStatus.optional().describe('Missing until the node has read its disk.'),
    leader: z
      .object({ isLeader: z.boolean(), agoMs: z.number() })
      .optional()
      .describe('The latest answer of the command `leader`, and the time since that began.'),
    metrics: OwnMetrics.describe('The last value of each metric since that start.'),
    usage: OwnMetrics.optional().describe("The values of the cluster's `usageMetrics` on this node."),
    metricsAgeMs: z
      .number()
      .optional()
      .describe('Time since the program last printed metrics or was scraped.'),
    overdue: z
      .record(OwnMetricName, z.object({ ageMs: z.number(), isRepeated: z.boolean() }))
      .refine((each) => Object.keys(each).length <= strategyLimits.metrics, 'too many metrics')
      .optional()
      .describe(
        'The metrics that it has printed steadily, but no longer does. `isRepeated`: it also printed them when they had not changed.',
      ),
    scriptNames: z
      .array(OwnMetricName)
      .max(strategyLimits.metrics)
      .optional()
      .describe('The names in `observed` that only scripts have observed.'),
    lacksCpuTime: z
      .boolean()
      .optional()
      .describe('A process ignores SIGCHLD, so `cpuMs` lacks the time of its children.'),
    failedAssertion: z
      .string()
      .max(300)
      .optional()
      .describe(
        'The first Antithesis assertion that has failed on this machine. It will not be reported again.',
      ),
    load: NodeLoad.optional().describe('Whether the program has got the processor time that it wanted.'),
    disk: DiskUsage.optional().describe('Set if the node has a disk.'),
    workload: WorkloadCounts.optional().describe('The operations that this node has finished.'),
    observedAgeMs: z.number().optional().describe('Time since it last printed an observation.'),
    observed: z
      .record(
        OwnMetricName,
        z
          .string()
          .max(32_768)
          .regex(/^\d+ \d+ [A-Za-z0-9+/]+={0,2}$/),
      )
      .refine((each) => Object.keys(each).length <= strategyLimits.metrics, 'too many distributions')
      .optional()
      .describe(
        'The observations of all starts, in millionths. Each text has the largest one, their sum and a compressed HdrHistogram, with spaces between them.',
      ),
  })
  .meta({ id: 'ProgramStatus' });
export type ProgramStatus = z.infer<typeof ProgramStatus>;

/** Whether a program has processes, so that a fault can kill or pause it. */
export function hasProcesses({ state }: ProgramStatus): boolean {
  return state === 'starting' || state === 'ready' || state === 'unready' || state === 'paused';
}

/** In a local Docker engine, the repository of the images that groups get from `build`. */
export const BUILD_REPOSITORY = 'skep-build';
