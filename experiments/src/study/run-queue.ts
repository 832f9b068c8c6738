/**
 * Performs the runs of a control API in the order of their arrival, as many at a time as each of them allows. It saves
 * the state `running` before it creates a cluster, and a final state only after the cluster is gone. After a
 * crash, it therefore knows every cluster that it must delete.
 */

import { setMaxListeners } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import {
  type ApiClient,
  BUNDLE_LOGS,
  hasEnded,
  type RunEvent,
  type RunRecord,
  type RunView,
  StudyRefusal,
} from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { Host } from '@skep/host';
import { SerialQueue, sleep } from '@skep/host/timing';
import { performRun, type RunListener, runOnCluster } from '../bundle/perform-run.ts';
import { Subject } from '../cluster/subject.ts';
import type { PlannedRun } from '../plan/plan.ts';
import type { Shortage } from '../record/audit.ts';
import type { ExperimentProgress } from '../run/experiment.ts';
import { analyse } from '../statistics/analyse.ts';
import { inconclusiveRecord } from '../statistics/results.ts';
import { ParallelRuns } from './parallel-runs.ts';
import { type SimRequest, SimWorker } from './sim-worker.ts';
import type { StudyFolder } from './study-folder.ts';
import type { Job, StudyStore } from './study-store.ts';

export interface RunQueueComponents {
  readonly host: Host;
  readonly api: ApiClient;
  readonly store: StudyStore;
}

export interface RunQueueOptions {
  readonly runner: string;
  readonly version: string;
  /** Holds the results and temporary files. */
  readonly directory: string;
  /** See `ExperimentOptions.slowMachines`. */
  readonly slowMachines?: boolean;
  /** The program that performs simulated runs. Absent if this installation has no simulator. */
  readonly simWorker?: string;
  readonly onError: (message: string) => void;
}

/** The run itself may be what crashes the control API, for example by using all memory. */
const MAX_ATTEMPTS = 3;
const RETRY_MS = 5_000;
/** A client gets any further events when the run has ended. */
const MAX_LIVE_EVENTS = 10_000;

/** `waiting` means that the runner has no room for the run's machines yet. */
type Stage = 'starting' | 'waiting' | 'running';

/**
 * The transitions:
 * - starting → waiting: the runner lacks room, and no other run is waiting.
 * - starting or waiting → running: the cluster is up.
 * - any stage → postponed: the run does not fit beside the others. It is aborted, and then queued again.
 * - any stage → measured: the study can get no more results from the run, because it ended, failed or was cancelled.
 *
 * `postponed` and `measured` are final. A measured run keeps its last stage, because its cluster still holds or awaits
 * machines until the queue deletes it.
 */
type RunState =
  | { readonly name: Stage }
  | { readonly name: 'postponed'; readonly reason: string }
  | { readonly name: 'measured'; readonly lastStage: Stage };

/** A run that has left the queue. It stays active until its cluster is gone and its outcome is saved. */
interface ActiveRun {
  readonly job: Job;
  readonly run: RunView;
  readonly cancel: AbortController;
  /** Settles when the run is no longer active. */
  readonly finished: Promise<void>;
  state: RunState;
  /** Only for clients. The queue's decisions depend on `state`. */
  progress: ExperimentProgress | undefined;
  /** The first events of this attempt, for clients that follow it. */
  readonly events: RunEvent[];
}

type Outcome = Pick<RunRecord, 'verdict' | 'problem' | 'warnings'>;

export class RunQueue {
  /** By id, oldest first. Add jobs only inside `change`. */
  readonly jobs = new Map<string, Job>();
  readonly #parts: RunQueueComponents;
  readonly #options: RunQueueOptions;
  readonly #stop = new AbortController();
  readonly #idleSimulators: SimWorker[] = [];
  readonly #changes = new SerialQueue();
  /** Keeps an older report from replacing a newer one in the archive. */
  readonly #publications = new SerialQueue();
  /** Called after each change. */
  readonly #watchers = new Set<() => void>();
  readonly #activeRuns = new ParallelRuns<ActiveRun>();
  #recovered: Promise<void> | undefined;
  /** How many runs fit side by side, as far as the queue knows. It forgets that when it is idle. */
  #room = Infinity;

  constructor(components: RunQueueComponents, options: RunQueueOptions) {
    this.#parts = components;
    this.#options = options;
    setMaxListeners(0, this.#stop.signal);
  }

  async start(): Promise<void> {
    for (const job of await this.#parts.store.load()) this.jobs.set(job.id, job);
    this.#recovered = this.#untilStop(this.#recover());
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all([this.#recovered, ...this.#activeRuns.all.map(({ finished }) => finished)]);
    this.#closeSimulators();
  }

  /** Applies changes to the jobs one at a time, so that an older state never overwrites a newer one. */
  change<T>(apply: () => Promise<T>): Promise<T> {
    return this.#changes.run(apply).finally(() => {
      for (const watcher of this.#watchers) watcher();
    });
  }

  /** Resolves when all these runs have ended, or after `waitMs`, or when `signal` aborts or the queue stops. */
  async awaitEnd(runs: readonly RunView[], waitMs: number, signal: AbortSignal): Promise<void> {
    const ended = new AbortController();
    const check = () => runs.every(hasEnded) && ended.abort();
    check();
    this.#watchers.add(check);
    const anyEnd = AbortSignal.any([ended.signal, signal, this.#stop.signal]);
    await sleep(this.#parts.host.clock, waitMs, anyEnd).catch(() => undefined);
    this.#watchers.delete(check);
  }

  /** Removes a job with its results. Rejects with `StudyRefusal` if it has not ended. */
  async remove(job: Job): Promise<void> {
    if (!job.runs.every(hasEnded))
      throw new StudyRefusal(
        'study-running',
        `Study ${job.id} has not ended. Wait for its end, or cancel it first.`,
      );
    await Promise.all(this.#activeRuns.all.map((active) => active.job === job && active.finished));
    await this.change(async () => {
      if (this.jobs.get(job.id) !== job) return;
      await this.#parts.store.remove(job);
      this.jobs.delete(job.id);
    });
  }

  /** Stops the runs even if it then rejects because the store failed: machines cost money. */
  cancel(job: Job, runs: readonly RunView[]): Promise<void> {
    return this.change(async () => {
      if (this.jobs.get(job.id) !== job) return;
      for (const run of runs.filter((each) => !hasEnded(each))) {
        run.state = run.state === 'queued' ? 'cancelled' : 'cancelling';
        this.#findActive(run)?.cancel.abort();
      }
      return this.#parts.store.save(job);
    });
  }

  /** The events so far of a run that has not ended. */
  eventsOf(run: RunView): readonly RunEvent[] {
    return this.#findActive(run)?.events ?? [];
  }

  progressOf(run: RunView): ExperimentProgress | undefined {
    return hasEnded(run) ? undefined : this.#findActive(run)?.progress;
  }

  #findActive(run: RunView): ActiveRun | undefined {
    return this.#activeRuns.all.find((active) => active.run === run);
  }

  #openRuns(): Pick<ActiveRun, 'job' | 'run'>[] {
    return [...this.jobs.values()].flatMap((job) =>
      job.runs.filter((run) => !hasEnded(run)).map((run) => ({ job, run })),
    );
  }

  /** The clusters of all interrupted runs go first, because they cost money and take up room. */
  async #recover(): Promise<void> {
    await Promise.all(this.#openRuns().map((each) => this.#removeCluster(each)));
    this.#watchers.add(() => this.#startRuns());
    this.#startRuns();
  }

  /** No run overtakes another. Otherwise one that must be alone could wait for ever. */
  #startRuns(): void {
    if (this.#stop.signal.aborted) return;
    const open = this.#openRuns();
    if (open.length === 0) this.#room = Infinity;
    for (const next of open) {
      if (this.#findActive(next.run)) continue;
      const others = this.#activeRuns.all;
      const limit = Math.min(this.#room, ...[next, ...others].map(({ job }) => job.request.jobs ?? 1));
      if (others.length >= limit || others.some((each) => isPostponed(each) || isWaiting(each))) break;
      this.#activate(next);
    }
    // An idle simulator would keep the memory of its last run.
    if (open[0]?.job.runner !== 'sim') this.#closeSimulators();
  }

  #activate(next: Pick<ActiveRun, 'job' | 'run'>): void {
    const { promise: finished, resolve } = Promise.withResolvers<void>();
    const cancel = new AbortController();
    const active: ActiveRun = {
      ...next,
      cancel,
      finished,
      state: { name: 'starting' },
      progress: undefined,
      events: [],
    };
    this.#activeRuns.add(active);
    const work = this.#untilStop(this.#perform(active)).finally(() => {
      this.#activeRuns.delete(active);
      this.#startRuns();
    });
    resolve(work);
  }

  #onProgress(active: ActiveRun, progress: ExperimentProgress): void {
    active.progress = progress;
    if (progress.phase === 'starting') return;
    const { name } = active.state;
    if (name === 'starting' || name === 'waiting') active.state = { name: 'running' };
    if (name === 'waiting') this.#startRuns();
  }

  /**
   * A run that does not fit beside others gives its machines back. One starting run may wait instead, so that an autoscaler
   * sees the demand. A second one must not, because the two could wait for each other.
   */
  #onShortage(active: ActiveRun, { reason, isFinal }: Shortage): void {
    const isStarting = active.state.name === 'starting' || active.state.name === 'waiting';
    const isOtherWaiting = this.#activeRuns.all.some((each) => each !== active && isWaiting(each));
    if (!isFinal && isStarting && !isOtherWaiting) active.state = { name: 'waiting' };
    else this.#postpone(active, reason);
  }

  /** Does nothing for a run that has always been alone, because it would never get more room. */
  #postpone(active: ActiveRun, reason: string): void {
    const peak = this.#activeRuns.peakDuring(active);
    if (peak === 1 || active.cancel.signal.aborted) return;
    const fitting = this.#activeRuns.all.filter((each) => each !== active && stageOf(each) === 'running');
    this.#room = Math.min(this.#room, Math.max(fitting.length, Math.floor(peak / 2)));
    active.state = { name: 'postponed', reason };
    active.cancel.abort();
  }

  async #perform(active: ActiveRun): Promise<void> {
    const { job, run } = active;
    const { attempts } = run;
    let cancelledBundle: string | undefined;
    const results = this.#produceResults(active, (bundle) => {
      cancelledBundle = bundle;
    });
    const { verdict, problem, warnings } = await results.catch((error): Outcome => {
      this.#stop.signal.throwIfAborted();
      markMeasured(active);
      job.verdict = 'inconclusive';
      return { verdict: 'inconclusive', problem: `The run could not be completed: ${messageOf(error)}` };
    });
    await this.#removeCluster(active);
    // The cluster goes first, because machines cost money while the archive is unavailable.
    if (cancelledBundle !== undefined) await this.#archive(run, cancelledBundle);
    await this.#insist(`save run ${run.id}`, () =>
      this.#update(active, () => {
        if (isCancelled(run)) return { state: 'cancelled' };
        if (active.state.name === 'postponed')
          return { state: 'queued', attempts, postponed: active.state.reason };
        return { state: 'finished', verdict, problem, warnings };
      }),
    );
  }

  /** Rejects if the run is cancelled or postponed, or if its results cannot be saved. */
  async #produceResults(active: ActiveRun, onInterrupted: (bundle: string) => void): Promise<Outcome> {
    const { job, run } = active;
    const { store } = this.#parts;
    const folder = await store.folder(job.id);
    const planned = folder.study.runs[run.number - 1]!;
    // The bundle already exists if the control API stopped just after the run.
    const saved = folder.recordOf(planned);
    const { skep } = folder.study.manifest.versions;
    // The report would pool the runs of two builds.
    if (saved === undefined && skep !== this.#options.version)
      throw new Error(
        `Skep ${skep} has begun this study, but ${this.#options.version} runs now. Start the study again.`,
      );
    const record = saved ?? (await this.#attempt(active, folder, planned, onInterrupted));
    markMeasured(active);
    const isLast = job.runs.every(
      (each) => hasEnded(each) || this.#findActive(each)?.state.name === 'measured',
    );
    // Publishing a large study blocks the control API. It would disturb other runs, and takes longer than simulating one.
    const mayBlock = job.runner !== 'sim' && this.#activeRuns.all.length === 1;
    await this.#publications.run(() => {
      if (isLast || mayBlock) job.verdict = analyse(folder.publish()).verdict;
      return this.#archive(run, folder.bundleOf(planned), folder.path);
    });
    return record;
  }

  #archive(run: RunView, bundle: string, ...otherFolders: string[]): Promise<void> {
    const folders = [join(bundle, BUNDLE_LOGS), bundle, ...otherFolders].filter(existsSync);
    return this.#insist(`archive run ${run.id}`, async () => {
      for (const folder of folders) await this.#parts.store.archive(folder);
    });
  }

  async #attempt(
    active: ActiveRun,
    folder: StudyFolder,
    planned: PlannedRun,
    onInterrupted: (bundle: string) => void,
  ): Promise<RunRecord> {
    const { job, run } = active;
    const { attempts } = run;
    const signal = AbortSignal.any([this.#stop.signal, active.cancel.signal]);
    await this.#update(active, () => {
      if (isCancelled(run)) throw new Error('it was cancelled');
      return { state: 'running', attempts: Math.min(attempts + 1, MAX_ATTEMPTS) };
    });
    const { study } = folder;
    // Nobody expects the faults on a lasting cluster a second time.
    const [maxAttempts, problem] = job.request.cluster
      ? [
          1,
          'The control API was restarted or replaced during the run. The faults have ended. Start the run again.',
        ]
      : [
          MAX_ATTEMPTS,
          `The control API stopped during all ${MAX_ATTEMPTS} attempts. Check its log and its memory.`,
        ];
    const { record, path } = await performRun({
      study,
      run: planned,
      bundle: folder.begin(planned),
      signal,
      measure: async (listener) =>
        attempts < maxAttempts
          ? this.#measure(active, planned, listener, signal)
          : inconclusiveRecord(study, planned, problem),
      watcher: {
        onEvent(event) {
          if (active.events.length < MAX_LIVE_EVENTS) active.events.push(event);
        },
        onProgress: ({ phase, atMs = 0, nodes = 0, serving = 0, downloads = [], obstacle }) => {
          if (phase) this.#onProgress(active, { phase, atMs, nodes, serving, downloads, obstacle });
        },
      },
      isShared: () => this.#activeRuns.peakDuring(active) > 1,
      // A crash of the simulator makes the run inconclusive, as in `skep run`.
      tolerates: () => job.runner === 'sim',
      // A run that was postponed, or whose control API stopped, is repeated.
      keeps: ({ interrupted }) => !interrupted || isCancelled(run),
      onInterrupted,
    });
    if (path === undefined) throw new Error(record.problem);
    return record;
  }

  async #measure(
    active: ActiveRun,
    { variant: { plan }, seed }: PlannedRun,
    listener: RunListener,
    signal: AbortSignal,
  ): Promise<RunRecord> {
    const { job, run } = active;
    if (job.runner === 'sim') return this.#simulate({ plan, seed }, listener, signal);
    const { host, api } = this.#parts;
    const { runner, version, directory, slowMachines } = this.#options;
    const { cluster } = run;
    const scratch = join(directory, 'content', cluster);
    const onShortage = (shortage: Shortage) => this.#onShortage(active, shortage);
    const record = await runOnCluster(
      { ...plan, packs: job.request.packs, builds: job.request.builds },
      { host, api, listener },
      { seed, runner, version, cluster, slowMachines, scratch, signal, onShortage },
    ).finally(() => host.files.remove(scratch));
    if (isWaiting(active)) this.#postpone(active, record.problem!);
    if (isPostponed(active)) signal.throwIfAborted();
    return record;
  }

  #simulate(request: SimRequest, listener: RunListener, signal: AbortSignal): Promise<RunRecord> {
    const { simWorker: program } = this.#options;
    if (!program) throw new Error('This control API has no simulator.');
    const options = { program, memoryAdvice: 'use fewer nodes or jobs', lowPriority: true };
    const simulator = this.#idleSimulators.pop() ?? new SimWorker(options);
    return simulator.run(request, listener, signal).finally(() => this.#idleSimulators.push(simulator));
  }

  #closeSimulators(): void {
    for (const simulator of this.#idleSimulators.splice(0)) simulator.close();
  }

  /** Ignores the error with which `work` ends when the queue stops. */
  #untilStop(work: Promise<void>): Promise<void> {
    return work.catch((error) => {
      if (!this.#stop.signal.aborted) throw error;
    });
  }

  /** Clients see the new fields only after they are saved. */
  #update({ job, run }: ActiveRun, decide: () => Partial<RunView>): Promise<void> {
    return this.change(async () => {
      const next = { ...run, ...decide() };
      await this.#parts.store.save({ ...job, runs: job.runs.with(job.runs.indexOf(run), next) });
      Object.assign(run, next);
    });
  }

  /** A lasting cluster stays. It only loses what the run has brought. */
  async #removeCluster({ job, run: { cluster, attempts } }: Pick<ActiveRun, 'job' | 'run'>): Promise<void> {
    if (attempts === 0 || job.runner === 'sim') return;
    const { host, api } = this.#parts;
    if (job.request.cluster !== undefined) {
      const end = () =>
        api
          .endRun({ params: { cluster } })
          .catch((error) => (error.status === 404 ? undefined : Promise.reject(error)));
      return this.#insist(`end the run on ${cluster}`, end);
    }
    const subject = new Subject({ api, clock: host.clock, signal: this.#stop.signal }, cluster);
    return this.#insist(`delete cluster ${cluster}`, () => subject.remove());
  }

  /** Retries until the step succeeds. Rejects only when the queue stops. */
  async #insist(what: string, step: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        return await step();
      } catch (error) {
        this.#stop.signal.throwIfAborted();
        this.#options.onError(`could not ${what} (${messageOf(error)}); will retry`);
        await sleep(this.#parts.host.clock, RETRY_MS, this.#stop.signal);
      }
    }
  }
}

function markMeasured(active: ActiveRun): void {
  const { name } = active.state;
  if (name !== 'postponed' && name !== 'measured') active.state = { name: 'measured', lastStage: name };
}

const stageOf = ({ state }: ActiveRun) => (state.name === 'measured' ? state.lastStage : state.name);
const isWaiting = (active: ActiveRun) => stageOf(active) === 'waiting';
const isPostponed = ({ state }: ActiveRun) => state.name === 'postponed';
const isCancelled = ({ state }: RunView) => state === 'cancelling' || state === 'cancelled';
