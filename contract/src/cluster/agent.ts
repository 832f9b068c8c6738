/** An agent's configuration, its reports, and the commands that it receives in response. */

import * as z from 'zod';
import { Conditions } from '../faults/conditions.ts';
import { AppliedFaults, FaultAges, FaultId, MAX_FAULTS } from '../faults/fault-id.ts';
import { AttackCommand, AttackConfig } from './attackers.ts';
import { ClientName, KernelFacts, RunningClient } from './clients.ts';
import { TorrentSettings } from './cluster.ts';
import { CopyOrder } from './copies.ts';
import { NatKind } from './group-spec.ts';
import {
  Address,
  ClusterName,
  ClusterUid,
  Generation,
  GroupName,
  InfoHash,
  MachineId,
  Role,
  Sha256,
  SlotName,
} from './identity.ts';
import { IndexStatus, ServeIndex, UseIndex } from './index-nodes.ts';
import { InstanceCounters } from './instance.ts';
import { commandFields, EntryLogSettings, ProgramStatus, RunProgram } from './programs.ts';
import { PortRange } from './public-fields.ts';
import { MAX_REPORT_DELAY_MS } from './report-interval.ts';
import { PolicyName, ReputationTally, ReputationView } from './reputation.ts';
import { RingConfiguration } from './ring.ts';
import { Script, scriptLimits } from './script.ts';
import { SelfTestId, SelfTestReport } from './self-test.ts';
import { StrategyConfig, StrategyStatus, Watches } from './strategy.ts';
import { MAX_DETAILED_TORRENTS, TorrentDetail } from './swarm-detail.ts';
import { Tags } from './tags.ts';
import { TorrentHolding } from './torrent-holding.ts';
import { NodeTraffic } from './traffic.ts';

/**
 * The configuration file that a launcher writes for an agent. `SKEP_CONFIG` holds its path. The same cluster
 * uid, slot, generation and attempt produce the same content, so a launch is safe to retry.
 */
export const AgentConfig = z
  .strictObject({
    apiUrl: z.url({ protocol: /^https?$/ }),
    /** The control API's certificate in PEM format. If set, the agent trusts only this certificate. */
    apiCertificate: z.string().startsWith('-----BEGIN CERTIFICATE-----').max(8_192).optional(),
    /** The path of a Unix domain socket. If set, the agent sends the requests for `apiUrl` there. */
    apiSocket: z.string().min(1).optional(),
    cluster: ClusterName,
    clusterUid: ClusterUid,
    slot: SlotName,
    role: Role,
    group: GroupName,
    generation: Generation,
    attempt: z.int().min(1),
    /** Lets this machine register its token once. No other machine can use it. */
    joinSecret: z.string().regex(/^[0-9a-f]{64}$/),
    /** TCP and DHT share this port; the ring's datagrams use `ringPort`. `SKEP_ADDRESS` fills in a missing host. */
    listen: Address,
    ringPort: z.int().min(1).max(65535).optional(),
    /** Health and metrics, loopback only. */
    healthPort: z.int().min(1).max(65535),
    /** Directory for the slot's data. Some runners keep it for the next generation. */
    dataDirectory: z.string().min(1),
    /** Set if the slot has a disk: the folder at which it is mounted. `SKEP_DATA` is then below this one. */
    diskDirectory: z.string().min(1).optional(),
    /** Set if the program has secrets: a folder in memory, which becomes `SKEP_SECRETS`. */
    secretsDirectory: z.string().min(1).optional(),
    /** The memory limit of the machine's container. The node derives its own limits from it. Default 512 MiB. */
    memoryBytes: z.int().min(1).optional(),
    /** A sentence that says how the user can raise that limit. */
    memoryAdvice: z.string().optional(),
    reportIntervalMs: z.int().min(50),
    graceMs: z.int().min(500),
    orphanMs: z.int().min(1_000),
    uploadBytesPerSecond: z.int().min(0),
    downloadBytesPerSecond: z.int().min(0),
    reputation: PolicyName.optional(),
    /** Set if this peer attacks its cluster. The `attack` command names its targets. */
    attack: AttackConfig.optional(),
    strategy: StrategyConfig.optional(),
    baseStrategy: z.literal('textbook').optional(),
    watches: Watches.optional(),
    entryLog: EntryLogSettings.extend({ observationsPerSecond: z.number().positive() }).optional(),
    /** The pcap file to which the node's packets are appended. */
    captureFile: z.string().min(1).optional(),
    /** Set if outsiders can reach the node. Its DHT then treats them as guests. */
    isOpen: z.literal(true).optional(),
    /** The NAT in front of this node. */
    nat: NatKind.optional(),
    /** The image of this node's group. The launcher runs it beside the agent. */
    image: z.string().optional(),
    /** The command of that image, for a launcher that cannot read it. */
    imageCommand: z.array(z.string()).optional(),
    /** The same for its `STOPSIGNAL`. */
    imageStopSignal: z.string().optional(),
    /** The same for its `VOLUME`s. */
    imageVolumes: z.array(z.string()).optional(),
    /** The folders that the group lists beside those. */
    volumes: z.array(z.string()).optional(),
    /** Set for a program: the time that the platform must allow for a shutdown of the machine. */
    shutdownMs: z.int().optional(),
    /** The key with which root on the machine checks each `imageGrant`. The launcher must keep it from the agent. */
    imageKey: z.string().optional(),
    /** The Unix socket of the service that pulls another image, and starts its container. */
    imageSocket: z.string().optional(),
    /** See `ClusterSpec.seedForMs`. */
    seedForMs: z.int().min(0).optional(),
    /**
     * Set if the cluster runs a mix of clients. A peer then waits for `run-client`. A bootstrap node serves a
     * tracker on its listen host, with the port number of `healthPort`.
     */
    hasClients: z.boolean().optional(),
    /** Set if the launcher gives the machine its own network namespace, with a network helper in it. */
    shapesInKernel: z.literal(true).optional(),
    /** If set, the kernel cuts and delays only the traffic with these ranges, such as `10.0.0.4-10.0.0.254`. */
    nodeRanges: z
      .array(z.string().regex(/^[\d.]+-[\d.]+$/))
      .readonly()
      .optional(),
    /** Set if a program without `files` starts in its own overlay of the spec's `directory`. */
    ownsStartFolder: z.literal(true).optional(),
    /** The user of the node's group. */
    user: z.string().optional(),
    /** The service account of the node's pod. */
    serviceAccount: z.string().optional(),
    /** Set if the program keeps its data on a disk whose power a fault can cut. The agent then needs root. */
    powerCuts: z.literal(true).optional(),
    /** The size that the spec asks for that disk. */
    diskGiB: z.int().optional(),
    /** Set if `image` must run as Skep's user instead of its own. */
    replacesUser: z.boolean().optional(),
    /** A file that the launcher mounts at /etc/hosts. The agent keeps the names of all peers in it. */
    hostsFile: z.string().min(1).optional(),
    /**
     * Set if the cluster ends with its control API. The agent removes this directory when it is orphaned, which means
     * that the control API has not responded for `orphanMs`.
     */
    ephemeralDirectory: z.string().min(1).optional(),
    /**
     * An orphaned agent also removes this directory, unless a `machine.json` or `owner.json` below it names
     * another running process.
     */
    ephemeralRoot: z.string().min(1).optional(),
  })
  .meta({ id: 'AgentConfig' });
export type AgentConfig = z.infer<typeof AgentConfig>;

/** The agent saves its token before it sends this request, so it can retry if the response is lost. */
export const JoinRequest = z
  .object({
    machine: MachineId,
    attempt: z.int().min(1),
    joinSecret: z.string().regex(/^[0-9a-f]{64}$/),
    /** SHA-256 of the bearer token that the agent generated. */
    tokenSha256: Sha256,
    /** How long the agent has been running. */
    runningMs: z.number().min(0).optional(),
  })
  .meta({ id: 'JoinRequest' });
export type JoinRequest = z.infer<typeof JoinRequest>;

export const JoinAnswer = z.object({ machine: MachineId }).meta({ id: 'JoinAnswer' });

/** Max characters of a text in an event. It must hold the end of a program's log. */
const MAX_EVENT_TEXT = 2_000;

/**
 * An event at a node, with its Lamport timestamp. Each machine numbers its events 1, 2, 3 and so on.
 * The control API drops an event that is not a `NodeEvent`. If it rejected the whole report instead, the node
 * would send the same event forever.
 */
export const AgentEvent = z
  .object({
    sequence: z.int().min(1),
    lamport: z.int().min(0),
    kind: z.string().regex(/^[a-z][a-z-]{1,39}$/),
    /** Age of the event when it was reported, by the node's monotonic clock. */
    ageMs: z.number().min(0).optional(),
    data: z
      .record(z.string().max(64), z.union([z.string().max(MAX_EVENT_TEXT), z.number(), z.boolean()]))
      .refine((data) => Object.keys(data).length <= 32, 'at most 32 entries')
      .default({}),
  })
  .meta({ id: 'AgentEvent' });
export type AgentEvent = z.infer<typeof AgentEvent>;

export const Report = z
  .object({
    machine: MachineId,
    attempt: z.int().min(1),
    state: z.enum(['joined', 'serving', 'stopping']),
    lamport: z.int().min(0),
    /** Revision of the commands that the node last applied. Empty at first. */
    revision: z.string().max(64),
    /** Max time that the control API may delay its response while it waits for new commands. */
    waitMs: z.int().min(0).max(60_000),
    dhtNodes: z.int().min(0),
    index: IndexStatus.optional(),
    appliedFaults: AppliedFaults.optional(),
    faultAgesMs: FaultAges.optional(),
    kernel: KernelFacts.optional(),
    traffic: NodeTraffic.optional(),
    instance: InstanceCounters.optional(),
    ring: z
      .object({
        role: z.enum(['follower', 'candidate', 'leader']),
        term: z.int().min(0),
        configurationVersion: z.int().min(0),
        /** Ring members that this node considers dead because they are silent. */
        dead: z.array(MachineId).max(128),
        /** Ring members that have missed a probe, but whose grace period has not ended. */
        suspected: z.array(MachineId).max(128).optional(),
      })
      .optional(),
    client: RunningClient.optional(),
    strategy: StrategyStatus.optional(),
    program: ProgramStatus.optional(),
    /** The result of `secretsFingerprint`, in hex. The control API neither stores nor shows it. */
    secretsFingerprint: z.string().max(64).optional(),
    /** All tags of the node, once its program has printed one on this machine. */
    tags: Tags.optional(),
    /** Present only after a response with `wantsReputation`. */
    reputation: ReputationView.optional(),
    tally: ReputationTally.optional(),
    torrents: z.array(TorrentHolding).max(1_000),
    /** Present only after a response with `wantsDetail`. */
    details: z.array(TorrentDetail).max(MAX_DETAILED_TORRENTS).optional(),
    /** Result of the finished self-test. Every report repeats it until the command is withdrawn. */
    selfTest: SelfTestReport.optional(),
    /** Results of finished scripts, repeated in the same way. */
    scripts: z
      .array(SelfTestReport)
      .max(2 * scriptLimits.concurrent)
      .optional(),
    events: z.array(AgentEvent).max(100),
  })
  .meta({ id: 'Report' });
export type Report = z.infer<typeof Report>;

/**
 * The conditions for a node with a ShapedHost: the permanent `base` plus the active faults. The node expires
 * each fault `forMs` after its start, even if it cannot reach the control API. It removes a fault immediately
 * when the command no longer lists it.
 *
 * Faults use durations because a clock fault makes wall time unreliable. `ageMs` is the fault's age when the
 * command was sent, so a new machine applies only the remaining time. `ageMs` does not affect the revision.
 * If a node receives a fault twice, it keeps the earlier expiry, so delays never extend a fault.
 */
const SetConditions = z.object({
  kind: z.literal('set-conditions'),
  base: Conditions,
  faults: z
    .array(
      z.object({ id: FaultId, conditions: Conditions, forMs: z.number().min(0), ageMs: z.number().min(0) }),
    )
    .max(MAX_FAULTS),
});
export type SetConditions = z.infer<typeof SetConditions>;

/** The secret in one machine's announce URL. */
const Passkey = z.string().regex(/^[0-9a-f]{32}$/);

/** Let only these peers announce to the node's tracker, and only these torrents. */
const ServeTracker = z.object({
  kind: z.literal('serve-tracker'),
  peers: z.array(z.object({ host: Address.shape.host, passkey: Passkey })),
  infoHashes: z.array(InfoHash),
});
export type ServeTracker = z.infer<typeof ServeTracker>;

/** Start this client and give it the node's torrents. A rate limit of 0 means unlimited. */
const RunClient = z.object({
  kind: z.literal('run-client'),
  client: ClientName,
  /** For a `custom` client. */
  ...commandFields,
  directory: z.string().optional(),
  packs: RunProgram.shape.packs,
  listen: Address,
  tracker: Address,
  /** Set if a replacement of the tracker's node has another address. */
  trackerMoves: z.boolean().optional(),
  passkey: Passkey,
  upBytesPerSecond: z.int().min(0),
  downBytesPerSecond: z.int().min(0),
});
export type RunClient = z.infer<typeof RunClient>;

export const Command = z
  .discriminatedUnion('kind', [
    /** Join the DHT through these addresses. */
    z.object({ kind: z.literal('bootstrap-from'), addresses: z.array(Address).max(128) }),
    /**
     * Join the ring.
     * - `keys`: the key shared with each other member, used to authenticate ring datagrams.
     * - `ageMs`: time since the cluster was created.
     * - `leaseMs`: duration of the leader's lease.
     */
    z.object({
      kind: z.literal('form-ring'),
      configuration: RingConfiguration,
      keys: z.record(SlotName, z.string().regex(/^[0-9a-f]{64}$/)),
      ageMs: z.number().min(0),
      leaseMs: z.number().min(0),
    }),
    /**
     * Lists machines that are confirmed dead but not yet replaced, and machines that stopped reporting. The node
     * pings a silent machine at `address` before it counts as dead. Ring members already ping each other, so they
     * have no `address`. A ping cannot pass a NAT, and a reused address may answer for another machine, so
     * such machines send heartbeats instead.
     */
    z.object({
      kind: z.literal('apply-deaths'),
      deaths: z.array(z.object({ machine: MachineId, evidence: z.string() })).max(1_000),
      silent: z
        .array(
          z.object({
            machine: MachineId,
            silentMs: z.number().min(0),
            address: Address.optional(),
            byHeartbeat: z.boolean().optional(),
          }),
        )
        .max(1_000)
        .optional(),
    }),
    z.object({
      kind: z.literal('hold-torrent'),
      infoHash: InfoHash,
      magnet: z.string(),
      /**
       * The .torrent file, sent only to seeds. `Seed` describes the three sources of their content.
       */
      metainfo: z.base64().optional(),
      /** Replaces the magnet link in a mix of clients, and for an imported torrent. */
      leechMetainfo: z.base64().optional(),
      /** Set if a user imported the torrent. Each new value makes the node verify its copy and report its path. */
      importId: z.number().optional(),
      /** Set if the node must delete the files together with the torrent. */
      isTemporary: z.literal(true).optional(),
      contentRoot: z.string().optional(),
      contentUrl: z.string().optional(),
      contentSeed: z.string().optional(),
      settings: TorrentSettings.optional(),
    }),
    /** While the control API does not respond, tell these bootstrap nodes that this machine is alive. */
    z.object({ kind: z.literal('send-heartbeats'), addresses: z.array(Address).max(128) }),
    /**
     * Each node of an open cluster gets this. `publicHosts` has the public address of each node by its private one, also that
     * of a closed node, which calls open nodes from there. `openPorts` are those of this node.
     */
    z.object({
      kind: z.literal('use-public-addresses'),
      publicHosts: z.record(z.string(), z.ipv4()),
      openPorts: z.array(PortRange).readonly(),
    }),
    UseIndex,
    ServeIndex,
    SetConditions,
    RunClient,
    RunProgram,
    ServeTracker,
    AttackCommand,
    /** Count the upload to all other hosts as upload to attackers. No policy ever sees this list. */
    z.object({ kind: z.literal('measure-attack'), honestHosts: z.array(Address.shape.host) }),
    /**
     * Run the self-test once per id and report the result. The node seeds a small test torrent and downloads
     * the one that `partner` seeds. There is no partner if only one node is tested.
     */
    z.object({
      kind: z.literal('self-test'),
      id: SelfTestId,
      partner: z.object({ machine: MachineId, address: Address }).optional(),
    }),
    /** A run uses this lasting cluster. When this command ends, so do the processes that its scripts have left behind. */
    z.object({ kind: z.literal('join-run'), runKey: z.string() }),
    /** Run the script of a self-test run, at most once. Other nodes reach this node at `address`. */
    z.object({ kind: z.literal('run-script'), id: SelfTestId, script: Script, address: Address }),
    /** `over`: a newer generation has replaced this machine. `drained`: shut down gracefully. A program gets `graceMs`. */
    z.object({ kind: z.literal('stop'), reason: z.enum(['over', 'drained']), graceMs: z.int().optional() }),
  ])
  .meta({ id: 'Command' });
export type Command = z.infer<typeof Command>;

/**
 * `commands` is present only if `revision` differs from the one in the report. It lists all active commands:
 * the node applies them and undoes any that are no longer listed.
 */
export const ReportAnswer = z
  .object({
    revision: z.string(),
    commands: z.array(Command).optional(),
    /** Asks the node to include its reputation table in the next report. */
    wantsReputation: z.literal(true).optional(),
    /** Asks the node to include the pieces and senders of these torrents in the next report. */
    wantsDetail: z.array(InfoHash).max(MAX_DETAILED_TORRENTS).optional(),
    /** Asks the node to add its upload queue to each detail. */
    wantsQueues: z.literal(true).optional(),
    /** The copies that wait for this node. Each answer repeats them until the node has begun them. */
    copies: z.array(CopyOrder).optional(),
    /** Replaces the interval of the agent's configuration. Only the peers of a large cluster get it. */
    reportIntervalMs: z.int().min(50).optional(),
    /** The control API is overloaded, so its next answer may take this much longer. That time does not count as an outage. */
    delayMs: z.int().min(0).max(MAX_REPORT_DELAY_MS).optional(),
    /** Events up to this sequence are in the journal and need not be sent again. */
    eventsTaken: z.int().min(0),
    /** The control API's Lamport time, which the node merges into its own. */
    lamport: z.int().min(0),
  })
  .meta({ id: 'ReportAnswer' });
export type ReportAnswer = z.infer<typeof ReportAnswer>;
