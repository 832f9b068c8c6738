import type { LocalAbilities, NodeView, RunRecord, ScenarioPlan } from '@skep/contract';
import type { PlannedRun, RunSize } from '@skep/experiments';
import type { SimRequest, StudyFolder } from '@skep/experiments/node';
import type { AwsFlags, RegionFlags } from '../aws/flags.ts';
import type { Context } from '../../basics/context.ts';
import type { Staged, StageOptions } from '../shared/local/demo-stage.ts';
import type { RunOptions, RunWorker, StudyRunOptions } from './run-options.ts';
import type { RunnerChoice, RunnerFlags } from '../../api/runner-choice.ts';
import type { RunEstimate } from '../aws/cost/run-price.ts';
import type { ClientPlace } from '../../operations/scenario/installed-clients.ts';
import type { Requirement } from './requirement.ts';

export interface ExecTarget extends Pick<NodeView, 'slot' | 'generation' | 'attempt'> {
  readonly machine: string;
  readonly clusterUid: string;
  readonly hasImage: boolean;
  readonly isTerminal: boolean;
}

/**
 * A place where nodes run. Each command offers the runners that have its method. Commands load all runners
 * at start, so a runner imports large modules inside its methods.
 */
export interface Runner {
  readonly name: string;
  /** Completes "each node is …" in the help. */
  readonly nodeIs: string;
  /** Whether runs repeat exactly, cannot disturb each other, and call `onTrace`. */
  readonly isSimulated?: boolean;
  /** Whether the runner accepts --image. */
  readonly usesImage?: boolean;
  /** Whether the runner accepts --context, --namespace and --values. */
  readonly usesChart?: boolean;
  /** The default of `skep up --timeout`, if machines may need minutes to start. */
  readonly startMs?: number;
  /** Whether the runner accepts --stack, --region and --profile. */
  readonly usesStack?: boolean;
  /** The programs and settings that the runner needs on this computer, for `skep doctor`. */
  requirements(flags: RunnerFlags & AwsFlags): readonly Requirement[];
  readonly localAbilities?: LocalAbilities;
  /** Implemented by runners that can look for other BitTorrent clients before a run. */
  clientPlace?(flags: { readonly image?: string }): ClientPlace;
  /** Whether the image of a group is known to be missing. */
  lacksImage?(image: string): boolean;
  /** The ID of an image, by default that of Skep's nodes. Empty if it is unknown. */
  imageId?(image?: string): string;
  /** Runs a scenario for `skep run`. */
  run?(context: Context, plan: ScenarioPlan, options: RunOptions): Promise<RunRecord>;
  /** Predicts the cost of one run, for --dry-run and the progress display. */
  estimate(size: RunSize): RunEstimate;
  /** US dollars for a run that takes `timeMs`. Absent if runs are free. */
  price?(context: Context, size: RunSize, timeMs: number, flags: RegionFlags): Promise<number>;
  /** The simulator's preset for this runner. If set, `skep run` rehearses each variant with it first. */
  readonly fleet?: SimRequest['fleet'];
  /** Creates workers for a series of runs. Rejects with `CliError` if the runner cannot have that many. */
  workers?(
    context: Context,
    options: Pick<RunOptions, 'flags' | 'note'>,
    count: number,
  ): Promise<RunWorker[]>;
  /** Takes all `runs` of a study at once, in place of a call of `run` for each. Saves them with `folder.begin`. */
  runStudy?(
    context: Context,
    folder: StudyFolder,
    runs: readonly PlannedRun[],
    options: StudyRunOptions,
  ): Promise<void>;
  /** Returns the start of a command line that runs a command beside a node's program, for `skep exec`. */
  exec?(node: ExecTarget, choice: RunnerChoice): Promise<{ line: string[]; env?: NodeJS.ProcessEnv }>;
  /** Prepares the stage for `skep demo`. Rejects with CliError if the demo cannot run there. */
  demo?(context: Context, options: StageOptions): Promise<Staged>;
  /** Returns the settings of the control API that `skep up` starts. Nodes may read the paths in `content`. */
  up?(context: Context, flags: RunnerFlags, content: readonly string[]): Promise<RunnerChoice>;
}
