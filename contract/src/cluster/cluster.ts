/** The desired state of a cluster (its spec) and its current state (the views). */

import * as z from 'zod';
import { AppliedFaults, FaultAges } from '../faults/fault-id.ts';
import { NetworkSpec } from '../faults/network.ts';
import { Builds } from './builds.ts';
import { KernelFacts, RunningClient, Shaping } from './clients.ts';
import { Groups, PlacementNames } from './group-spec.ts';
import { Address, ClusterName, ClusterUid, Generation, GroupName, Role, SlotName } from './identity.ts';
import { IndexStatus } from './index-nodes.ts';
import { InstanceCounters } from './instance.ts';
import { OTHERS } from './layout.ts';
import { MembersView } from './membership.ts';
import { statusNames } from './node-status.ts';
import { Owner, RunSettings } from './owner.ts';
import { MaxUnavailable, Packs, ProgramStatus } from './programs.ts';
import { AgentVersion } from './protocol.ts';
import { PublicSwarm } from './public-fields.ts';
import { UpdateView } from './redeployment.ts';
import { PolicyName, ReputationTally } from './reputation.ts';
import { Revision } from './revision.ts';
import { Sources, StrategyStatus } from './strategy.ts';
import { Tags } from './tags.ts';
import { TorrentHolding } from './torrent-holding.ts';
import { NodeTraffic } from './traffic.ts';

export const Placement = z
  .strictObject({
    instanceTypes: PlacementNames.optional().describe('Instance types, in order of preference.'),
    zones: z
      .union([z.int().min(1), PlacementNames], { error: 'Write a number, or a list of names in brackets.' })
      .optional()
      .describe(
        'The number of zones, or the names of the zones that the slots are assigned to in turn. With a number, a new ' +
          'deployment takes the first zones of its region. An existing one needs at least that many, and the nodes use all of them. ' +
          'On AWS, only a peer or a program without a disk can move to another zone later, because other nodes keep their addresses.',
      ),
  })
  .meta({ id: 'Placement' });

/** The instance type and zone of one launch attempt. */
export const MachinePlacement = z
  .object({ instanceType: z.string().optional(), zone: z.string().optional() })
  .meta({ id: 'MachinePlacement' });
export type MachinePlacement = z.infer<typeof MachinePlacement>;

/** Max bootstrap slots per cluster, including slots added later. */
export const MAX_BOOTSTRAP = 100;

export const ClusterSpec = z
  .strictObject({
    name: ClusterName.describe('Name of the cluster.'),
    bootstrap: z
      .int()
      .min(0)
      .max(MAX_BOOTSTRAP)
      .optional()
      .describe(
        'Number of bootstrap nodes. Prefer an odd number, because elections need a majority. By default, 3, or 0 in a ' +
          'cluster that has only programs.',
      ),
    index: z
      .int()
      .min(0)
      .max(100)
      .default(0)
      .describe('Number of index nodes. They answer searches. With two or more, search survives a failure.'),
    peers: z
      .int()
      .min(0)
      .max(10_000)
      .optional()
      .describe(
        'Number of BitTorrent peers, which seed and download. Programs do not count. By default, 5. Beside programs, the ' +
          'default is the sum of the groups of peers.',
      ),
    groups: Groups.optional().describe(
      'Named sets of nodes. A group runs a program, or has peers with a strategy, a client or an attack. Groups of peers ' +
        'alternate in the last peer slots. The remaining peers form the group `others`.',
    ),
    strategy: z
      .enum(['skep', 'textbook'])
      .optional()
      .describe(
        'The rules of all honest peers that run Skep, and the base of each group’s strategy. `textbook` is ' +
          'BitTorrent without Skep’s additions. By default, `skep`.',
      ),
    sources: Sources.optional().describe(
      'The text of each strategy file, by its path. The `skep` command fills this in.',
    ),
    packs: Packs.optional().describe('The pack of each entry of `files`, as `POST /v1/packs` returns it.'),
    builds: Builds.optional(),
    public: PublicSwarm.optional().describe(
      'Lets BitTorrent clients outside the cluster join its DHT, and download from its peers. Only a stack on AWS does that.',
    ),
    securityGroups: z
      .array(GroupName)
      .optional()
      .describe(
        'Closed groups that have their own security groups. The construct fills this in for `connectionsOf`.',
      ),
    directory: z
      .string()
      .max(4_096)
      .optional()
      .describe(
        'The folder in which groups without `files` start, on machines that have it. The paths of local secrets start ' +
          'there too. The `skep` command fills in the folder of this file.',
      ),
    seed: z.string().max(200).optional().describe('The random seed for programs. By default, a random one.'),
    restart: z
      .enum(['on-failure', 'never'])
      .optional()
      .describe('Whether a program that fails starts again. By default, `on-failure`.'),
    start: z
      .enum(['when-ready', 'on-request'])
      .optional()
      .describe(
        'When the file `SKEP_START` appears. By default, when all nodes are ready. A run sets `on-request`.',
      ),
    powerCuts: z
      .boolean()
      .optional()
      .describe(
        'Gives each program its own disk, for power cuts and full disks. A run sets this if its timeline has such a fault.',
      ),
    shaping: Shaping.optional().describe(
      '`kernel` applies the network and its faults to every program of a node. It is the default for programs, ' +
        "NAT and a mix of clients that needs it. `client` uses the clients' own rate limits instead.",
    ),
    reputation: PolicyName.optional().describe(
      'The policy that decides which peers get upload first. By default, `shares`. Only the simulator can ' +
        'run `eigentrust`.',
    ),
    seedForMs: z
      .int()
      .min(0)
      .max(86_400_000)
      .optional()
      .describe(
        'How long a leech seeds a finished download before it leaves the swarm. By default, it stays.',
      ),
    heal: z
      .array(Role)
      .default(Role.options)
      .describe('Roles whose dead machines are redeployed. By default, all roles.'),
    graceMs: z
      .int()
      .min(500)
      .max(600_000)
      .default(6_000)
      .describe(
        'Grace period: how long a node may be silent before it is declared dead. Set it higher than any ' +
          'pause that nodes should survive.',
      ),
    leaseMs: z
      .int()
      .min(500)
      .max(600_000)
      .default(5_000)
      .describe("How long the leader's lease lasts unless it is renewed."),
    watchdogMs: z
      .int()
      .min(1_000)
      .max(3_600_000)
      .default(15_000)
      .describe(
        'If no node has held the lease for this long, the control API replaces dead machines itself.',
      ),
    reportIntervalMs: z
      .int()
      .min(50)
      .max(60_000)
      .default(1_000)
      .describe(
        "Interval between an agent's reports to the control API. Above 500 nodes, or 100 with programs, peers and programs report less often.",
      ),
    orphanMs: z
      .int()
      .min(1_000)
      .optional()
      .describe(
        'An agent exits if it cannot reach the control API for this long. By default, 1 minute, or 1 hour in a run on AWS. In a lasting cluster, programs have no limit by default, and on AWS and Kubernetes no node has one.',
      ),
    redeploymentsPerSlot: z
      .int()
      .min(1)
      .max(100)
      .default(4)
      .describe('Max redeployments of one slot in any 60 seconds.'),
    redeploymentsPerCluster: z
      .int()
      .min(1)
      .max(1_000)
      .default(20)
      .describe(
        'Max redeployments in any 60 seconds. Bootstrap nodes count separately from all other nodes. For a slot’s first redeployment, each other slot counts only once.',
      ),
    maxUnavailable: MaxUnavailable.optional().describe(
      'Number or share of each group of peers that a rolling update replaces at once. By default, 25%.',
    ),
    uploadBytesPerSecond: z
      .int()
      .min(0)
      .default(0)
      .describe('Max payload upload rate of each peer. 0 means unlimited.'),
    downloadBytesPerSecond: z
      .int()
      .min(0)
      .default(0)
      .describe('Max payload download rate of each peer. 0 means unlimited.'),
    network: NetworkSpec.optional().describe(
      'Permanent latency, loss and link rates. Faults work without this field.',
    ),
    placement: Placement.optional().describe(
      'Instance types and zones. By default, the aws runner chooses. Other runners ignore a number of zones, and refuse the rest.',
    ),
  })
  .meta({ id: 'ClusterSpec', description: 'The desired state of a cluster.' });
export type ClusterSpec = z.infer<typeof ClusterSpec>;

/**
 * State of a slot's current generation.
 * - `dead`: the launcher reported that the machine exited. Silence alone never causes this state.
 * - `failed`: the launch failed and will be retried.
 */
export const NodeState = z
  .enum(['launching', 'joined', 'serving', 'stopping', 'dead', 'failed', 'stopped'])
  .meta({ id: 'NodeState' });
export type NodeState = z.infer<typeof NodeState>;

export const NodeHealth = z
  .enum([
    'healthy',
    'starting',
    'restarting',
    'unready',
    'crashing',
    'paused',
    'silent',
    'stopping',
    'stopped',
    'failed',
    'dead',
  ])
  .meta({
    id: 'NodeHealth',
    description: 'Combines the states of the machine, its reports and its program.',
  });

export const LeaseView = z
  .object({
    term: z.int().min(0),
    /** A slot@generation, or `watchdog`; missing before the first lease. */
    holder: z.string().optional(),
    /** True until the lease expires, by the control API's clock. */
    held: z.boolean(),
    /** When the lease expires unless its holder renews it. Missing before the first lease. */
    untilMs: z.number().optional(),
  })
  .meta({ id: 'Lease' });
export type LeaseView = z.infer<typeof LeaseView>;

export const NodeView = z
  .object({
    slot: SlotName,
    role: Role,
    group: GroupName,
    numberInGroup: z.int().describe('Counts the nodes that the group has had, from 1.'),
    generation: Generation,
    attempt: z.int(),
    /** Set if the node reports less often than the spec says, because the cluster is large. */
    reportIntervalMs: z.int().optional(),
    state: NodeState,
    health: NodeHealth,
    status: z
      .object({ state: z.enum(statusNames), reason: z.string().optional() })
      .meta({ id: 'NodeStatus', description: 'What the commands and the dashboard say about a node.' }),
    /** Missing if each machine gets its own address, and this one has not joined yet or has exited. */
    address: Address.optional(),
    publicAddress: z
      .string()
      .optional()
      .describe(
        'The IP address at which outsiders reach the node. Only an open node has one, once its machine has it.',
      ),
    placement: MachinePlacement.optional(),
    kubernetesNode: z.string().optional().describe('The Kubernetes node that runs the machine’s pod.'),
    revision: Revision.optional(),
    agent: AgentVersion.optional().describe('Missing until the machine has joined.'),
    specVersion: z
      .int()
      .optional()
      .describe('Set if the node has the settings of an earlier version of the spec.'),
    outdated: z
      .array(z.string())
      .optional()
      .describe(
        'Set if the node needs an update: the parts of its revision and the fields of the spec that have changed.',
      ),
    /** `joining`: a new ring member that does not vote yet, or a program that is no ready member yet. `leaving`: the slot is being removed. */
    moving: z.enum(['joining', 'leaving']).optional(),
    /** The slot stays empty until an operator redeploys it, after a cancelled redeployment or a refused first launch. */
    held: z.literal(true).optional(),
    stop: z
      .enum(['pending', 'complete'])
      .optional()
      .describe(
        'Set if an operator has stopped the program. It is `complete` when the program is down, and its disk has the stop.',
      ),
    /** The runner's id for the machine, such as a process id. */
    machine: z.string().optional(),
    /** The reason for a `dead` or `failed` state. */
    reason: z.string().optional(),
    /** Milliseconds since the last report. */
    heardAgoMs: z.number().optional(),
    /** A report is overdue. The node may be paused, partitioned or dead. */
    silent: z.literal(true).optional(),
    /** The ring members that suspect this node or consider it dead, and when the first one reported that. */
    suspectedBy: z.array(SlotName).optional(),
    suspectedSinceMs: z.number().optional(),
    lamport: z.number().optional(),
    dhtNodes: z.int().optional(),
    index: IndexStatus.optional(),
    appliedFaults: AppliedFaults.optional(),
    faultAgesMs: FaultAges.optional(),
    kernel: KernelFacts.optional(),
    traffic: NodeTraffic.optional(),
    instance: InstanceCounters.optional(),
    ringRole: z.enum(['follower', 'candidate', 'leader']).optional(),
    term: z.int().optional(),
    tags: Tags.optional().describe('The tags that the node’s program has printed.'),
    client: RunningClient.optional(),
    strategy: StrategyStatus.optional(),
    program: ProgramStatus.optional(),
    /** Honest peers report it if the spec sets `reputation` or has attackers. */
    tally: ReputationTally.optional(),
    torrents: z.array(TorrentHolding),
  })
  .meta({ id: 'Node', description: 'A slot and its current machine.' });
export type NodeView = z.infer<typeof NodeView>;

export const ClusterView = z
  .object({
    name: ClusterName,
    uid: ClusterUid,
    state: z.enum(['active', 'deleting']),
    /** As it was declared. A request that sends it back changes nothing. */
    spec: ClusterSpec,
    specVersion: z.int().describe('The version of `spec`. It starts at 1, and grows with each change.'),
    owner: Owner.optional(),
    run: RunSettings.optional(),
    shaping: Shaping.optional().describe('The value of the spec, or else the runner’s choice at the start.'),
    orphanMs: z
      .int()
      .describe(
        'The value of the spec, or else the runner’s default. That default does not end the programs of a lasting cluster.',
      ),
    pullsImages: z.literal(true).optional().describe('Set if a group’s new image needs no new machines.'),
    createdAtMs: z.number(),
    lease: LeaseView,
    reportDelayMs: z
      .int()
      .optional()
      .describe(
        'Set while the control API is overloaded: how late the reports and the commands of the peers are.',
      ),
    update: UpdateView.optional().describe(
      'The latest rolling update, while it runs, or if it has failed and its work is not done.',
    ),
    missing: z
      .array(SlotName)
      .optional()
      .describe(
        'Set if a lasting cluster lacks programs that its spec declares, and no update is adding them.',
      ),
    missingImages: z
      .array(z.object({ image: z.string(), slots: z.array(SlotName) }))
      .optional()
      .describe(
        'The images that their registry or Docker has deleted, each with the nodes that healing could not start.',
      ),
    members: z.record(GroupName, MembersView).optional().describe('For each group with `members`.'),
    olderStore: z
      .object({
        message: z.string(),
        awaitsSpec: z.boolean().describe('Whether Skep changes no node until a request applies a spec.'),
      })
      .optional()
      .describe(
        'Set if a disk has shown that the store is an older copy, until the next request that applies a spec.',
      ),
    olderAgents: z
      .array(SlotName)
      .optional()
      .describe(
        'The programs whose machines have an earlier version or build of Skep than a new machine gets. They are not outdated, ' +
          'so only an update that selects them replaces them.',
      ),
    format: z
      .int()
      .optional()
      .describe('The format of the cluster’s rows in the store, if its spec has raised that above 2.'),
    oldestVersion: z.string().optional().describe('With `format`: the first version of Skep that reads it.'),
    newerAmi: z
      .object({ id: z.string(), slots: z.array(SlotName) })
      .optional()
      .describe(
        'Set if the last deployment has found a newer default AMI than the machines of `slots` have. They are not outdated, ' +
          'so only an update that selects them replaces them.',
      ),
    nodes: z.array(NodeView),
  })
  .meta({ id: 'Cluster' });
export type ClusterView = z.infer<typeof ClusterView>;

export const NewNode = z
  .strictObject({
    group: GroupName.default(OTHERS).describe(
      'The group that the node joins: `bootstrap`, `index`, a group of the spec, or `others` for a plain peer. A new ' +
        'bootstrap node starts to vote once it serves and has the ring’s configuration.',
    ),
    slot: SlotName.optional().describe(
      'A node of that group that is `missing`. It returns with its disk, unless its group has `members`. By default, the first such node, or else a new name.',
    ),
    force: z
      .boolean()
      .optional()
      .describe('In a group with `members`, skips `join`, and lets the node start on its earlier disk.'),
    /** Bootstrap slots through which the node joins the DHT. Default: all of them. */
    bootstrap: z.array(SlotName).min(1).optional(),
    startsWith: SlotName.optional().describe(
      'A node that was just added. The programs of both wait until both have machines, so each knows the other at its start.',
    ),
  })
  .refine(({ group, bootstrap }) => group !== 'bootstrap' || bootstrap === undefined, {
    path: ['bootstrap'],
    message: 'a bootstrap node always joins through the whole ring: omit the bootstrap field',
  })
  .meta({ id: 'NewNode' });
export type NewNode = z.infer<typeof NewNode>;

/** A seed and the source of its content: a directory on its machine, a URL, or a random seed. */
export const Seed = z
  .union([
    z.strictObject({ slot: SlotName, contentRoot: z.string().min(1).max(4096) }),
    /** For single-file torrents only. The URL may be signed, so only this machine receives it. */
    z.strictObject({ slot: SlotName, contentUrl: z.url({ protocol: /^https?$/ }).max(4096) }),
    /** For single-file torrents only. The machine generates the file with `generateFile` of host/. */
    z.strictObject({ slot: SlotName, contentSeed: z.string().min(1).max(4096) }),
  ])
  .meta({ id: 'Seed' });
export type Seed = z.infer<typeof Seed>;

/** A torrent to distribute. Seeds have the content, and leeches receive the magnet link. */
export const NewTorrent = z
  .strictObject({
    /** The .torrent file, in base64. */
    metainfo: z.base64().max(14_000_000),
    seeds: z.array(Seed).min(1),
    /** `all`: every peer that is not a seed, including peers added later. */
    leeches: z.union([z.literal('all'), z.array(SlotName)]).default('all'),
  })
  .meta({ id: 'NewTorrent' });
export type NewTorrent = z.infer<typeof NewTorrent>;

const RateLimit = z.int().min(0).default(0);

export const TorrentSettings = z
  .strictObject({
    stopped: z.boolean().default(false).describe('A stopped torrent keeps its data, but transfers nothing.'),
    uploadBytesPerSecond: RateLimit.describe('Max upload rate. 0 means unlimited.'),
    downloadBytesPerSecond: RateLimit.describe('Max download rate. 0 means unlimited.'),
  })
  .meta({ id: 'TorrentSettings' });
export type TorrentSettings = z.infer<typeof TorrentSettings>;

/** Converts the limits for p2p-core, where Infinity means unlimited. */
export function rateLimitsOf(settings: Omit<TorrentSettings, 'stopped'>) {
  return {
    uploadBytesPerSecond: settings.uploadBytesPerSecond || Infinity,
    downloadBytesPerSecond: settings.downloadBytesPerSecond || Infinity,
  };
}

export const TorrentView = z
  .object({
    infoHash: z.string(),
    name: z.string(),
    magnet: z.string(),
    lengthBytes: z.number(),
    seeds: z.array(SlotName),
    leeches: z.union([z.literal('all'), z.array(SlotName)]),
    settings: TorrentSettings.optional().describe(
      'The limits apply to each node. Absent until they are set.',
    ),
    importId: z
      .number()
      .optional()
      .describe('Grows with each import. A node reports it once it has verified its copy again.'),
    warnings: z.array(z.string()).optional().describe('Only in the response to an import: what it left out.'),
  })
  .meta({ id: 'Torrent' });
export type TorrentView = z.infer<typeof TorrentView>;
