/** The stored rows of a cluster. Each row type has a table, with keys `cluster/<uid>/<table>/<id>`. */

import type {
  ClusterWideSpec,
  DesiredState,
  DiskAssignment,
  Edge,
  EmptyData,
  FaultView,
  LastNumbers,
  MachinePlacement,
  Member,
  NewUpdate,
  NodeState,
  Ownership,
  RedeploymentView,
  Revision,
  RingConfiguration,
  Role,
  RunnerSettings,
  Script,
  Seed,
  SelfTestResult,
  Tags,
  TorrentSettings,
  UpdateView,
  Volume,
  WorkloadState,
} from '@skep/contract';
import type { SlotPlace } from '../ports/launcher.ts';
import type { Actor, LeaseHolder } from './actor.ts';

export interface AboutRow extends Ownership, RunnerSettings {
  readonly name: string;
  readonly uid: string;
  /** The latest spec, as it was declared. For the settings of a slot, see groups.ts. */
  readonly spec: ClusterWideSpec;
  readonly specVersion: number;
  /** The latest deployment: the time that identifies it, and its update if it needed one. */
  readonly deployment?: { readonly declaredAtMs: number; readonly update?: number };
  readonly state: 'active' | 'deleting';
  /** When the user has asked to delete the cluster together with its disks. */
  readonly deletesDisksAtMs?: number;
  /** See `Disk`. */
  readonly project?: string | undefined;
  readonly createdAtMs: number;
  readonly lastNumbers: LastNumbers;
  /** The highest `batch` so far. */
  readonly lastBatch: number;
  /** Missing before the first fault. */
  readonly nextFault?: number;
  /** The number of addresses that moves have used. Missing before the first move. */
  readonly moves?: number;
  /** The edges with which a random topology has started. Missing as long as they follow from the spec. */
  readonly firstEdges?: readonly Edge[];
  /** The edges that a random topology has got since the start. */
  readonly addedEdges?: readonly Edge[];
  readonly workload?: WorkloadState;
  /** Set while a run uses this lasting cluster. */
  readonly runKey?: string;
  /** Set once the programs may see the file `SKEP_START`. */
  readonly hasStarted?: true;
  /** Infohashes that searches hide. Missing before the first block. */
  readonly blocked?: readonly string[];
}

export interface LeaseRow {
  /** 0 before the first lease. */
  readonly term: number;
  /** Missing before the first lease. */
  readonly holder?: LeaseHolder;
  readonly untilMs: number;
}

export type { SlotPlace };

export interface SlotRow extends Member {
  readonly role: Role;
  /** Numbers the attackers of all groups, from 0. It decides their spare addresses. */
  readonly attackerIndex?: number;
  /** Use addresses.ts to find the address of the slot's current machine. */
  readonly addresses: SlotPlace;
  /** Set for a bootstrap slot whose Elastic IP has another number than its name. It has the number also in a closed cluster. */
  readonly addressNumber?: number;
  /** The slot's Elastic IP, once a launch has returned it. */
  readonly elasticIp?: string | undefined;
  /** The IP address after the latest move. `addresses` keeps the first one, so that no other slot gets that. */
  readonly movedTo?: string;
  /** The current generation. Older ones are fenced: they can no longer act for the slot. */
  readonly generation: number;
  /** The bootstrap slots through which this slot's node joins the DHT. Missing means all of them. */
  readonly bootstrap?: readonly string[];
  /** The version of the spec whose settings the slot's machines get. Healing never changes it. */
  readonly specVersion: number;
  /** Set for a node from `skep nodes add`, until a higher count adopts it. */
  readonly isAddedByHand?: true;
  /** Numbers the sets of slots that were created together. The first slots of a cluster have 0. */
  readonly batch: number;
  /** The latest stop or start of the slot's program. */
  readonly desired?: DesiredState | undefined;
  /** The latest tags of the slot's program. Commands use `ClusterState.publishedTags`. */
  readonly tags?: Tags;
  /** The slot stays empty until an operator redeploys it, after a cancelled redeployment or a refused first launch. */
  readonly held?: true;
  /** The slot is being removed, so it gets no more launches or redeployments. */
  readonly leaving?: true;
}

/** A program's slot that has left. If its name returns, it continues with the next generation. */
export interface RemovedSlotRow extends Pick<SlotRow, 'slot' | 'generation' | 'desired'> {
  /** They stay reserved as long as the slot has a disk. The data of other nodes may name them, and they decide the disk's zone. */
  readonly addresses?: SlotPlace;
}

/** Says that a slot has a disk, so that Skep notices its loss. The runner records which disk that is. */
export interface DiskRow {
  readonly slot: string;
  /** The first generation that has joined with this disk. It is 0 if an earlier cluster has used the disk. */
  readonly usedSince?: number;
  /** Set by each launch on a runner with volumes. */
  readonly volume?: Volume;
  /** The largest size that such a launch has asked for. */
  readonly askedGiB?: number;
  /** Set until the runner has recorded the slot's new disk. The slot launches nothing meanwhile. */
  readonly restore?: PendingRestore;
  /** The new disk, from then until a launch has succeeded with it. */
  readonly restoredId?: string;
}

/** The part of one slot in a restore. restore.ts has the steps. */
export interface PendingRestore extends Pick<DiskAssignment, 'id' | 'isEmpty' | 'replaces'> {
  /** The slots with the same number all stop before any starts. */
  readonly batch: number;
  /** The slot's addresses in the zone of the new disk. */
  readonly addresses: SlotPlace;
  readonly leavesZone?: string;
  readonly isForced: boolean;
  /** Set once the slot has a new generation, which waits for the disk. */
  readonly hasBegun?: true;
}

/** One generation of a slot. */
export interface MachineRow {
  readonly slot: string;
  readonly generation: number;
  readonly attempt: number;
  readonly state: NodeState;
  readonly reason?: string;
  /** Hash of the agent's token. Missing until the current attempt joins. */
  readonly tokenSha256?: string;
  /** The name that the launcher assigned to the machine. */
  readonly name?: string;
  /** The IP address that the launch of the current attempt returned, if the slot has none. */
  readonly host?: string;
  /** The public address of the current attempt, in the cluster of a stack. */
  readonly publicHost?: string;
  /** The launcher's own record of the current attempt. See `LaunchedMachine`. */
  readonly trace?: string;
  /** When the current attempt was created, launched or joined, whichever happened last. */
  readonly sinceMs: number;
  /** Sequence number of the last event accepted from this machine. */
  readonly eventsTaken: number;
  /** Lamport time of that event, or of a later report with new tags. */
  readonly eventLamport?: number;
  /** When the machine's newest event happened. No later event gets an earlier time. */
  readonly eventAtMs?: number;
  /** The launcher has confirmed that no attempt of this machine is running or can still start. */
  readonly gone: boolean;
  /** This machine has started its program. */
  readonly hasStarted?: true;
  /** This machine or an earlier one of the slot has served. */
  readonly hasServed?: true;
  /** The machine starts with an empty disk instead of its predecessor's data. */
  readonly emptyDisk?: true;
  /** See `DiskUsage`. It is stored because a plan must work without the reports. */
  readonly emptyData?: EmptyData;
  /** Whether a secret has got another value since this machine read it. Nothing about the values is stored. */
  readonly hasOldSecrets?: boolean;
  /** Placement of the current attempt. */
  readonly placement?: MachinePlacement;
  /** The revision of the current attempt. Missing until its launch has returned. */
  readonly revision?: Revision;
  /** Counts the attempts that got a machine but never joined, and describes the latest. */
  readonly failedStarts?: { readonly count: number; readonly attempt: number; readonly reason: string };
  /** Times of the first and the latest rejected request to replace this machine. */
  readonly asked?: { readonly sinceMs: number; readonly lastMs: number };
}

export interface RedeploymentRow extends Omit<RedeploymentView, 'askedBy'> {
  readonly askedBy: Actor;
}

/** The facts about a node that last through the phases of a rolling update. */
export interface NodeFacts {
  /** Its program has not been ready since the update began. Such programs get the new version together. */
  readonly notReady?: true | undefined;
  /** Its old program was running, so the new one must not exit, even with 0. */
  readonly isServer?: true | undefined;
  /** Its new machine has died after it had become healthy. */
  readonly diedOnce?: true | undefined;
  /** Its program must stay down, because its group stops together. See updates/together.ts. */
  readonly isHeld?: true | undefined;
  /** See `PlannedChange`. */
  readonly givenUp?: true | undefined;
  /** An operator has added the node, and the spec now counts it. */
  readonly toAdopt?: true | undefined;
  /**
   * It is among the latest removed nodes, until they are gone and the rest of their group has stayed ready for a while.
   * This is not a phase, because a rollback continues the wait, and may add the node again meanwhile.
   */
  readonly inRemovalBatch?: true | undefined;
  /** The generations whose programs did not end within `stopGracePeriod`. */
  readonly killed?: readonly number[] | undefined;
}

/** The phase of a node in a rolling update. updates/progress.ts has the diagram. */
export type NodePhase =
  | { readonly phase: 'idle' | 'to-remove' }
  | { readonly phase: 'to-add'; readonly group: string }
  | { readonly phase: 'removed'; readonly group: string }
  | { readonly phase: 'pending'; readonly generation: number }
  | StartingMachine
  | { readonly phase: 'done'; readonly generation: number };

export type NodeRecord = { readonly slot: string } & NodePhase & NodeFacts;

/** A new machine that a rolling update watches until it is healthy. */
export interface StartingMachine {
  readonly phase: 'starting';
  readonly generation: number;
  /** Set if only the program restarts. */
  readonly isRestart?: true;
  /** Set for a program that was not ready before its update. Other groups do not wait for it. */
  readonly wasDown?: true;
  /** Set for a program that has become healthy in this update, and is failing again. */
  readonly wasHealthy?: true;
  /** Set if its program has crashed after it had become healthy. It must now stay ready for this long, without another crash. */
  readonly minReadyMs?: number;
  /** The start of its time limit. */
  readonly sinceMs: number;
  /** The downloaded bytes at that time. */
  readonly haveBytes?: number;
  /** The number of the machine's failed starts before the update began to watch it. */
  readonly failedStarts: number;
  /** How often its program had failed when the update first saw it. */
  readonly earlierFailures?: number;
  readonly readySinceMs?: number;
  /** The number of its program's starts at that time. */
  readonly programStarts?: number;
}

/** The cluster's latest rolling update. */
export interface UpdateRow
  extends Pick<UpdateView, 'id' | 'state' | 'startedAtMs' | 'endedAtMs' | 'warnings' | 'message' | 'log'> {
  /** Whether it updates every outdated node. Otherwise it replaces only the selected ones, or none. */
  readonly takesOutdated: boolean;
  /** See `PlannedChange`. */
  readonly only?: readonly string[] | undefined;
  /** Missing if a spec has started the update. */
  readonly request?: NewUpdate;
  /**
   * One `NodeRecord` for each node. Use updates/records.ts to read and change them. Each slot has an index into
   * `records`, and equal records are stored once, so that 10,000 nodes fit into this row.
   */
  readonly nodes: {
    readonly slots: Readonly<Record<string, number>>;
    readonly records: readonly (NodePhase & NodeFacts)[];
  };
  /** The `batch` of the slots that the update adds. */
  readonly batch?: number;
  /** The groups that get their new nodes before all other work, because the group may need those for its quorum. */
  readonly firstGroups: readonly string[];
  /** The group of the nodes that are `inRemovalBatch`. */
  readonly shrinkingGroup?: string | undefined;
  /** Since when the rest of that group has been ready without those nodes. */
  readonly survivedSinceMs?: number;
  /** When the update last made progress, or stopped. */
  readonly changedAtMs: number;
  /** Set if the update has stopped by itself. */
  readonly failure?: UpdateFailure;
}

export interface UpdateFailure {
  /**
   * - `machine`, `program`: a new machine or its program did not become healthy.
   * - `removal`: an operator has removed or stopped a new node that was not ready.
   * - `download`: a node could not download the new image or files.
   * - `data`: the update would lose data.
   * - `deadline`: the update has waited too long for its next step.
   */
  readonly cause: 'machine' | 'program' | 'removal' | 'download' | 'data' | 'deadline';
  readonly message: string;
  /** For the first two causes: the name of that machine. */
  readonly machine?: string;
}

export interface TorrentRow {
  readonly infoHash: string;
  readonly name: string;
  readonly magnet: string;
  /** 0 for an imported magnet link. */
  readonly lengthBytes: number;
  /** The .torrent file in base64. Missing if it is split into parts, and for an imported magnet link. */
  readonly metainfo?: string;
  /** Number of `MetainfoPartRow`s that hold the .torrent file. */
  readonly metainfoParts?: number;
  readonly seeds: readonly Seed[];
  readonly leeches: 'all' | readonly string[];
  readonly settings?: TorrentSettings;
  /** Set for an imported torrent. It starts at the wall time, so it also grows if the torrent was removed. */
  readonly importId?: number;
  /** The control API has a lasting copy of the content, and gives it to the peers again. */
  readonly isKept?: true;
  /** Set if a run has added it to a lasting cluster. */
  readonly runKey?: string | undefined;
}

/** One part of a large .torrent file. */
export interface MetainfoPartRow {
  readonly infoHash: string;
  readonly part: number;
  readonly base64: string;
}

export interface FaultRow extends FaultView {
  /** Set if a run has injected it into a lasting cluster. */
  readonly runKey?: string;
  /** The machines that a pause fault pauses. */
  readonly machines?: readonly Attempt[];
  /** The keys of the machines whose agents apply the fault to their programs. */
  readonly programs?: readonly string[];
  /** Machines still to kill, pause, resume or restart, because they did not fit in earlier commits. */
  readonly left?: readonly Attempt[];
}

/** A run of the self-tests. */
export interface TestRow {
  readonly id: string;
  readonly state: 'running' | 'done';
  readonly startedAtMs: number;
  readonly untilMs: number;
  /** Runs instead of the built-in checks. */
  readonly script?: Script;
  /** Keys of the tested machines, in the order of their slots. Keys are short, so 10,000 fit in one stored row. */
  readonly machines: readonly string[];
  /** Keys of the machines that should be tested too, but do not serve. */
  readonly absent: readonly string[];
}

/** One machine's result in a self-test run. */
export interface TestResultRow extends Omit<SelfTestResult, 'checks'> {
  /** The id of the run. */
  readonly test: string;
  readonly checks: readonly SelfTestResult['checks'][number][];
}

/** One attempt to launch a generation of a slot. */
export interface Attempt {
  readonly slot: string;
  readonly generation: number;
  readonly attempt: number;
}

/** A pending launcher action. The reconciler performs it and then removes the row. */
export interface EffectRow extends Attempt {
  readonly kind: 'delete-disk' | 'kill' | 'launch' | 'pause' | 'resume' | 'stop';
  /** The disk that a `delete-disk` deletes. An outdated store may repeat the effect, and must not delete a newer disk. */
  readonly diskId?: string;
  /** Makes a kill simulate a power failure, which loses unsynced data. */
  readonly power?: true;
  /** Lets a stop end without the runner's proof. An operator has asked for that. */
  readonly isForced?: true;
  /** For a launch, the end of the back-off. For a stop, the deadline for the machine to exit on its own. */
  readonly notBeforeMs: number;
}

export interface Tables {
  about: AboutRow;
  lease: LeaseRow;
  ring: RingConfiguration;
  baseRevision: Revision;
  update: UpdateRow;
  earlierSpecs: ClusterWideSpec;
  removedSlots: RemovedSlotRow;
  disks: DiskRow;
  slots: SlotRow;
  machines: MachineRow;
  redeployments: RedeploymentRow;
  torrents: TorrentRow;
  effects: EffectRow;
  faults: FaultRow;
  tests: TestRow;
  testResults: TestResultRow;
  metainfoParts: MetainfoPartRow;
}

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
