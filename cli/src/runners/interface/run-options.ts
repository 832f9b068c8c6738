import type { ApiClient, RunRecord, ScenarioPlan } from '@skep/contract';
import type { ExperimentProgress, PlannedRun } from '@skep/experiments';
import type { RunListener, SavedRun } from '@skep/experiments/study';
import type { Context } from '../../basics/context.ts';
import type { RunnerFlags, StackFlags } from './flags.ts';

/** The cluster of a run, and its control API. The cluster may not exist yet. */
export interface LiveCluster {
  readonly server: { readonly api: ApiClient; readonly url: string };
  readonly cluster: string;
}

/** The connection to a control API that performs runs. `end` also follows a failed `start`. */
export interface RemoteSession {
  readonly api: ApiClient;
  readonly url: string;
  start(): Promise<void>;
  end(hurry: AbortSignal): Promise<void>;
}

export interface RunnerOptions {
  readonly flags: RunnerFlags & Partial<StackFlags>;
  readonly note: (text: string) => void;
}

/** The options of one run. */
export interface RunOptions extends RunnerOptions {
  readonly seed: string;
  /** The name of the run's variant, in a study that has several. */
  readonly variant?: string | undefined;
  /** The text of a scenario file that gives the plan. */
  readonly scenario: string;
  readonly listener: RunListener;
  /** Tells where the run can be watched. May be called several times. */
  readonly onLive?: (live: LiveCluster) => void;
  /** The folder in which the bundle is being written. */
  readonly bundle?: string;
  /** Whether the caller deletes the bundle of a run that passes. `--keep-data` then copies nothing into it. */
  readonly discardsPassed?: boolean;
  /** Whether a control API must keep all other runs away from this run of a worker, also those of other users. */
  readonly isAlone?: boolean;
}

/** The options for a runner that takes a whole study. */
export interface StudyRunOptions extends RunnerOptions {
  /** Max runs at a time. */
  readonly jobs: number;
  onStart(run: PlannedRun): void;
  /** See `RunOptions.onLive`. */
  onLive(run: PlannedRun, live: LiveCluster): void;
  /** Called for a run that had started, and must wait again. */
  onQueued(run: PlannedRun): void;
  onProgress(run: PlannedRun, progress: Partial<ExperimentProgress>): void;
  /** Throws `CliError` if the run could not be saved. */
  onFinish(run: PlannedRun, saved: SavedRun): void;
}

/** Performs the runs of a study or a hunt, one at a time. */
export interface RunWorker {
  run(context: Context, plan: ScenarioPlan, options: RunOptions): Promise<RunRecord>;
  close(): unknown;
}

/** Holds the id of the remote study until all its runs are downloaded. */
export const PENDING_FILE = '.pending-study';
