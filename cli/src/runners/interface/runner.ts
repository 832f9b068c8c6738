import type { Abilities, DiskStore, NodeView, ScenarioPlan } from '@skep/contract';
import type { PlannedRun, RunSize } from '@skep/experiments';
import type { SimRequest, StudyFolder } from '@skep/experiments/study';
import type { RunnerChoice } from '../../api/runner-choice.ts';
import type { Context } from '../../basics/context.ts';
import type { TunnelCommand } from '../../basics/tunnel.ts';
import type { DemoStage, StageOptions } from './demo-stage.ts';
import type { AwsFlags, RegionFlags, RunnerFlags, StackFlags } from './flags.ts';
import type { Platform } from './platform.ts';
import type { Requirement } from './requirement.ts';
import type { RemoteSession, RunnerOptions, RunWorker, StudyRunOptions } from './run-options.ts';
import type { Installation } from './upgrade.ts';

/**
 * A place where nodes run. Each command offers the runners that have the part that it needs. Commands load all
 * runners at start, so a runner imports large modules inside its methods.
 */
export interface Runner {
  readonly name: string;
  /** Completes "each node is …" in the help. */
  readonly nodeIs: string;
  /** The runner's entry in `runnerAbilities`, with the abilities that depend on this computer. */
  readonly abilities: Abilities;
  /** The programs and settings that the runner needs on this computer, for `skep doctor`. */
  requirements(flags: RunnerFlags & AwsFlags): readonly Requirement[];
  /** Asks nothing until one of its methods is called. */
  platform(context: Context, flags: RunnerFlags & Partial<StackFlags>): Platform;
  readonly runs: Runs;
  readonly clusters?: LastingClusters;
  /** Opens a connection to the control API of a deployment that `skep up` has not started. */
  connect?(context: Context, options: RunnerOptions): Promise<RemoteSession>;
  /** Reaches the disks of programs without a control API. Saved settings in `choice` take the place of `flags`. */
  disks?(
    context: Context,
    flags: RunnerFlags & Partial<StackFlags>,
    choice?: RunnerChoice,
  ): Promise<DiskStore>;
  readonly software?: NodeSoftware;
  readonly billing?: Billing;
  /** Predicts how much a run's nodes reserve on other computers. */
  reservation?(size: RunSize, flags: RunnerFlags): Promise<Reservation>;
  /** Prepares the stage for `skep demo`. Rejects with CliError if the demo cannot run there. */
  demo?(context: Context, options: StageOptions): Promise<DemoStage>;
}

/** Runs scenarios for `skep run` and `skep hunt`. The caller saves the data that its listener receives. */
export interface Runs {
  /** Predicts the cost of one run among `jobs` that go at once. docs/how-to/run-a-study.md explains the estimates. */
  estimate(size: RunSize, jobs?: number): RunEstimate;
  /** Performs a single run. */
  run: RunWorker['run'];
  /** Creates workers for a series of runs. Rejects with `CliError` if the runner cannot have that many. */
  workers(context: Context, options: RunnerOptions, count: number): Promise<RunWorker[]>;
  /** Takes all `runs` of a study at once, so that they go on without this command. Saves them in `folder`. */
  runStudy?(
    context: Context,
    folder: StudyFolder,
    runs: readonly PlannedRun[],
    options: StudyRunOptions,
  ): Promise<void>;
}

/** Clusters that outlive the command, for `skep up` and `skep run --keep`. */
export interface LastingClusters {
  /** Returns the settings of the control API that `skep up` starts. Nodes may read the paths in `content`. */
  settings(context: Context, flags: RunnerFlags, content: readonly string[]): Promise<RunnerChoice>;
  /** Installs the control API, if it runs on another computer. Does nothing if it is already there. */
  install?(context: Context, flags: RunnerFlags, choice: RunnerChoice): Promise<void>;
  /** Finds the control API that `install` has installed. Resolves with undefined if there is none. */
  installation?(context: Context, choice: RunnerChoice): Promise<Installation | undefined>;
  /** Says how `skep port-forward` reaches a node's port. */
  forward(node: ExecTarget, choice: RunnerChoice, ports: ForwardedPorts): Promise<WayToPort>;
}

/** Returns the start of a command line that runs a command beside a node's program, for `skep exec`. */
export type ExecLine = (
  node: ExecTarget,
  choice: RunnerChoice,
) => { line: string[]; env?: NodeJS.ProcessEnv };

/** A `local` port of 0 means any free one. */
export interface ForwardedPorts {
  readonly local: number;
  readonly remote: number;
}

export type WayToPort =
  // A command line that starts Node in the node's network. `hosts` replaces the addresses that it finds there.
  | { readonly node: readonly string[]; readonly hosts?: readonly string[] | undefined }
  // The command that leads a local port to the node's relay. See contract/src/cluster/port-relay.ts.
  | { readonly tunnel: (localPort: number) => TunnelCommand };

/** Inspects the software of the nodes before a run. */
export interface NodeSoftware {
  clientPlace(flags: { readonly image?: string }): ClientPlace;
  readonly images?: {
    /** Whether the image of a group is known to be missing. */
    isMissing(image: string): boolean;
    /** The ID of an image, by default that of Skep's nodes. Empty if it is unknown. */
    idOf(image?: string): string;
  };
}

/** The part of a runner whose runs cost money. */
export interface Billing {
  /** US dollars for a run that takes `timeMs`, if `jobs` runs share the deployment. */
  price(
    context: Context,
    size: RunSize,
    timeMs: number,
    flags: RegionFlags & { jobs?: number },
  ): Promise<number>;
  /** Rejects with `CliError` if the account has no room for the nodes of any `jobs` of the plans. */
  requireRoom(
    context: Context,
    plans: readonly ScenarioPlan[],
    jobs: number,
    flags: Partial<StackFlags>,
  ): Promise<void>;
  /** The simulator's preset with which `skep run` rehearses each variant first. */
  readonly fleet: SimRequest['fleet'];
}

export interface RunEstimate {
  /** Real time, including startup. */
  readonly timeMs: number;
  /** Peak memory on this computer. */
  readonly memoryBytes: number;
  /** Temporary files on this computer. */
  readonly scratchBytes: number;
}

export interface Reservation {
  readonly cpus: number;
  /** Absent if only the CPUs count against a quota. */
  readonly memoryBytes?: number;
}

/** The place where a runner starts other clients. */
export interface ClientPlace {
  /** A command line that starts a shell like that of a node. */
  readonly shell: readonly [string, ...string[]];
  /** Tells the user how to get these Debian packages. */
  advice(packages: string): string;
}

export interface ExecTarget extends Pick<NodeView, 'slot' | 'generation' | 'attempt'> {
  readonly machine: string;
  readonly clusterUid: string;
  /** The container of the group's image. Undefined if the program runs beside the agent. */
  readonly container: string | undefined;
  readonly isTerminal: boolean;
}
