/** The stored rows of a cluster. Each row type has a table, with keys `cluster/<uid>/<table>/<id>`. */
import type {
  ClusterSpec,
  Edge,
  FaultView,
  MachinePlacement,
  NewUpdate,
  NodeState,
  OldProgram,
  ProgramChange,
  RedeploymentView,
  Revision,
  RingConfiguration,
  Role,
  Script,
  Seed,
  SelfTestResult,
  Sizes,
  Tags,
  TorrentSettings,
  UpdateView,
  WorkloadState,
} from '@skep/contract';
import type { SlotPlace } from '../ports/launcher.ts';
import type { Actor, LeaseHolder } from './actor.ts';

export interface AboutRow {
  readonly name: string;
  readonly uid: string;
  readonly spec: ClusterSpec;
  readonly state: 'active' | 'deleting';
  readonly createdAtMs: number;
  /** The ordinal of the next slot with the role `peer`, which programs have too. Ordinals are never reused. */
  readonly nextPeer: number;
  /** Missing before the first bootstrap slot is added. */
  readonly nextBootstrap?: number;
  /** Missing before the first index slot is added. */
  readonly nextIndex?: number;
  /** Missing before the first fault. */
  readonly nextFault?: number;
  /** The number of addresses that moves have used. Missing before the first move. */
  readonly moves?: number;
  /** For each group, the settings of the node that was upgraded last. A node that joins starts with them. */
  readonly upgrades?: readonly { readonly group: string; readonly program: ProgramChange }[];
  /** The edges that a random topology has got since the start. */
  readonly addedEdges?: readonly Edge[];
  readonly workload?: WorkloadState;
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

export interface SlotRow {
  readonly slot: string;
  readonly role: Role;
  readonly ordinal: number;
  /** Use addresses.ts to find the address of the slot's current machine. */
  readonly addresses: SlotPlace;
  /** The IP address after the latest move. `addresses` keeps the first one, so that no other slot gets that. */
  readonly movedTo?: string;
  /** The current generation. Older ones are fenced: they can no longer act for the slot. */
  readonly generation: number;
  /** The bootstrap slots through which this slot's node joins the DHT. Missing means all of them. */
  readonly bootstrap?: readonly string[];
  /** Set if the peer has joined together with earlier ones: the ordinal of the first of them. */
  readonly joinedWith?: number;
  /** The settings in which the slot's program differs from its group. */
  readonly program?: ProgramChange;
  /** The latest tags of the slot's program. Commands use `ClusterState.publishedTags`. */
  readonly tags?: Tags;
  /** The slot stays empty until an operator redeploys it, after a cancelled redeployment or a refused first launch. */
  readonly held?: true;
  /** The slot is being removed, so it gets no more launches or redeployments. */
  readonly leaving?: true;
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
  /** The machine starts with an empty disk instead of its predecessor's data. */
  readonly emptyDisk?: true;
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

/** A new machine that a rolling update watches until it is healthy. */
export interface StartingMachine {
  /** For example `peer-1@2`. */
  readonly name: string;
  /** Set if only the program restarts: the id of the fault that stops it. */
  readonly stopFault?: string;
  /** The start of its time limit. */
  readonly sinceMs: number;
  /** The downloaded bytes at that time. */
  readonly haveBytes?: number;
  /** The number of the machine's failed starts before the update began to watch it. */
  readonly failedStarts: number;
  /** The number of the first start of its program that the update has seen. */
  readonly firstProgramStart?: number;
  readonly readySinceMs?: number;
  /** The number of its program's starts at that time. */
  readonly programStarts?: number;
}

/** The cluster's latest rolling update. */
export interface UpdateRow extends Omit<UpdateView, 'starting'> {
  /** Missing if a deployment has started the update. */
  readonly request?: NewUpdate;
  /** The update replaces every outdated machine of these pools. Empty if it has a fixed list of machines. */
  readonly pools: readonly string[];
  readonly starting: readonly StartingMachine[];
  /** Slots whose new machine has died after it had become healthy. */
  readonly diedOnce: readonly string[];
  /** The nodes that a deployment must still add, and the slots that it must still remove. */
  readonly add: Sizes;
  readonly remove: readonly string[];
  /** When the update last made progress, or stopped. */
  readonly changedAtMs: number;
  /** Set if the update has stopped by itself. `machine` is the one that did not become healthy. */
  readonly failure?: { readonly machine?: string };
}

/** What deployments have made of the cluster. Missing until one changes it. */
export interface DeclarationRow {
  /** Identifies the latest deployment. */
  readonly declaredAtMs: number;
  /** The id of its update, if it needed one. */
  readonly update?: number;
  readonly sizes: Sizes;
  /** The slots that deployments have added. Only these and the initial ones leave when a size shrinks. */
  readonly addedSlots: readonly string[];
  /** The machines whose programs still have the settings of an earlier deployment. */
  readonly oldPrograms: readonly { readonly machines: readonly string[]; readonly program: OldProgram }[];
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
}

/** One part of a large .torrent file. */
export interface MetainfoPartRow {
  readonly infoHash: string;
  readonly part: number;
  readonly base64: string;
}

export interface FaultRow extends FaultView {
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
  /** Keys of the tested machines, by role and ordinal. Keys are short, so 10,000 fit in one stored row. */
  readonly machines: readonly string[];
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
  readonly kind: 'kill' | 'launch' | 'pause' | 'resume' | 'stop';
  /** Makes a kill simulate a power failure, which loses unsynced data. */
  readonly power?: true;
  /** For a launch, the end of the back-off. For a stop, the deadline for the machine to exit on its own. */
  readonly notBeforeMs: number;
}

export interface Tables {
  about: AboutRow;
  lease: LeaseRow;
  ring: RingConfiguration;
  baseRevision: Revision;
  update: UpdateRow;
  declaration: DeclarationRow;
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
