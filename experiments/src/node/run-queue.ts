/**
 * Performs the runs of a control API one at a time, so that they cannot disturb each other. The queue saves
 * the state `running` before it creates a cluster, and a final state only after the cluster is gone. After a
 * crash, it therefore knows every cluster that it must delete.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type ApiClient, BUNDLE_LOGS, hasEnded, type RunRecord, type RunView } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { Host } from '@skep/p2p-core/host';
import { SerialQueue, sleep } from '@skep/p2p-core/timing';
import type { ExperimentProgress } from '../experiment.ts';
import { analyse } from '../statistics/analyse.ts';
import type { PlannedRun } from '../study/plan.ts';
import { inconclusiveRecord } from '../study/results.ts';
import { Subject } from '../subject.ts';
import { performRun, type RunListener, runOnCluster } from './perform-run.ts';
import { SimWorker } from './sim-worker.ts';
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

interface Turn {
  readonly job: Job;
  readonly run: RunView;
  readonly cancel: AbortController;
  progress?: ExperimentProgress;
  /** The path of the bundle that the run left when it was cancelled. */
  cancelledBundle?: string;
}

type Outcome = Pick<RunRecord, 'verdict' | 'problem'>;

export class RunQueue {
  /** By id, oldest first. Add jobs only inside `change`. */
  readonly jobs = new Map<string, Job>();
  readonly #parts: RunQueueComponents;
  readonly #options: RunQueueOptions;
  readonly #stop = new AbortController();
  readonly #simulator: SimWorker | undefined;
  #changed = Promise.withResolvers<void>();
  readonly #changes = new SerialQueue();
  #working: Promise<void> | undefined;
  #turn: Turn | undefined;

  constructor(components: RunQueueComponents, options: RunQueueOptions) {
    this.#parts = components;
    this.#options = options;
    const { simWorker: program } = options;
    if (program)
      this.#simulator = new SimWorker({ program, memoryAdvice: 'use fewer nodes', lowPriority: true });
  }

  async start(): Promise<void> {
    for (const job of await this.#parts.store.load(this.#options.onError)) this.jobs.set(job.id, job);
    this.#working = this.#work().catch((error) => {
      if (!this.#stop.signal.aborted) throw error;
    });
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.#changed.resolve();
    await this.#working;
    this.#simulator?.close();
  }

  /** Applies changes to the jobs one at a time, so that an older state never overwrites a newer one. */
  change<T>(apply: () => Promise<T>): Promise<T> {
    return this.#changes.run(apply).finally(() => this.#changed.resolve());
  }

  /** Stops the runs even if it then rejects because the store failed: machines cost money. */
  cancel(job: Job, runs: readonly RunView[]): Promise<void> {
    return this.change(() => {
      for (const run of runs.filter((each) => !hasEnded(each))) {
        run.state = run.state === 'queued' ? 'cancelled' : 'cancelling';
        if (this.#turn?.run === run) this.#turn.cancel.abort();
      }
      return this.#parts.store.save(job);
    });
  }

  progressOf(run: RunView): ExperimentProgress | undefined {
    return this.#turn?.run === run && !hasEnded(run) ? this.#turn.progress : undefined;
  }

  async #work(): Promise<void> {
    while (!this.#stop.signal.aborted) {
      this.#changed = Promise.withResolvers();
      const job = [...this.jobs.values()].find(({ runs }) => !runs.every(hasEnded));
      this.#turn = job && {
        job,
        run: job.runs.find((run) => !hasEnded(run))!,
        cancel: new AbortController(),
      };
      // An idle simulator would keep the memory of its last run.
      if (job?.runner !== 'sim') this.#simulator?.close();
      await (this.#turn === undefined ? this.#changed.promise : this.#take(this.#turn));
    }
  }

  async #take(turn: Turn): Promise<void> {
    const { job, run } = turn;
    await this.#removeCluster(turn);
    const { verdict, problem } = await this.#produceResults(turn).catch((error): Outcome => {
      this.#stop.signal.throwIfAborted();
      job.verdict = 'inconclusive';
      return { verdict: 'inconclusive', problem: `The run could not be completed: ${messageOf(error)}` };
    });
    await this.#removeCluster(turn);
    // The cluster goes first, because machines cost money while the archive is unavailable.
    if (turn.cancelledBundle !== undefined) await this.#archive(run, turn.cancelledBundle);
    await this.#insist(`save run ${run.id}`, () =>
      this.#update(turn, () =>
        isCancelled(run) ? { state: 'cancelled' } : { state: 'finished', verdict, problem },
      ),
    );
  }

  /** Rejects if the run is cancelled, or if its results cannot be saved. */
  async #produceResults(turn: Turn): Promise<Outcome> {
    const { job, run } = turn;
    const { store } = this.#parts;
    const folder = await store.folder(job.id);
    const planned = folder.study.runs[run.number - 1]!;
    // The bundle already exists if the control API stopped just after the run.
    const record = folder.recordOf(planned) ?? (await this.#attempt(turn, folder, planned));
    // Publishing a large study takes longer than simulating a run, and it blocks the control API.
    const isLast = job.runs.every((other) => other === run || hasEnded(other));
    if (isLast || job.runner !== 'sim') job.verdict = analyse(folder.publish()).verdict;
    await this.#archive(run, folder.bundleOf(planned), folder.path);
    return record;
  }

  #archive(run: RunView, bundle: string, ...otherFolders: string[]): Promise<void> {
    const folders = [join(bundle, BUNDLE_LOGS), bundle, ...otherFolders].filter(existsSync);
    return this.#insist(`archive run ${run.id}`, async () => {
      for (const folder of folders) await this.#parts.store.archive(folder);
    });
  }

  async #attempt(turn: Turn, folder: StudyFolder, planned: PlannedRun): Promise<RunRecord> {
    const { job, run } = turn;
    const { attempts } = run;
    const signal = AbortSignal.any([this.#stop.signal, turn.cancel.signal]);
    await this.#update(turn, () => {
      if (isCancelled(run)) throw new Error('it was cancelled');
      return { state: 'running', attempts: Math.min(attempts + 1, MAX_ATTEMPTS) };
    });
    const { study } = folder;
    const problem = `The control API stopped during all ${MAX_ATTEMPTS} attempts. Check its log and its memory.`;
    const { record, path } = await performRun({
      study,
      run: planned,
      bundle: folder.begin(planned),
      signal,
      measure: async (listener) =>
        attempts < MAX_ATTEMPTS
          ? this.#measure(turn, planned, listener, signal)
          : inconclusiveRecord(study, planned, problem),
      watcher: {
        onProgress({ phase, atMs = 0, nodes = 0, serving = 0, downloads = [], obstacle }) {
          if (phase) turn.progress = { phase, atMs, nodes, serving, downloads, obstacle };
        },
      },
      // A crash of the simulator makes the run inconclusive, as in `skep run`.
      tolerates: () => job.runner === 'sim',
      // If only the control API stops, it repeats the run at its next start.
      keeps: ({ interrupted }) => !interrupted || isCancelled(run),
      onInterrupted(bundle) {
        turn.cancelledBundle = bundle;
      },
    });
    if (path === undefined) throw new Error(record.problem);
    return record;
  }

  #measure(
    { job, run: { cluster, seed } }: Turn,
    { variant: { plan } }: PlannedRun,
    listener: RunListener,
    signal: AbortSignal,
  ): Promise<RunRecord> {
    if (job.runner === 'sim') {
      if (this.#simulator === undefined) throw new Error('This control API has no simulator.');
      return this.#simulator.run({ plan, seed }, listener, signal);
    }
    const { host, api } = this.#parts;
    const { runner, version, directory, slowMachines } = this.#options;
    const scratch = join(directory, 'content');
    return runOnCluster(
      { ...plan, packs: job.request.packs },
      { host, api, listener },
      { seed, runner, version, cluster, ephemeral: true, slowMachines, scratch, signal },
    );
  }

  /** Clients see the new fields only after they are saved. */
  #update({ job, run }: Turn, decide: () => Partial<RunView>): Promise<void> {
    return this.change(async () => {
      const next = { ...run, ...decide() };
      await this.#parts.store.save({ ...job, runs: job.runs.with(job.runs.indexOf(run), next) });
      Object.assign(run, next);
    });
  }

  async #removeCluster({ job, run: { cluster, attempts } }: Turn): Promise<void> {
    if (attempts === 0 || job.runner === 'sim') return;
    const { host, api } = this.#parts;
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

const isCancelled = ({ state }: RunView) => state === 'cancelling' || state === 'cancelled';
