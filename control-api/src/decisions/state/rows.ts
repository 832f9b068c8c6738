/**
 * The stored rows of a cluster. Each row type has a table, with keys `cluster/<uid>/<table>/<id>`.
 *
 * Skep validates each row that it reads, so a stricter rule here would lock users out of what they have stored.
 */

import {
  Address,
  AgentVersion,
  ClusterSpec,
  ClusterView,
  type ClusterWideSpec,
  DesiredState,
  DiskAssignment,
  Edge,
  EmptyData,
  FaultView,
  MachinePlacement,
  NewUpdate,
  NodeState,
  PinsByVersion,
  RedeploymentView,
  Revision,
  type RingConfiguration,
  RingMember,
  Role,
  Script,
  Seed,
  SelfTestResult,
  Tags,
  TorrentSettings,
  Trouble,
  UpdateView,
  Volume,
  WorkloadState,
} from '@skep/contract';
import * as z from 'zod';
import type { SlotPlace as LauncherPlace } from '../../ports/launcher.ts';
import { Actor, LeaseHolder } from './actor.ts';
import { Departure, MembershipRow } from './membership-row.ts';

const names = z.array(z.string()).readonly();
const StoredSpec: z.ZodType<ClusterWideSpec> = ClusterSpec;

export type SlotPlace = LauncherPlace;
export const SlotPlace: z.ZodType<SlotPlace> = z.object({
  listen: Address.partial({ host: true }),
  ringPort: z.number(),
  healthPort: z.number(),
});

/** Unlike the configuration that agents get, this has no members in a cluster without a ring. */
const RingRow: z.ZodType<RingConfiguration> = z.object({ version: z.number(), members: z.array(RingMember) });

export const AboutRow = ClusterView.pick({
  owner: true,
  run: true,
  shaping: true,
  orphanMs: true,
  pullsImages: true,
  format: true,
}).extend({
  name: z.string(),
  uid: z.string(),
  /** The latest spec, as it was declared. For the settings of a slot, see groups.ts. */
  spec: StoredSpec,
  specVersion: z.number(),
  /** The latest deployment: the time that identifies it, its update if it needed one, and the version of the spec before it. */
  deployment: z
    .object({ declaredAtMs: z.number(), update: z.number().optional(), fromVersion: z.number().optional() })
    .optional(),
  /** When a request has last applied a spec, also an unchanged one. */
  appliedAtMs: z.number().optional(),
  /** Set if a disk has had a later record of its group than the store. `recordAtMs` is the time of that record. */
  laterRecord: z.object({ slot: z.string(), recordAtMs: z.number(), foundAtMs: z.number() }).optional(),
  /** The latest earlier version of the spec whose update had succeeded. */
  provenVersion: z.number().optional(),
  /** For each stored version of the spec. */
  imagePins: PinsByVersion.optional(),
  /** The images that the registry or the engine has lacked at the latest check. */
  missingImages: names.optional(),
  state: z.enum(['active', 'deleting']),
  /** When the user has asked to delete the cluster together with its disks. */
  deletesDisksAtMs: z.number().optional(),
  /** See `Abilities`. A cluster of 0.2.0 lacks it, because its nodes may keep their data in the shared folder. */
  overlaysStartFolder: z.literal(true).optional(),
  /** See `Disk`. */
  project: z.string().optional(),
  /** By version of the spec, the PATH of the command that has applied it. It is no part of the spec, so it outdates no node. */
  searchPaths: z.record(z.string(), z.string()).optional(),
  createdAtMs: z.number(),
  lastNumbers: z.record(z.string(), z.number()).readonly(),
  /** The highest `batch` so far. */
  lastBatch: z.number(),
  /** Missing before the first fault. */
  nextFault: z.number().optional(),
  /** The number of addresses that moves have used. Missing before the first move. */
  moves: z.number().optional(),
  /** The edges with which a random topology has started. Missing as long as they follow from the spec. */
  firstEdges: z.array(Edge).readonly().optional(),
  /** The edges that a random topology has got since the start. */
  addedEdges: z.array(Edge).readonly().optional(),
  workload: WorkloadState.optional(),
  /** Set while a run uses this lasting cluster. */
  runKey: z.string().optional(),
  /** Set once the programs may see the file `SKEP_START`. */
  hasStarted: z.literal(true).optional(),
  /** Infohashes that searches hide. Missing before the first block. */
  blocked: names.optional(),
});
export type AboutRow = Readonly<z.infer<typeof AboutRow>>;

export const LeaseRow = z.object({
  /** 0 before the first lease. */
  term: z.number(),
  /** Missing before the first lease. */
  holder: LeaseHolder.optional(),
  untilMs: z.number(),
});
export type LeaseRow = Readonly<z.infer<typeof LeaseRow>>;

export const SlotRow = z.object({
  slot: z.string(),
  group: z.string(),
  /** See `Member`. */
  numberInGroup: z.number(),
  role: Role,
  /** Numbers the attackers of all groups, from 0. It decides their spare addresses. */
  attackerIndex: z.number().optional(),
  /** Use addresses.ts to find the address of the slot's current machine. */
  addresses: SlotPlace,
  /** Set for a bootstrap slot whose Elastic IP has another number than its name. It has the number also in a closed cluster. */
  addressNumber: z.number().optional(),
  /** The slot's Elastic IP, once a launch has returned it. */
  elasticIp: z.string().optional(),
  /** The IP address after the latest move. `addresses` keeps the first one, so that no other slot gets that. */
  movedTo: z.string().optional(),
  /** The current generation. Older ones are fenced: they can no longer act for the slot. */
  generation: z.number(),
  /** The bootstrap slots through which this slot's node joins the DHT. Missing means all of them. */
  bootstrap: names.optional(),
  /** The version of the spec whose settings the slot's machines get. Healing never changes it. */
  specVersion: z.number(),
  /** Set for a node from `skep nodes add`, until a higher count adopts it. */
  isAddedByHand: z.literal(true).optional(),
  /** Numbers the sets of slots that were created together. The first slots of a cluster have 0. */
  batch: z.number(),
  /** The latest stop or start of the slot's program. */
  desired: DesiredState.optional(),
  /** The latest tags of the slot's program. Commands use `ClusterState.publishedTags`. */
  tags: Tags.optional(),
  /** The slot stays empty until an operator redeploys it, after a cancelled redeployment or a refused first launch. */
  held: z.literal(true).optional(),
  /** Set from the request that a member leaves its group, until its machine stops. */
  departure: Departure.optional(),
  /** The slot is being removed, so it gets no more launches or redeployments. */
  leaving: z.literal(true).optional(),
});
export type SlotRow = Readonly<z.infer<typeof SlotRow>>;

/** A program's slot that has left. If its name returns, it continues with the next generation. */
export const RemovedSlotRow = SlotRow.pick({ slot: true, generation: true, desired: true }).extend({
  /** They stay reserved as long as the slot has a disk. The data of other nodes may name them, and they decide the disk's zone. */
  addresses: SlotPlace.optional(),
});
export type RemovedSlotRow = Readonly<z.infer<typeof RemovedSlotRow>>;

/** The part of one slot in a restore. requests/restore.ts has the steps. */
export const PendingRestore = DiskAssignment.pick({ id: true, isEmpty: true, replaces: true }).extend({
  /** The slots with the same number all stop before any starts. */
  batch: z.number(),
  /** The slot's addresses in the zone of the new disk. */
  addresses: SlotPlace,
  leavesZone: z.string().optional(),
  isForced: z.boolean(),
  /** Whether the program is stopped afterwards. Without it, the program stays as it is. */
  isStopped: z.boolean().optional(),
  /** Set once the slot has a new generation, which waits for the disk. */
  hasBegun: z.literal(true).optional(),
});
export type PendingRestore = Readonly<z.infer<typeof PendingRestore>>;

/** Says that a slot has a disk, so that Skep notices its loss. The runner records which disk that is. */
export const DiskRow = z.object({
  slot: z.string(),
  /** The first generation that has joined with this disk. It is 0 if an earlier cluster has used the disk. */
  usedSince: z.number().optional(),
  /** Set by each launch on a runner with volumes. */
  volume: Volume.optional(),
  /** The largest size that such a launch has asked for. */
  askedGiB: z.number().optional(),
  /** Set until the runner has recorded the slot's new disk. The slot launches nothing meanwhile. */
  restore: PendingRestore.optional(),
  /** The new disk, from then until a launch has succeeded with it. */
  restoredId: z.string().optional(),
});
export type DiskRow = Readonly<z.infer<typeof DiskRow>>;

/** One generation of a slot. */
export const MachineRow = z.object({
  slot: z.string(),
  generation: z.number(),
  attempt: z.number(),
  state: NodeState,
  reason: z.string().optional(),
  /** Hash of the agent's token. Missing until the current attempt joins. */
  tokenSha256: z.string().optional(),
  /** Missing until the current attempt joins. */
  agent: AgentVersion.optional(),
  /** The name that the launcher assigned to the machine. */
  name: z.string().optional(),
  /** The IP address that the launch of the current attempt returned, if the slot has none. */
  host: z.string().optional(),
  /** The public address of the current attempt, in the cluster of a stack. */
  publicHost: z.string().optional(),
  /** The launcher's own record of the current attempt. See `LaunchedMachine`. */
  trace: z.string().optional(),
  /** The Kubernetes node of the current attempt. */
  kubernetesNode: z.string().optional(),
  /** The platform has taken this machine away, so its end says nothing about its program or its version. */
  wasEvicted: z.literal(true).optional(),
  /** An operator has killed this machine during an update, so its end says nothing about its version either. */
  wasKilled: z.literal(true).optional(),
  /** When the current attempt was created, launched or joined, whichever happened last. */
  sinceMs: z.number(),
  /** Sequence number of the last event accepted from this machine. */
  eventsTaken: z.number(),
  /** Lamport time of that event, or of a later report with new tags. */
  eventLamport: z.number().optional(),
  /** When the machine's newest event happened. No later event gets an earlier time. */
  eventAtMs: z.number().optional(),
  /** The launcher has confirmed that no attempt of this machine is running or can still start. */
  gone: z.boolean(),
  /** This machine has started its program. */
  hasStarted: z.literal(true).optional(),
  /** The reason for its program's latest failure during an update. See `explainFailure`. */
  lastFailure: z.object({ reason: z.string(), log: z.string() }).optional(),
  /** This machine or an earlier one of the slot has served. */
  hasServed: z.literal(true).optional(),
  /** The machine starts with an empty disk instead of its predecessor's data. */
  emptyDisk: z.literal(true).optional(),
  /** See `DiskUsage`. It is stored because a plan must work without the reports. */
  emptyData: EmptyData.optional(),
  /** Whether a secret has got another value since this machine read it. Nothing about the values is stored. */
  hasOldSecrets: z.boolean().optional(),
  /** Placement of the current attempt. */
  placement: MachinePlacement.optional(),
  /** The revision of the current attempt. Missing until its launch has returned. */
  revision: Revision.optional(),
  /** Counts the attempts that got a machine but never joined, and describes the latest. */
  failedStarts: z.object({ count: z.number(), attempt: z.number(), reason: z.string() }).optional(),
  /** Times of the first and the latest rejected request to replace this machine. */
  asked: z.object({ sinceMs: z.number(), lastMs: z.number() }).optional(),
});
export type MachineRow = Readonly<z.infer<typeof MachineRow>>;

/** The trouble that the journal has last recorded for a slot. The previous release ignores this table. */
export const TroubleRow = z.object({ slot: z.string(), generation: z.number(), trouble: Trouble });
export type TroubleRow = Readonly<z.infer<typeof TroubleRow>>;

export const RedeploymentRow = RedeploymentView.extend({
  askedBy: Actor,
});
export type RedeploymentRow = Readonly<z.infer<typeof RedeploymentRow>>;

/** The facts about a node that last through the phases of a rolling update. */
export const NodeFacts = z.object({
  /** Its program has not been ready since the update began. */
  notReady: z.literal(true).optional(),
  /** Its old program was running, so the new one must not exit, even with 0. */
  isServer: z.literal(true).optional(),
  /** The update has taken over from one that had just restarted this node, and will change it again. */
  wasStarting: z.literal(true).optional(),
  /** Its new machine has died after it had become healthy. */
  diedOnce: z.literal(true).optional(),
  /** Its program must stay down until the update releases it. See scheduler/take-down.ts. */
  isHeld: z.literal(true).optional(),
  /** An operator has added the node, and the spec now counts it. */
  toAdopt: z.literal(true).optional(),
  /**
   * It is among the latest removed nodes, until they are gone and the rest of their group has stayed ready for a while.
   * This is not a phase, because a rollback continues the wait, and may add the node again meanwhile.
   */
  inRemovalBatch: z.literal(true).optional(),
  /** The generations whose programs did not end within `stopGracePeriod`. */
  killed: z.array(z.number()).readonly().optional(),
});
export type NodeFacts = Readonly<z.infer<typeof NodeFacts>>;

/** A new machine that a rolling update watches until it is healthy. */
const StartingMachine = z.object({
  phase: z.literal('starting'),
  generation: z.number(),
  /** Set if only the program restarts. */
  isRestart: z.literal(true).optional(),
  /** Set for a program that was not ready before its update. Other groups do not wait for it. */
  wasDown: z.literal(true).optional(),
  /** Set for a program that has become healthy in this update, and is failing again. */
  wasHealthy: z.literal(true).optional(),
  /** Set if its program has crashed after it had become healthy. It must now stay ready for this long, without another crash. */
  minReadyMs: z.number().optional(),
  /** The start of its time limit. */
  sinceMs: z.number(),
  /** The downloaded bytes at that time. */
  haveBytes: z.number().optional(),
  /** The number of the machine's failed starts before the update began to watch it. */
  failedStarts: z.number(),
  /** How often its program had failed when the update first saw it. */
  earlierFailures: z.number().optional(),
  readySinceMs: z.number().optional(),
  /** The number of its program's starts at that time. */
  programStarts: z.number().optional(),
});
export type StartingMachine = Readonly<z.infer<typeof StartingMachine>>;

/** The phase of a node in a rolling update. scheduler/progress.ts has the diagram. */
const NodePhase = z.discriminatedUnion('phase', [
  z.object({ phase: z.enum(['idle', 'to-remove']) }),
  z.object({ phase: z.literal('to-add'), group: z.string() }),
  z.object({ phase: z.literal('removed'), group: z.string() }),
  z.object({ phase: z.literal('pending'), generation: z.number(), keepsMachine: z.literal(true).optional() }),
  StartingMachine,
  z.object({ phase: z.literal('done'), generation: z.number() }),
]);

const PackedRecord = NodePhase.and(NodeFacts);
export type NodeRecord = { readonly slot: string } & z.infer<typeof PackedRecord>;

export const UpdateFailure = z.object({
  /**
   * - `machine`, `program`: a new machine or its program did not become healthy.
   * - `removal`: an operator has removed or stopped a new node that was not ready.
   * - `download`: a node could not download the new image or files.
   * - `data`: the update would lose data.
   * - `deadline`: the update has waited too long for its next step.
   */
  cause: z.enum(['machine', 'program', 'removal', 'download', 'data', 'deadline']),
  message: z.string(),
  /** For the first two causes: the name of that machine. */
  machine: z.string().optional(),
  /** The output of the program's failed start. Without this field, the control API reads the machine's log. */
  log: z.string().optional(),
});
export type UpdateFailure = Readonly<z.infer<typeof UpdateFailure>>;

/** The cluster's latest rolling update. */
export const UpdateRow = UpdateView.pick({
  id: true,
  state: true,
  startedAtMs: true,
  endedAtMs: true,
  warnings: true,
  message: true,
  log: true,
}).extend({
  /** Whether it updates every outdated node. Otherwise it replaces only the selected ones, or none. */
  takesOutdated: z.boolean(),
  /** See `PlannedChange`. */
  only: names.optional(),
  /** Missing if a spec has started the update. */
  request: NewUpdate.optional(),
  /**
   * One `NodeRecord` for each node. Use update-records.ts to read and change them. Each slot has an index into
   * `records`, and equal records are stored once, so that 10,000 nodes fit into this row.
   */
  nodes: z.object({
    slots: z.record(z.string(), z.number()).readonly(),
    records: z.array(PackedRecord).readonly(),
  }),
  /** With `request.emptyDisk`: by slot, the disks whose deletion is approved. */
  oldDisks: z.record(z.string(), names).optional(),
  /** Set while the update brings back the nodes whose removal has made their group unready. It then fails with this message. */
  undoing: z.string().optional(),
  /** The `batch` of the slots that the update adds. */
  batch: z.number().optional(),
  /** The groups that get their new nodes before all other work, because the group may need those for its quorum. */
  firstGroups: names,
  /** The group of the nodes that are `inRemovalBatch`. */
  shrinkingGroup: z.string().optional(),
  /** Since when the rest of that group has been ready without those nodes. */
  survivedSinceMs: z.number().optional(),
  /** When the update last made progress, or stopped. */
  changedAtMs: z.number(),
  /** Set if the update has stopped by itself. */
  failure: UpdateFailure.optional(),
});
export type UpdateRow = Readonly<z.infer<typeof UpdateRow>>;

export const TorrentRow = z.object({
  infoHash: z.string(),
  name: z.string(),
  magnet: z.string(),
  /** 0 for an imported magnet link. */
  lengthBytes: z.number(),
  /** The .torrent file in base64. Missing if it is split into parts, and for an imported magnet link. */
  metainfo: z.string().optional(),
  /** Number of `MetainfoPartRow`s that hold the .torrent file. */
  metainfoParts: z.number().optional(),
  seeds: z.array(Seed).readonly(),
  leeches: z.union([z.literal('all'), names]),
  settings: TorrentSettings.optional(),
  /** Set for an imported torrent. It starts at the wall time, so it also grows if the torrent was removed. */
  importId: z.number().optional(),
  /** The control API has a lasting copy of the content, and gives it to the peers again. */
  isKept: z.literal(true).optional(),
  /** Set if a run has added it to a lasting cluster. */
  runKey: z.string().optional(),
});
export type TorrentRow = Readonly<z.infer<typeof TorrentRow>>;

/** One part of a large .torrent file. */
export const MetainfoPartRow = z.object({
  infoHash: z.string(),
  part: z.number(),
  base64: z.string(),
});
export type MetainfoPartRow = Readonly<z.infer<typeof MetainfoPartRow>>;

/** One attempt to launch a generation of a slot. */
export const Attempt = z.object({
  slot: z.string(),
  generation: z.number(),
  attempt: z.number(),
});
export type Attempt = Readonly<z.infer<typeof Attempt>>;

export const FaultRow = FaultView.extend({
  /** Set if a run has injected it into a lasting cluster. */
  runKey: z.string().optional(),
  /** The machines that a pause fault pauses. */
  machines: z.array(Attempt).readonly().optional(),
  /** The keys of the machines whose agents apply the fault to their programs. */
  programs: names.optional(),
  /** Machines still to kill, pause, resume or restart, because they did not fit in earlier commits. */
  left: z.array(Attempt).readonly().optional(),
});
export type FaultRow = Readonly<z.infer<typeof FaultRow>>;

/** A run of the self-tests. */
export const TestRow = z.object({
  id: z.string(),
  state: z.enum(['running', 'done']),
  startedAtMs: z.number(),
  untilMs: z.number(),
  /** Runs instead of the built-in checks. */
  script: Script.optional(),
  /** Keys of the tested machines, in the order of their slots. Keys are short, so 10,000 fit in one stored row. */
  machines: names,
  /** Keys of the machines that should be tested too, but do not serve. */
  absent: names,
});
export type TestRow = Readonly<z.infer<typeof TestRow>>;

/** One machine's result in a self-test run. */
export const TestResultRow = SelfTestResult.extend({
  /** The id of the run. */
  test: z.string(),
  checks: SelfTestResult.shape.checks.readonly(),
});
export type TestResultRow = Readonly<z.infer<typeof TestResultRow>>;

/** A pending launcher action. The reconciler performs it and then removes the row. */
export const EffectRow = Attempt.extend({
  kind: z.enum(['delete-disk', 'disk-aside', 'kill', 'launch', 'pause', 'resume', 'stop']),
  /** The disk that a `delete-disk` deletes. An outdated store may repeat the effect, and must not delete a newer disk. */
  diskId: z.string().optional(),
  /** Makes a kill simulate a power failure, which loses unsynced data. */
  power: z.literal(true).optional(),
  /** Lets a stop end without the runner's proof. An operator has asked for that. */
  isForced: z.literal(true).optional(),
  /** For a launch, the end of the back-off. For a stop, the deadline for the machine to exit on its own. */
  notBeforeMs: z.number(),
});
export type EffectRow = Readonly<z.infer<typeof EffectRow>>;

export const tableSchemas = {
  about: AboutRow,
  lease: LeaseRow,
  ring: RingRow,
  baseRevision: Revision,
  update: UpdateRow,
  earlierSpecs: StoredSpec,
  removedSlots: RemovedSlotRow,
  disks: DiskRow,
  memberships: MembershipRow,
  slots: SlotRow,
  machines: MachineRow,
  troubles: TroubleRow,
  redeployments: RedeploymentRow,
  torrents: TorrentRow,
  effects: EffectRow,
  faults: FaultRow,
  tests: TestRow,
  testResults: TestResultRow,
  metainfoParts: MetainfoPartRow,
};

export type Tables = { [T in keyof typeof tableSchemas]: Readonly<z.infer<(typeof tableSchemas)[T]>> };
export type TableName = keyof Tables;

/** The row id in single-row tables. */
export const SINGLE = 'one';

export function machineKey(slot: string, generation: number): string {
  return `${slot}@${generation}`;
}

export function metainfoPartKey(infoHash: string, part: number): string {
  return `${infoHash}/${digits(part)}`;
}

export function testResultKey(test: string, machine: string): string {
  return `${test}/${machine}`;
}

const digits = (number: number): string => String(number).padStart(7, '0');

/** The keys of a slot's effects sort in execution order. */
export function effectKey(effect: Attempt & Pick<EffectRow, 'kind'>): string {
  const { kind, slot, generation, attempt } = effect;
  return `${slot}/${digits(generation)}.${digits(attempt)}.${kind}`;
}
