import type { RunEvent, RunRecord, RunSample, ScenarioPlan } from '@skep/contract';
import type { HistoryEntry } from '@skep/contract/study/history';
import type { ExperimentProgress, PlannedRun } from '@skep/experiments';
import type { SavedRun } from '@skep/experiments/node';
import type { StackFlags } from '../aws/flags.ts';
import type { Context } from '../../basics/context.ts';
import type { RunnerFlags } from '../../api/runner-choice.ts';

/** The options that `skep run` passes to a runner. */
export interface RunOptions {
  readonly seed: string;
  /** The text of a scenario file that gives the plan. */
  readonly scenario: string;
  readonly flags: RunnerFlags & Partial<StackFlags>;
  readonly listener: RunListener;
  /** The folder in which the bundle is being written. */
  readonly bundle?: string;
  readonly note: (text: string) => void;
}

/** The options for a runner that takes a whole study. */
export interface StudyRunOptions extends Pick<RunOptions, 'flags' | 'note'> {
  onStart(run: PlannedRun): void;
  onProgress(run: PlannedRun, progress: Partial<ExperimentProgress>): void;
  /** Throws `CliError` if the run could not be saved. */
  onFinish(run: PlannedRun, saved: SavedRun): void;
}

/** Performs the runs of a study or a hunt, one at a time. */
export interface RunWorker {
  run(context: Context, plan: ScenarioPlan, options: RunOptions): Promise<RunRecord>;
  close(): unknown;
}

export interface RunListener {
  onEvent(event: RunEvent): void;
  onSample(sample: RunSample): void;
  onLog(slot: string, text: string): void;
  onHistory(history: readonly HistoryEntry[]): void;
  onInterrupt(record: RunRecord): void;
  onProgress(progress: Partial<ExperimentProgress>, virtualMs?: number): void;
  onTrace?(entry: object): void;
}
