/** Performs the runs that a hunt asks for. */

import { join } from 'node:path';
import { isOverload, wasExcused } from '@skep/experiments';
import { type HuntPort, Roles, type Trial, UsualLines } from '@skep/experiments/hunt';
import { BundleWriter, ParallelRuns, performRun } from '@skep/experiments/study';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import type { LiveCluster, RunWorker } from '../../runners/interface/run-options.ts';
import { hasOtherCode } from '../scenario/program-files.ts';
import type { Watch } from '../watch/watch.ts';
import { type HuntBoard, labelOf } from './hunt-board.ts';
import type { HuntFolder } from './hunt-folder.ts';
import type { Jobs } from './load.ts';
import type { HuntAssignment } from './options.ts';

interface TrialParts {
  readonly workers: readonly RunWorker[];
  readonly jobs: Jobs;
  readonly folder: HuntFolder;
  readonly board: HuntBoard;
  readonly watch: Watch;
  /** Learns the logs of the runs that pass without faults. */
  readonly usualLines: UsualLines;
}

/** Returns a function that performs a trial on a free worker. Passed and cancelled runs leave no bundle. */
export function trialRunner(
  context: Context,
  { file, flags, planOf }: HuntAssignment,
  { workers, jobs, folder, board, usualLines, watch }: TrialParts,
): HuntPort['run'] {
  const idle = [...workers];
  const running = new Map<Trial, number>();
  const parallel = new ParallelRuns<Trial>();
  return async (trial, cancel) => {
    const signal = AbortSignal.any([context.interrupts.signal, cancel]);
    const cancellable = { ...context, interrupts: { ...context.interrupts, signal } };
    const study = planOf(trial);
    const run = study.runs[0]!;
    const { plan, scenario } = run.variant;
    const bundle = new BundleWriter(join(folder.path, labelOf(trial).replace(' ', '-')), scenario);
    const onLive = (live: LiveCluster) => watch.connect(trial, live);
    const options = {
      seed: run.seed,
      scenario,
      flags,
      note: board.note,
      onLive,
      bundle: bundle.draft,
      discardsPassed: true,
    };
    const isBaseline = trial.phase === 'baseline';
    const runsAtOnce = { sum: 0, samples: 0 };
    const jobsAtStart = jobs.count;
    const roles = new Roles();
    const lines = isBaseline || trial.timeline.length === 0 ? new UsualLines() : undefined;
    running.set(trial, 0);
    parallel.add(trial);
    const worker = idle.pop()!;
    const { record, path } = await performRun({
      study,
      run,
      bundle,
      file: hasOtherCode(study) ? file : undefined,
      signal,
      measure: (listener) =>
        worker.run(cancellable, plan, { ...options, listener, isAlone: trial.phase === 'alone' }),
      isShared: () => parallel.peakDuring(trial) > 1,
      watcher: {
        onSample: (sample) => roles.add(sample),
        onLog: (_, text) => lines?.add(text),
        onProgress({ phase, atMs = 0 }) {
          running.set(trial, phase === 'starting' ? 0 : atMs);
          if (phase === 'running') {
            runsAtOnce.sum += running.size;
            runsAtOnce.samples += 1;
          }
          board.show(running);
        },
      },
      tolerates: () => !isBaseline,
      keeps: ({ verdict, interrupted }) => verdict !== 'passed' && !interrupted,
    }).finally(() => {
      running.delete(trial);
      parallel.delete(trial);
      idle.push(worker);
    });
    watch.finish(trial, { record, path });
    if (path !== undefined) folder.unused.add(path);
    else if (record.verdict !== 'passed')
      throw new CliError('not-saved', exitCodes.inconclusive, record.problem!);
    if (lines && record.verdict === 'passed') usualLines.addAll(lines);
    const { load } = record;
    const runs = runsAtOnce.sum / runsAtOnce.samples || 1;
    if (load !== undefined) jobs.adapt({ ...load, runs }, isBaseline, jobsAtStart);
    const wasOverloaded = (load !== undefined && isOverload(load)) || wasExcused(record);
    return { ...trial, record, roles, wasOverloaded, bundle: path };
  };
}
