/**
 * A launcher creates machines and confirms that they are gone, which means that they are not running and can
 * no longer start. A machine is identified by its token, a hash of the cluster UID, slot, generation and
 * attempt. At most one machine ever exists per token, even if several callers launch it or a caller retries.
 *
 * Each slot gets its IP address in one of two ways, and one cluster may have both:
 * - `allocate` returns a host for the slot. The slot then keeps that address, and each `LaunchRequest` names it.
 * - `allocate` returns no host for it, or the launcher has no `allocate`. Each machine of the slot then gets its
 *   own address, which `launch` returns as `host`.
 */

import type {
  Abilities,
  Address,
  AgentConfig,
  ClusterSpec,
  Disk,
  DiskAssignment,
  DiskOrder,
  DiskPreparation,
  DiskStore,
  MachinePlacement,
  NetworkOrder,
  OwnerRules,
  PlacementChoices,
  RestoreSource,
  Revision,
  Role,
  RoleCredentials,
  Volume,
} from '@skep/contract';
import { chooseDisk, ENGINE_PORT } from '@skep/contract';
import type { Compute } from '@skep/host';
import { toHex } from '@skep/host/bytes';

/** Identifies one attempt to launch a generation of a slot. */
export interface MachineRef {
  readonly clusterUid: string;
  readonly slot: string;
  readonly generation: number;
  readonly attempt: number;
  readonly token: string;
}

/** The addresses that a slot's machines listen on. They stay the same across generations. */
export interface SlotAddresses {
  readonly listen: Address;
  /** The ring and health ports are on `listen.host`. */
  readonly ringPort: number;
  readonly healthPort: number;
}

/** `listen` has no host if each machine gets its own address. */
export type SlotPlace = Omit<SlotAddresses, 'listen'> & Pick<LaunchRequest['config'], 'listen'>;

/** A slot that needs addresses. The runner uses one of the preferred `zones` if it can. */
export interface NewSlot {
  readonly role: Role;
  readonly group: string;
  readonly zones?: readonly string[] | undefined;
  /** Set for a slot with a disk: the IP addresses that the other slots of its group have so far. */
  readonly groupHosts?: readonly string[];
  /** Set if the slot has an earlier disk. The slot must get that zone, and should get that address. */
  readonly disk?: Pick<Disk, 'address' | 'zone'> | undefined;
}

export interface AllocateOptions {
  readonly clusterUid: string;
  /** An IP address that the cluster already has. */
  readonly clusterHost?: string | undefined;
  /** The IP addresses that disks record. Only the slot of such a disk should get one. */
  readonly diskHosts?: readonly string[];
  readonly ownHosts?: boolean;
  readonly shapesInKernel?: boolean;
  readonly slots: readonly NewSlot[];
}

export interface LauncherDisks extends DiskStore {
  /** Records on the slot's disk that it may have data. A runner that formats disks must implement it. Idempotent. */
  markUsed?(node: Pick<Disk, 'cluster' | 'slot'>): Promise<void>;
  /** Marks an unused disk as `replaced`. Idempotent. */
  setAside(disk: Disk): Promise<void>;
}

/** The steps of a restore on the runner. */
export interface DiskRestorer {
  /** The snapshots of the deployment's disks. */
  snapshots?(): Promise<readonly RestoreSource[]>;
  /** One result for each id. It has a `problem` unless the source exists, carries the deployment's tag and is usable. */
  sources(ids: readonly string[]): Promise<readonly RestoreSource[]>;
  /** Returns the ids of the new disks, in the same order. Reuses what an interrupted call has prepared. */
  prepare(disks: readonly DiskPreparation[]): Promise<readonly string[]>;
  /** Marks each new disk before its old ones. After an interruption a node then has two disks, which is safer than none. Idempotent. */
  assign(disks: readonly DiskAssignment[]): Promise<void>;
}

/** The ports of a machine that has its own IP address. */
export const slotPorts = { listen: { port: ENGINE_PORT }, ringPort: 6_882, healthPort: 6_883 } as const;

export interface LaunchRequest {
  readonly machine: MachineRef;
  /**
   * The agent's configuration. The launcher adds the directories. If the slot keeps no address, `listen`
   * has no host, and the launcher gives the agent its address in the environment variable `SKEP_ADDRESS`.
   */
  readonly config: Omit<
    AgentConfig,
    'listen' | 'dataDirectory' | 'diskDirectory' | 'ephemeralDirectory' | 'ephemeralRoot'
  > & {
    readonly listen: { readonly host?: string; readonly port: number };
  };
  /** The rules of the machine's cluster. */
  readonly rules: Pick<OwnerRules, 'endsWithControlApi' | 'protectsNodes'>;
  /** Whether the machine starts without the files of the slot's earlier machines. This never touches `disk`. */
  readonly emptyDisk?: boolean;
  /** Set if the slot has a disk, which outlives its machines. The launcher finds it with `diskFor`, or creates it. */
  readonly disk?: DiskOrder;
  /** Set in the cluster of a stack. */
  readonly network?: NetworkOrder;
  /** Instance type and zone. Runners without these concepts ignore it. */
  readonly placement?: MachinePlacement;
  /** All instance types and zones that the cluster allows. A runner may choose from them instead. */
  readonly choices?: PlacementChoices | undefined;
}

export interface LaunchedMachine {
  readonly machine: MachineRef;
  /** The runner's identifier for the machine: a pid, container ID or instance ID. */
  readonly name: string;
  /**
   * The machine's IP address, if its slot keeps none. It never changes, and another machine may get it
   * once this one has exited. `launch` must return it unless the machine has exited. `list` may omit it.
   */
  readonly host?: string;
  /** The machine's public address, if it has one and the request has `network`. */
  readonly publicHost?: string;
  /** Where the machine runs, if the runner chose from `choices`. */
  readonly placement?: MachinePlacement;
  /** Set by a launcher that records it. Otherwise it follows from `baseRevision` and the request. */
  readonly revision?: Revision;
  /** The slot's disk, on a runner with `hasVolumes`. */
  readonly volume?: Volume;
  /** Text that the control API stores for the launcher, which needs it to prove the end of a machine that has vanished. */
  readonly trace?: string;
  /** The Kubernetes node that runs the machine's pod. */
  readonly kubernetesNode?: string;
}

export interface StopOptions {
  readonly graceMs: number;
  readonly needsProof?: boolean;
  /** An operator accepts that the machine may still run. */
  readonly isForced?: boolean;
  /** See `LaunchedMachine`. */
  readonly trace?: string | undefined;
}

/** Confirmation that a machine is gone. */
export interface MachineExit {
  readonly machine: MachineRef;
  /** For example, `exit code 1` or `killed by SIGKILL`. */
  readonly evidence: string;
  /** Set if the platform or another person takes the machine away. It may still run for a while. */
  readonly isEvicted?: true;
  /** Set for an eviction that the machine has caused, by using more than its limit. That counts as a crash. */
  readonly exceededLimit?: true;
}

export type Eviction = Pick<MachineExit, 'isEvicted' | 'exceededLimit'>;

/** The machine may still run. The message is a sentence that says why the launcher cannot tell. */
export class EndUnconfirmed extends Error {
  override readonly name = 'EndUnconfirmed';
}

export type LaunchErrorCode =
  /** `stop` was called first, so this token will never have a machine. */
  | 'called-off'
  /** The launch failed or its outcome is unknown. It is safe to retry with the same token. */
  | 'not-launched'
  /** Like `not-launched`, but a retry is unlikely to succeed until a person acts, for example on a quota. */
  | 'refused'
  /** Like `not-launched`. The machine waits until others end, or until an autoscaler adds room. */
  | 'no-room'
  /** The placement has no capacity, so this launch creates nothing. A new attempt may succeed elsewhere. */
  | 'no-capacity'
  | 'no-free-address';

export class LaunchError extends Error {
  override readonly name = 'LaunchError';
  readonly code: LaunchErrorCode;
  constructor(code: LaunchErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** A kill, pause or resume has not reached its machine yet. The caller records that, and tries again. */
export class FaultDelayed extends Error {}

/** What ended machines leave on a runner: their logs and files, or their containers, pods and secrets. */
export interface MachineRemains {
  /** The machines of a cluster that have any of these, also those that run. */
  list(clusterUid: string): Promise<readonly MachineRef[]>;
  /** Deletes them, unless the machine runs. It never deletes a disk. The caller launches nothing in that slot meanwhile. Idempotent. */
  discard(machine: MachineRef, options: DiscardOptions): Promise<void>;
}

export interface DiscardOptions {
  /** Whether the slot has left for good, so that its own files go with its last machine. */
  readonly endsSlot: boolean;
  /** Any other image that Skep has built goes with its last machine. */
  readonly keptBuilds: readonly string[];
}

export interface KeptImages {
  /** The pins of tags. They are Skep's own, and end with the cluster. */
  readonly pinned: readonly string[];
  /** The names that cannot move in a spec. The user's file still needs them after the end of the cluster. */
  readonly declared: readonly string[];
}

export interface Launcher {
  /** The runner's entry in `runnerAbilities`. @default none */
  readonly abilities?: Abilities | undefined;
  /**
   * Whether the runner applies the cluster's network conditions, so that nodes need not shape their traffic.
   */
  readonly modelsNetwork?: boolean;
  /**
   * The ranges that hold the addresses of all nodes, such as `10.0.0.4-10.0.0.254`. The kernel cuts and delays only
   * the traffic with them. Set this if a machine needs packets from outside the cluster.
   */
  readonly nodeRanges?: readonly string[];
  /** Implemented by launchers that run a group's image, but never pull or build one. */
  hasImage?(image: string): Promise<boolean>;
  /** Returns a name that cannot move for the image that a tag stands for now. Rejects with a sentence if the runner cannot tell. */
  resolveImage?(image: string, serviceAccount?: string): Promise<string>;
  /** Whether a new machine could get the image behind such a name. Rejects, or resolves with undefined, if the runner cannot tell. */
  imageExists?(image: string, serviceAccount?: string): Promise<boolean | undefined>;
  /** Keeps a runner from deleting these images, and releases the cluster's other pins. `forget` releases all pins. Idempotent. */
  keepImages?(clusterUid: string, images: KeptImages): Promise<void>;
  /** Such a name for the image of a machine's group. Without this method, the agents report it. */
  imageOf?(machine: MachineRef): Promise<string | undefined>;
  /** The image of each container in a cluster. */
  images?(clusterUid: string): Promise<readonly { name: string; digest: string }[]>;
  /** The revision that a new machine gets now, without the parts that its cluster's spec decides. */
  baseRevision?(): Promise<Revision>;
  /** Whether `launch` returns the revision of each machine. */
  readonly recordsRevisions?: boolean;
  /** Max number of concurrent launches and stops. @default 32 */
  readonly maxConcurrency?: number;
  /**
   * Returns distinct, free addresses for `count` new slots, excluding `taken`. Each slot gets its own IP
   * address if the runner can provide one, and `ownHosts` requires that. `slots` describes the slots in order, so
   * that the runner can decide which of them keep an address.
   * Rejects with `no-free-address`.
   */
  allocate?(
    count: number,
    taken: readonly SlotAddresses[],
    options: AllocateOptions,
  ): Promise<readonly SlotPlace[]>;
  /**
   * Creates the token's machine or returns the existing one. If that machine has already exited, reports its
   * exit again. Rejects with `LaunchError`. A `stop` of the same slot waits for this call, so a launcher that
   * waits for an address must give up with `not-launched` after some seconds. The caller then asks again.
   */
  launch(request: LaunchRequest): Promise<LaunchedMachine>;
  /**
   * Asks the machine to shut down and kills it after `graceMs`. Resolves only once the machine is confirmed
   * to be gone. If the token has no machine yet, prevents it from ever being launched. Idempotent.
   *
   * A launcher whose generations share nothing may give up on a machine that it cannot reach. With `needsProof`, it rejects
   * with `EndUnconfirmed` instead. Any other launcher may reject like that too, and gives up only with `isForced`.
   */
  stop(machine: MachineRef, options: StopOptions): Promise<void>;
  /**
   * Kills the machine to simulate a crash, without waiting for its exit. With `power`, unsynced writes are
   * lost too, if the runner supports that. Does nothing if the machine does not exist.
   */
  kill(machine: MachineRef, options?: { power?: boolean }): Promise<void>;
  /**
   * Freezes the machine until `resume`. It runs no code but keeps its connections, and can still be stopped
   * or killed. A launcher implements both methods or neither. Both are idempotent and ignore unknown
   * machines. `host` is the machine's IP address, if it is known.
   */
  pause?(machine: MachineRef, host?: string): Promise<void>;
  resume?(machine: MachineRef, host?: string): Promise<void>;
  /** Lists the live machines of one cluster or of all clusters, including those launched before a restart. */
  list(clusterUid?: string): Promise<readonly LaunchedMachine[]>;
  /**
   * Reports every exit of a launched or listed machine, whatever the cause. Returns a function that
   * unsubscribes.
   */
  watch(onExit: (exit: MachineExit) => void): () => void;
  /** For a machine that `list` has omitted: its exit, if the platform has taken it away while no control API ran. */
  missedEviction?(machine: MachineRef): MachineExit | undefined;
  /**
   * Tells a platform that moves machines how many ready nodes it must leave in each group of a lasting cluster. All other groups
   * have no limit. `forget` removes the limits. Idempotent.
   */
  limitEvictions?(clusterUid: string, minAvailable: ReadonlyMap<string, number>): Promise<void>;
  /** Returns the last `tailBytes` of the machine's output, or an empty string for an unknown machine. */
  logs(machine: MachineRef, tailBytes: number): Promise<string>;
  /** Returns the hosts at which machines reach the control API, in addition to its public URL. */
  apiHosts?(): readonly string[];
  /** Says why a group of this spec cannot get its disks now. */
  diskRefusal?(spec: ClusterSpec): Promise<string | undefined>;
  /** Returns temporary credentials, or rejects with sentences that say why not. A launcher with `hasIamRoles` implements it. */
  assumeRole?(arn: string, sessionName: string): Promise<RoleCredentials>;
  /** Says why no program may have this service account. A launcher with `hasServiceAccounts` implements it. */
  serviceAccountRefusal?(name: string): Promise<string | undefined>;
  /** Missing if ended machines leave nothing, or if the runner removes that by itself. */
  readonly remains?: MachineRemains;
  /** The disks of programs. A launcher that runs programs must have this. */
  readonly disks?: LauncherDisks;
  /** Implemented by a launcher with `hasVolumes`. */
  readonly restorer?: DiskRestorer;
  /** The zones in which a node can have a disk. */
  readonly zones?: readonly string[];
  /** The zone of an address from `allocate`. A launcher with `zones` implements it. */
  zoneOf?(host: string): string | undefined;
  /** Deletes a cluster's remaining resources, but never its `disks`. Call it after all its machines have stopped. Idempotent. */
  forget(clusterUid: string): Promise<void>;
}

/** Derives a machine's token. The result is deterministic. */
export function machineRef(
  compute: Pick<Compute, 'hash'>,
  machine: { clusterUid: string; slot: string; generation: number; attempt: number },
): MachineRef {
  const { clusterUid, slot, generation, attempt } = machine;
  const name = JSON.stringify([clusterUid, slot, generation, attempt]);
  const token = toHex(compute.hash('sha256', new TextEncoder().encode(name)));
  return { clusterUid, slot, generation, attempt, token };
}

/** Returns the disk of a token that has no machine yet, or undefined if the launcher must create one. Throws `LaunchError`. */
export function diskFor({ machine, disk }: LaunchRequest, found: readonly Disk[]): Disk | undefined {
  const choice = chooseDisk(machine.slot, disk!, found);
  if ('disk' in choice) return choice.disk;
  throw new LaunchError(choice.isTemporary ? 'not-launched' : 'refused', choice.problem);
}

/** The name of a new folder, Docker volume or claim. Each disk of a slot gets another, so a late deletion cannot take the next one. */
export function newDiskId({ machine, config }: LaunchRequest): string {
  return `skep-${config.cluster}-${machine.slot}-${machine.token.slice(0, 8)}`;
}

/** The error for a launch of a machine that has already been stopped. */
export function calledOffError({ slot, generation }: MachineRef): LaunchError {
  return new LaunchError('called-off', `${slot}@${generation} was stopped before it was launched`);
}

/** For a launcher whose slots all keep their addresses: the configuration, typed with that address. */
export function withSlotHost(config: LaunchRequest['config']): typeof config & { readonly listen: Address } {
  return config as typeof config & { readonly listen: Address };
}
