/**
 * A bundle is the directory of a run's results, `NAME-SEED-RUNNER/`. Simulated runs with the same scenario
 * and seed must produce identical bundles. A bundle therefore omits how long the simulation really took.
 */

import * as z from 'zod';
import { KernelFacts, RunningClient, Shaping } from '../cluster/clients.ts';
import { Generation, InfoHash, SlotName } from '../cluster/identity.ts';
import { InstanceCounters } from '../cluster/instance.ts';
import { RunTarget } from '../cluster/lasting-run.ts';
import { ImageDigests } from '../cluster/programs.ts';
import { OwnValue } from '../cluster/strategy.ts';
import { PieceMap } from '../cluster/swarm-detail.ts';
import {
  eventFields,
  isReadable,
  isRunAction,
  type JournalEvent,
  programFailure,
  type RunAction,
} from '../events/events.ts';
import { faultKindNames } from '../faults/fault.ts';
import { UpdatePlan, Version } from '../scenario/timeline.ts';
import { Coverage, NodeSummary, ObservationSummary } from './evidence.ts';
import { MessageSummary } from './messages.ts';
import { reasonFields } from './outcome-reason.ts';
import { RunnerName } from './runner-name.ts';

export const bundleFiles = {
  /** An exact copy of the scenario file. */
  scenario: 'scenario.yaml',
  /** One RunRecord. */
  run: 'run.json',
  /** One RunEvent per line, in the order in which the run learned of them. */
  events: 'events.ndjson',
  /** One RunSample per line, in time order. */
  samples: 'samples.ndjson',
} as const;

/** The length and the SHA-256 of each file that Skep reads again, by its path. The bundles of 0.2.0 and before lack it. */
export const BUNDLE_CHECKSUMS = 'checksums.json';

/** The CSV files that a bundle has if its programs print messages or observations. */
export const BundleTable = z.enum(['messages.csv', 'deliveries.csv', 'observations.csv']);
export type BundleTable = z.infer<typeof BundleTable>;

export const BUNDLE_LOGS = 'logs';
/** The path of a node's log in a bundle. See `RunRecord.logs`. */
export const bundleLog = (slot: string): string => `${BUNDLE_LOGS}/${slot}.log`;
/** The folder with a copy of each node's SKEP_DATA. See `RunRecord.keptData`. */
export const BUNDLE_DATA = 'data';
/** The folder with a pcap file for each captured node. See `RunRecord.captures`. */
export const BUNDLE_CAPTURES = 'captures';
/** The logs, the faults and the failures of a run, in order of time. */
export const MERGED_LOG = 'merged.log';

export const BUNDLE_FORMAT = 1;

/** Milliseconds since the cluster became ready, by the runner's clock. Negative during startup. */
const RunTimeMs = z.number();

/** An event from the cluster's journal, or an action of the run such as injecting a fault. */
export type RunEvent = { atMs: number; source: 'cluster' | 'run' } & (JournalEvent | RunAction);
export const RunEvent = z
  .strictObject({ atMs: RunTimeMs, source: z.enum(['cluster', 'run']), ...eventFields })
  .refine((event) => isReadable(event) || isRunAction(event), 'wrong data for this kind of event')
  .meta({ id: 'RunEvent' }) as z.ZodType<RunEvent>;

const Values = z.array(z.union([z.string(), z.number()]));

export const RecordedDetail = PieceMap.extend({
  served: z.array(Values).optional().describe('A list of peer, bytes per second and reason for each upload.'),
  waiting: z.record(z.string(), Values).optional().describe('The peers that wait for an upload, by reason.'),
  links: z
    .array(Values)
    .optional()
    .describe('Sender and bytes per second, for senders that report no uploads.'),
}).meta({
  id: 'RecordedDetail',
  description: "A node's pieces and upload queue, which hold until its next detail. The peer 3 is peer-3.",
});
export type RecordedDetail = z.infer<typeof RecordedDetail>;

/** A snapshot of one node, as reported by the control API. */
export const RunSample = z
  .strictObject({
    atMs: RunTimeMs,
    slot: SlotName,
    generation: Generation,
    state: z.string(),
    group: z.string().optional(),
    ringRole: z.string().optional(),
    term: z.int().optional(),
    dhtNodes: z.int().optional(),
    indexRows: z.int().optional(),
    /** The latest values that the node's program or strategy has recorded. */
    metrics: z.record(z.string(), OwnValue).optional(),
    /** With kernel shaping: the bytes per second that arrive from the busiest senders, by slot. */
    from: z.record(z.string(), z.number()).optional(),
    torrents: z.array(
      z.strictObject({
        infoHash: InfoHash,
        state: z.string(),
        haveBytes: z.number(),
        downloadRate: z.number(),
        uploadRate: z.number(),
        downloadedBytes: z.number(),
        uploadedBytes: z.number(),
        wastedBytes: z.number(),
        peers: z.int(),
        detail: RecordedDetail.optional(),
      }),
    ),
  })
  .meta({ id: 'RunSample' });
export type RunSample = z.infer<typeof RunSample>;

/** Download statistics for one file. Times run from adding the file to the last verified piece. */
export const DownloadSummary = z.strictObject({
  content: z.string(),
  infoHash: InfoHash,
  lengthBytes: z.number(),
  /** When the file was added. */
  addedAtMs: RunTimeMs.optional(),
  /** The downloads that count. They exclude the abandoned ones. */
  leeches: z.int(),
  /** Unfinished downloads of peers that the scenario removed. Absent if there are none. */
  abandoned: z.int().optional(),
  complete: z.int(),
  /** Percentiles of all leeches. A percentile that falls on an unfinished download is absent. */
  medianMs: z.number().optional(),
  p95Ms: z.number().optional(),
  lastMs: z.number().optional(),
  /** Theoretical minimum for `lastMs`, given the link rates. Absent if they are unlimited or leeches left. */
  boundMs: z.number().optional(),
  /** Finished leeches, fastest first. A leech that was added later is timed from its arrival. */
  finished: z.array(z.strictObject({ slot: SlotName, generation: Generation, tookMs: z.number() })),
});
export type DownloadSummary = z.infer<typeof DownloadSummary>;

/** A fault that the run injected. `forMs` is 0 for a crash or a restart. */
export const FaultRecord = z.strictObject({
  atMs: RunTimeMs,
  kind: z.enum([...faultKindNames, 'update']),
  /** Completes "The nodes were …". */
  words: z.string(),
  nodes: z.array(z.string()),
  forMs: z.number(),
  /** How long after `atMs` a crash or pause hit its first program, if that is over a second. `forMs` includes it. */
  lateMs: z.number().optional(),
  /** For a fault on programs that has no duration: when the last of its nodes confirmed it. */
  confirmedAtMs: z.number().optional(),
  /** The name of a custom fault. */
  name: z.string().optional(),
  /** Only for a reset, a custom fault or a fault on ports: whether a node has confirmed it, and else why not. */
  hasHappened: z.boolean().optional(),
  problem: z.string().optional(),
  cutsPower: z.literal(true).optional(),
  losesDisk: z.literal(true).optional(),
  /** The parts of the kernel that made a network fault. Absent if the agents or the runner made it. */
  madeWith: z.array(z.string()).optional(),
});
export type FaultRecord = z.infer<typeof FaultRecord>;

/** One update of a rehearsal, together with the time until the next one. */
export const StageRecord = z.strictObject({
  ...UpdatePlan.shape,
  /** When its update began, and how long that took. Absent if it did not begin, or did not end. */
  atMs: RunTimeMs.optional(),
  tookMs: z.number().optional(),
  /** The nodes that the update had to add, restart, replace or remove. */
  slots: z.array(SlotName),
  outcome: z.enum(['passed', 'failed', 'not-judged']),
  /** For any outcome but `passed`: the reason. */
  detail: z.string().optional(),
});
export type StageRecord = z.infer<typeof StageRecord>;

/** A summary names the actions that were later than this. */
export const MAX_LATE_MS = 1_000;

/** One action of the timeline, or one part of a churn. */
export const ActionRecord = z.strictObject({
  /** Its place in the scenario, such as `timeline.2`. */
  entry: z.string(),
  /** The kind of a fault, the name of another action, or `arrival` or `departure`. */
  action: z.string(),
  plannedMs: RunTimeMs,
  /** When it happened. For a fault, this is when the last of its nodes had it. */
  atMs: RunTimeMs,
  /** The difference of the two, without the waits that the docs promise. */
  lateMs: z.number(),
  /** Set for a fault. See `FaultRecord`. */
  forMs: z.number().optional(),
});
export type ActionRecord = z.infer<typeof ActionRecord>;

/**
 * The replacement of one machine. The steps follow each other from `atMs`. Unfinished steps are absent.
 * If the new machine is replaced before it serves, the record lasts until one of its successors serves.
 */
export const RedeploymentRecord = z.strictObject({
  slot: SlotName,
  /** Generation of the new machine. */
  generation: Generation,
  /** When the fault hit the old machine. Without a fault, when its death was detected. */
  atMs: RunTimeMs,
  detectMs: z.number(),
  electMs: z.number(),
  replaceMs: z.number().optional(),
  joinMs: z.number().optional(),
});
export type RedeploymentRecord = z.infer<typeof RedeploymentRecord>;

/** The payload of one peer slot, summed over its machines and files. */
const PeerRecord = z.strictObject({
  slot: SlotName,
  /** True if the peer started with a file. */
  seeder: z.boolean(),
  /** Set if the cluster has groups. The traffic of a `custom` client is unknown and shown as 0. */
  group: z.string().optional(),
  uploadedBytes: z.number(),
  downloadedBytes: z.number(),
});

/** A group that had peers. */
const GroupRecord = z.strictObject({
  name: z.string(),
  /** The number of downloads behind the group's metrics. */
  downloads: z.int(),
  /** Set in a mix of clients. */
  client: RunningClient.optional(),
  /** The path of the strategy. Its text is in the bundle's scenario. */
  strategy: z.string().optional(),
});

export const ExpectationOutcome = z.strictObject({
  /** A key of `expect`, such as `downloads`, or the name of a metric or a timeline entry. */
  expectation: z.string(),
  /** `not-judged`: the run could not evaluate this expectation. */
  outcome: z.enum(['passed', 'failed', 'not-judged']),
  /** The measurement, as text for the user. */
  detail: z.string(),
  ...reasonFields,
  /** Set for a failure that no slowness can cause, such as wrong data or a crash. */
  holdsUnderLoad: z.literal(true).optional(),
  /** Set if the check saw a failure: who has caused it. Only the program's failures have the outcome `failed`. */
  causedBy: z.enum(['program', 'scenario', 'skep']).optional(),
  /** Set if the check saw a failure that does not count: the nodes were starved, or Skep was overloaded or late. */
  excuse: z.enum(['starved', 'overloaded', 'late', 'dropped']).optional(),
  /** When the expectation was first broken, and on which node, if that is known. */
  violation: z
    .strictObject({
      atMs: RunTimeMs,
      slot: SlotName.optional(),
      /** When the trouble began, if the evidence shows that. Messages can be missing long before the first one is judged. */
      sinceMs: RunTimeMs.optional(),
    })
    .optional(),
  /** Set for an expectation with `from: lastFault`. `tookMs` is absent if the metric did not recover. */
  recovery: z.strictObject({ tookMs: z.number().optional() }).optional(),
});
export type ExpectationOutcome = z.infer<typeof ExpectationOutcome>;

/** `failed`: an expectation was not met. `inconclusive`: the run could not be completed. */
export const Verdict = z.enum(['passed', 'failed', 'inconclusive']);
export type Verdict = z.infer<typeof Verdict>;

/** The load of the computer during a run's timeline, including that of other work. */
const RunLoad = z.strictObject({
  /** The time that the shares cover. If the timeline never began, it is that of the whole run. */
  forMs: z.number(),
  /** The share of the time for which the cores that Skep may use were busy, or that of a CPU quota if it is higher. */
  busyShare: z.number(),
  /** The share of the time for which some process waited for a core. Absent if the kernel does not count it. */
  waitShare: z.number().optional(),
  /** The share of the memory that was free before the run, and that it then took. */
  memoryShare: z.number(),
  isRoot: z.boolean().optional(),
});
export type RunLoad = z.infer<typeof RunLoad>;

export const RunRecord = z
  .strictObject({
    format: z.literal(BUNDLE_FORMAT),
    scenario: z.string(),
    seed: z.string(),
    runner: RunnerName,
    /** Set for a run on a lasting cluster. */
    target: RunTarget.optional(),
    /** For programs: the path of the scenario file. A study has it in its manifest instead. */
    file: z.string().optional(),
    /** Observations that do not change the verdict, as whole sentences. */
    warnings: z.array(z.string()).optional(),
    /** The value of `--image`, if the run had one. */
    image: z.string().optional(),
    /** On Docker and Kubernetes: the digests of the images that the nodes ran at the start. */
    images: ImageDigests.optional(),
    /** The SHA-256 of each entry of `files`. For a folder, it is that of its pack. */
    files: z.record(z.string(), z.string()).optional(),
    /** The SHA-256 of the context of each `build`. Absent on processes, which use no Dockerfile. */
    builds: z.record(z.string(), z.string()).optional(),
    versions: z.strictObject({ skep: z.string() }),
    verdict: Verdict,
    /** The reason for an `inconclusive` verdict. */
    problem: z.string().optional(),
    /** If a hunt chose this run for a finding: the finding's sentence, with its count of reruns. */
    finding: z.string().optional(),
    /** Set if the run was stopped before its end. A study repeats such a run, and its statistics ignore it. */
    interrupted: z.boolean().optional(),
    /** Whether its command or its control API had other runs beside it. Absent in the simulator, where that has no effect. */
    wasShared: z.boolean().optional(),
    /** Why the downloads of a failed run did not finish in time, if Skep can tell. */
    cause: z.string().optional(),
    expectations: z.array(ExpectationOutcome),
    /** Time from the start of the run until the cluster was ready. */
    startupMs: z.number().optional(),
    /** Time from when the cluster was ready until the end of the run. */
    durationMs: z.number().optional(),
    /** Values by metric name. A metric without a value is absent. */
    metrics: z.record(z.string(), z.number()),
    /** The labels that `measure` gives to metrics, by their names. */
    labels: z.record(z.string(), z.string()).optional(),
    /** The last values and the states of the programs and the strategies. */
    nodes: NodeSummary.optional(),
    /** The figures that lack some evidence, by their names. */
    coverage: z.record(z.string(), Coverage).optional(),
    /** The observations of each `GROUP.NAME`: their number, and the percentiles from 0 to 100. */
    distributions: z
      .record(z.string(), z.strictObject({ count: z.number(), percentiles: z.array(z.number()) }))
      .optional(),
    /** The `sometimes` and `reachable` assertions of the programs, and each `always` that has held. */
    assertions: z
      .array(z.strictObject({ message: z.string(), place: z.string(), hasHeld: z.boolean() }))
      .optional(),
    /** In the order in which Skep performed them. */
    actions: z.array(ActionRecord).optional(),
    /** For a rehearsal: its stages, and the times at which Skep first saw a node start another version. */
    stages: z.array(StageRecord).optional(),
    versionChanges: z.array(z.strictObject({ slot: SlotName, atMs: RunTimeMs, to: Version })).optional(),
    downloads: z.array(DownloadSummary),
    peers: z.array(PeerRecord),
    groups: z.array(GroupRecord).optional(),
    /** The number of downloads behind `honestDownload`, `lateDownload` and `attackerDownload`. */
    downloadCounts: z.strictObject({ honest: z.int(), late: z.int(), attacker: z.int() }).optional(),
    /** The initial edges of the topology, with their one-way latencies. Each works in both directions. */
    edges: z.array(z.strictObject({ from: z.string(), to: z.string(), latencyMs: z.number() })).optional(),
    /** Absent if Skep's nodes shaped their own traffic. */
    shaping: Shaping.optional(),
    kernel: KernelFacts.optional(),
    /** Set if a program failed before the timeline began. `problem` describes it. */
    failedStart: z
      .strictObject({ slot: SlotName, ...programFailure })
      .omit({ message: true })
      .optional(),
    /** Set if the scenario has `messages`. */
    messages: MessageSummary.optional(),
    /** Set if a program has printed an observation. */
    observations: ObservationSummary.optional(),
    /** Only for local processes and containers. */
    load: RunLoad.optional(),
    /** The times in which other work starved a node. With `delayMs`, its program mostly slept, and lost at most that time at once. */
    starved: z
      .array(z.strictObject({ fromMs: RunTimeMs, untilMs: RunTimeMs, delayMs: z.number().optional() }))
      .optional(),
    /** With `nfqueue`: how much later than planned the delayed packets of the timeline were delivered. */
    lateness: z.strictObject({ packets: z.number(), medianMs: z.number(), p99Ms: z.number() }).optional(),
    /** The nodes with the event `delay-overflowed`. Absent if there are none. */
    overflowed: z.array(SlotName).optional(),
    /** The nodes whose logs are in the bundle. */
    logs: z.array(SlotName).optional(),
    /** With `--keep-data`: the nodes whose data folders are in the bundle. */
    keptData: z.array(SlotName).optional(),
    /** With `--capture`: the nodes whose packets are in the bundle. */
    captures: z.array(SlotName).optional(),
    /** On AWS: how far the counters of each machine rose during the run, by a name such as `peer-2@1`. */
    instances: z.record(z.string(), InstanceCounters).optional(),
    faults: z.array(FaultRecord),
    redeployments: z.array(RedeploymentRecord),
    /** The region of each node. Absent if the network has no regions. */
    regions: z.record(SlotName, z.string()).optional(),
    /** The peers that the scenario told to leave. Absent if there are none. */
    left: z.array(SlotName).optional(),
    healing: z
      .strictObject({
        faults: z.int(),
        lastFaultEndedMs: RunTimeMs,
        /** Time from the end of the last fault until the cluster was healthy. Absent if it did not heal. */
        healedAfterMs: z.number().optional(),
        /** True if the scenario measures the healing. Only then does a run wait for it. */
        awaited: z.boolean().optional(),
        redeployments: z.int(),
      })
      .optional(),
    /** Violated invariants. Only the simulator checks them. */
    violations: z.array(z.strictObject({ invariant: z.string(), atMs: z.number(), detail: z.string() })),
    /** Hash of all simulated network traffic. Identical runs have the same hash. */
    traceHash: z.string().optional(),
  })
  .meta({ id: 'RunRecord' });
export type RunRecord = z.infer<typeof RunRecord>;

/** The name of a run's directory. */
export function bundleName(run: { scenario: string; seed: string; runner: RunnerName }): string {
  return `${run.scenario}-${run.seed}-${run.runner}`;
}
