/** Every run that leaves a bundle passes through here: single runs, studies, hunts and the control API's queue. */

import {
  codeUsersOf,
  RunEvent,
  RunRecord,
  RunSample,
  runnerAbilities,
  type ScenarioPlan,
} from '@skep/contract';
import type { KnownSecrets } from '@skep/contract/cluster/known-secrets';
import { mapLogTexts } from '@skep/contract/cluster/log-lines';
import { messageOf } from '@skep/contract/unknown-values';
import type { Host } from '@skep/host';
import { type GeneratedContentOptions, generatedContent } from '../cluster/generated-content.ts';
import { enterCluster } from '../cluster/lasting-cluster.ts';
import { followingSecrets, verbatimClient } from '../cluster/verbatim-client.ts';
import { type PlannedRun, type StudyPlan, studyWarnings } from '../plan/plan.ts';
import { secretsOfPlan } from '../plan/plan-secrets.ts';
import type { Collector } from '../record/monitor.ts';
import {
  type ExperimentComponents,
  type ExperimentListener,
  type ExperimentOptions,
  type ExperimentProgress,
  runExperiment,
} from '../run/experiment.ts';
import { inconclusiveRecord } from '../statistics/results.ts';
import type { BundleWriter, SavedRun } from './bundle-writer.ts';
import { LoadMeter } from './load-meter.ts';

export interface RunListener extends Required<Collector> {
  onProgress(progress: Partial<ExperimentProgress>, virtualMs?: number): void;
  /** The values that the results hide. A run adds those of its cluster, before it passes on any data that can contain them. */
  readonly secrets?: KnownSecrets;
  onTrace?(entry: object): void;
  /** Shows an event of a remote run at once. `onEvent` gets all events when that run has ended. `index` counts from 0. */
  readonly onLiveEvent?: ((event: RunEvent, index: number) => void) | undefined;
}

export interface RunTask {
  readonly study: StudyPlan;
  readonly run: PlannedRun;
  readonly bundle: BundleWriter;
  /** See `RunRecord.file`. */
  readonly file?: string;
  /** If `measure` rejects after this has aborted, the run counts as interrupted. */
  readonly signal?: AbortSignal;
  /** Runs the scenario on a runner, and passes its data to the listener. */
  measure(listener: RunListener): Promise<RunRecord>;
  /** Receives the data too, for example to show it. */
  readonly watcher?: Partial<Pick<RunListener, 'onEvent' | 'onSample' | 'onLog' | 'onProgress' | 'onTrace'>>;
  /** Whether the caller has had other runs beside this one. @default false */
  isShared?(): boolean;
  /** Whether this error of `measure` only makes the run inconclusive. By default, no error does. */
  tolerates?(error: unknown): boolean;
  /** Whether to save the bundle of this run. By default, every bundle is saved. */
  keeps?(record: RunRecord): boolean;
  /** Receives the bundle of a run that did not reach its end, just before `performRun` rejects. */
  onInterrupted?(path: string, record: RunRecord): void;
}

const interruption = {
  interrupted: true,
  verdict: 'inconclusive',
  problem: 'The run was interrupted.',
} as const;

/**
 * Performs a run and saves its bundle. The result has no path if the bundle is unwanted or could not be written.
 * Rejects after an interruption or an error that the task does not tolerate, but first saves the data so far.
 */
export async function performRun(task: RunTask): Promise<SavedRun> {
  const { study, run, bundle, signal, watcher, keeps = () => true } = task;
  // Every report, summary and finding is made from the data that passes here, after the run has judged it.
  const known = secretsOfPlan(run.variant.plan, run.variant.name);
  const save = (measured: RunRecord): SavedRun => {
    const record = known.hideIn(completed(measured, task), { schema: RunRecord });
    return keeps(record) ? bundle.finish(record) : { record };
  };
  let partial: RunRecord | undefined;
  const events = { saved: 0, shown: 0 };
  const listener: RunListener = {
    onProgress() {},
    ...watcher,
    secrets: known,
    onEvent(original) {
      const event = known.hideIn(original, { schema: RunEvent });
      events.saved += 1;
      bundle.event(event);
      if (events.saved > events.shown) watcher?.onEvent?.(event);
    },
    onLiveEvent:
      watcher?.onEvent &&
      ((event, index) => {
        events.shown = index + 1;
        watcher.onEvent!(known.hideIn(event));
      }),
    onSample(original) {
      const sample = known.hideIn(original, { schema: RunSample });
      bundle.sample(sample);
      watcher?.onSample?.(sample);
    },
    onLog(slot, original) {
      const text = mapLogTexts(original, (line) => known.hide(line, 'passwords'));
      bundle.log(slot, text);
      watcher?.onLog?.(slot, text);
    },
    onTable: (name, text) => bundle.table(name, text),
    onHistory: (history) => bundle.history(known.hideIn(history)),
    onInterrupt(record) {
      partial = record;
    },
  };
  try {
    if (bundle.failure !== undefined) return save(inconclusiveRecord(study, run, bundle.failure));
    return save(await task.measure(listener));
  } catch (error) {
    const empty = inconclusiveRecord(study, run, messageOf(error));
    if (!signal?.aborted && task.tolerates?.(error)) return save(empty);
    // A simulator that was killed has sent events, but no record.
    if (partial !== undefined || (signal?.aborted && events.saved > 0)) {
      const { path, record } = save({ ...empty, ...partial, ...interruption });
      if (path !== undefined) task.onInterrupted?.(path, record);
    }
    signal?.throwIfAborted();
    throw error;
  } finally {
    bundle.discard();
  }
}

/** Adds the facts that the runner does not know. A record from a control API already has some of them. */
function completed(record: RunRecord, { study, file, isShared }: RunTask): RunRecord {
  const warnings = [...new Set([...(record.warnings ?? []), ...(studyWarnings(study) ?? [])])];
  const { wasShared = isShared?.() ?? false } = record;
  return {
    ...record,
    ...(file && { file }),
    ...(warnings.length > 0 && { warnings }),
    ...(record.runner !== 'sim' && { wasShared }),
  };
}

interface ClusterRunParts extends Pick<ExperimentComponents, 'api'> {
  readonly host: Host;
  readonly listener: ExperimentListener & Pick<RunListener, 'secrets'>;
}

/**
 * Runs a scenario on the real machines of a control API. If they share this computer, the record has its load.
 * See `runExperiment` and `generatedContent`. After a run on a lasting cluster, the caller must call `endRun`.
 */
export async function runOnCluster(
  plan: ScenarioPlan,
  { host, api: given, listener }: ClusterRunParts,
  options: ExperimentOptions & GeneratedContentOptions,
): Promise<RunRecord> {
  const { cluster, seed } = options;
  const { secrets } = listener;
  // Without `secrets` and a lasting cluster, the plan itself has all values.
  const needsList = plan.target !== undefined || codeUsersOf(plan).some((group) => group.secrets);
  const verbatim = verbatimClient(given);
  const client = needsList && secrets ? followingSecrets(verbatim, secrets) : verbatim;
  const entered =
    plan.target && (await enterCluster(client, { cluster, limitMs: plan.limitMs, random: host.random }));
  const api = entered?.api ?? client;
  // The peers of a lasting cluster may still have the file of an earlier run.
  const content = generatedContent(
    { host, api },
    { ...options, seed: entered ? `${seed}/${entered.runKey}` : seed },
  );
  const meter = runnerAbilities[options.runner]?.isLocal ? new LoadMeter() : undefined;
  const withLoad = (record: RunRecord): RunRecord => (meter ? { ...record, load: meter.load } : record);
  const measuring: ExperimentListener = {
    ...listener,
    onProgress(progress) {
      meter?.update(progress.phase);
      // The obstacle can quote a ready command.
      const { obstacle } = progress;
      listener.onProgress(obstacle && secrets ? { ...progress, obstacle: secrets.hide(obstacle) } : progress);
    },
    onInterrupt: (record) => listener.onInterrupt?.(withLoad(record)),
  };
  const components = { api, clock: host.clock, compute: host.compute, content, listener: measuring };
  return withLoad(await runExperiment(plan, components, options));
}
