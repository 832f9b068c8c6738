/** The interface between the agent and its services. ../services/index.ts lists the services. */
import type { AgentConfig, Command, DiskUsage, NodeEvent, Report, ReportAnswer } from '@skep/contract';
import type { AgentClient } from '@skep/contract/api/agent-endpoints';
import type { Address, Host } from '@skep/host';
import type { ShapedHost } from '@skep/host/shaped';
import type {
  Archives,
  Disk,
  ImageService,
  KernelTarget,
  Programs,
  RunCommand,
  SeparateWriters,
  StageFiles,
  StartFolder,
} from '@skep/linux';
import type { ComputerUse } from '@skep/linux/computer';
import type { Node, NodeOptions } from '@skep/p2p-core';
import type { LamportClock } from '@skep/p2p-core/ring';
import type { Log } from '../basics/log.ts';

/** One capability of a node. */
export interface Service {
  /**
   * Receives all active commands and applies the kinds that it handles. Must be idempotent. If it fails, the
   * agent skips the later services and the control API sends the list again.
   */
  apply(commands: readonly Command[]): void | Promise<void>;
  /** This service's fields of the node's report. */
  report?(): Partial<ServiceReport>;
  /** The node starts serving when all services are ready. A service without this method is always ready. */
  isReady?(): boolean;
  /** Called with each answer to a report. */
  onResponse?(answer: ReportAnswer): void;
  /** Called after each successful or failed report to the control API. */
  controlReachable?(reachable: boolean): void;
  close(options: Closing): void | Promise<void>;
}

/** The parts of the agent that the services of a BitTorrent node may use. */
export interface ServiceContext extends MachineContext {
  readonly node: Node;
  /** The policies that the peer's strategy replaces. */
  readonly policies?: Partial<NodeOptions> | undefined;
}

/** The parts of a real machine that a Host does not cover. The simulator has none of them. */
export interface MachineParts {
  /** Required if the configuration has `shapesInKernel`. */
  readonly kernel?: KernelTarget | undefined;
  readonly programs?: Programs | undefined;
  /** Starts the command of the peer's group: in the group's image if it has one, otherwise like `programs`. */
  readonly groupPrograms?: Programs | undefined;
  /** Set if the configuration has `powerCuts`. */
  readonly disk?: Disk | undefined;
  /** Set if the configuration has `diskDirectory`. */
  readonly measureDisk?: (() => Promise<Omit<DiskUsage, 'emptyData'>>) | undefined;
  readonly separateWriters?: SeparateWriters | undefined;
  readonly computerUse?: () => ComputerUse;
  /** Writes the files of a pack into a folder. */
  readonly unpack?:
    | ((pack: AsyncIterable<Uint8Array>, id: string, folder: string) => Promise<void>)
    | undefined;
  /** Creates these files in `secretsDirectory`, for the program's user. */
  readonly writeSecrets?: (files: ReadonlyMap<string, Uint8Array>) => Promise<void>;
  /** The variables that EKS has given the agent's container for its service account. An image's container has its own. */
  readonly accountVariables?: Readonly<Record<string, string>> | undefined;
  /** Moves files to and from the place where the program runs. */
  readonly archives?: Archives;
  readonly runCommand?: RunCommand;
  readonly stageFiles?: StageFiles;
  /** Set if the configuration has `imageSocket`. */
  readonly images?: ImageService | undefined;
  /** Empties the node's own folders in memory, such as /dev/shm, as a power cut does. */
  readonly emptyMemoryFolders?: () => Promise<unknown>;
  /**
   * Set if the nodes share a computer's files. Makes /tmp and similar folders the node's own, except for the `shared` folders
   * in them. Resolves with the reason for each one that stays shared, by its name.
   */
  readonly separateFolders?:
    | ((shared: readonly string[]) => Promise<Readonly<Record<string, string>>>)
    | undefined;
  /** Set if the nodes share a computer's files, and each can get its own overlay of a folder. */
  readonly startFolder?: StartFolder;
  /** Counts the processes that the computer's kernel has killed for their memory. */
  readonly countMemoryKills?: () => number;
  /** Whether a TCP port of the node accepts connections. Set if the agent runs outside the node's network. */
  readonly accepts?: (address: Address) => Promise<boolean>;
  /** Replaces Skep's addresses in the machine's /etc/hosts, by name. Absent if the machine has no file of its own. */
  readonly setHosts?: ((addresses: ReadonlyMap<string, string>) => void) | undefined;
  /** Replaces the addresses in the name server that all nodes share, by name. Absent if the runner has its own. */
  readonly setNames?: (addresses: ReadonlyMap<string, string>) => void;
}

/** The parts of the agent that every service may use. The agent of a program has only these. */
export interface MachineContext extends MachineParts {
  readonly config: AgentConfig;
  readonly host: Host;
  /** Applies network conditions and faults to `host`. */
  readonly shapedHost: ShapedHost;
  /** Carries the calls to the control API. It is `shapedHost`, unless the kernel shapes the network. */
  readonly controlHost: ShapedHost;
  readonly log: Log;
  /** Loads the search code. Agents in clusters without index nodes start faster without it. */
  readonly loadSearch: () => Promise<typeof import('@skep/p2p-core/search')>;
  readonly lamport: LamportClock;
  readonly client: () => AgentClient;
  /** A client whose calls bypass `controlHost`, and so the delays and faults that the agent applies itself. */
  readonly directClient: () => AgentClient;
  /** Reads the control API's clock through `directClient`, because delays would blur the result. */
  readonly controlTime: (options: { timeoutMs: number; signal: AbortSignal }) => Promise<number>;
  /** Time since the last response from the control API. */
  readonly controlSilentMs: () => number;
  /** The current report interval, which may be longer than the configured one. */
  readonly reportIntervalMs: () => number;
  readonly state: () => Report['state'];
  /** Logs an event and queues it for the next report. The default stamp is the current time. */
  readonly emit: (event: NodeEvent, stamp?: EventStamp) => void;
  /** The number of further events that can wait for a report. Beyond it, the agent loses the oldest ones. */
  readonly roomForEvents: () => number;
  /** Sends a report without waiting for the report interval. */
  readonly reportNow: () => void;
  /** Makes the agent check again whether all services are ready. */
  readonly checkReady: () => void;
  /** Stops the agent because a newer generation has replaced it. */
  readonly onReplaced: () => void;
  /** Stops the agent because a service cannot go on. */
  readonly onFailed: (why: string) => void;
}

export interface EventStamp {
  readonly lamport: number;
  readonly atMs: number;
}

/** The fields of a report that services fill in. */
export type ServiceReport = Omit<
  Report,
  'machine' | 'attempt' | 'revision' | 'waitMs' | 'state' | 'lamport' | 'events'
>;

export function combinedReport(services: readonly Service[]): ServiceReport {
  const report: ServiceReport = { dhtNodes: 0, torrents: [] };
  for (const service of services) Object.assign(report, service.report?.());
  return report;
}

export interface Closing {
  /** If true, the service should notify other nodes that this node is leaving. */
  readonly graceful: boolean;
  /** The time that a program gets to end, if the control API has named one. */
  readonly graceMs?: number | undefined;
}
