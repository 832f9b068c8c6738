/** Implements the control API's `Studies` port, which documents the methods. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import {
  type ApiClient,
  buildsRefusal,
  bundleFiles,
  bundleLog,
  codeUsersOf,
  hasEnded,
  jobsRefusal,
  missingFiles,
  type NewRun,
  type NewStudy,
  type Page,
  type PageQuery,
  packsOf,
  type RunEvent,
  type RunSample,
  type RunState,
  type RunView,
  runnerAbilities,
  runnerLimits,
  type ScenarioPlan,
  type ScenarioView,
  type StudyAnswer,
  StudyRefusal,
  type StudyView,
  studyFiles,
  versionsOf,
  withNodePaths,
} from '@skep/contract';
import type { Host } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { intactFile } from '../bundle/checksums.ts';
import { planStudy, type StudyPlan, studyWarnings } from '../plan/plan.ts';
import { describeMistake, ScenarioError } from '../plan/scenario-source.ts';
import { optionsForCluster, whyBusy, whyUnfit } from '../plan/target.ts';
import { RunQueue, type RunQueueComponents, type RunQueueOptions } from './run-queue.ts';
import { readScenarios } from './scenario-list.ts';
import { StudyAnswers } from './study-answers.ts';
import { type Archive, type Job, readPage, StudyStore } from './study-store.ts';

const MAX_RUNS_PER_STUDY = 1_000;
const MAX_OPEN_STUDIES = 100;
const MAX_ISSUES = 20;
const MAX_WAIT_MS = 3_600_000;

type ClusterOptions = ReturnType<typeof optionsForCluster>;

export interface StudyServiceOptions extends RunQueueOptions {
  /** The directory of the example scenarios. */
  readonly scenarios?: string;
}

export class StudyService {
  readonly #host: Host;
  readonly #api: ApiClient;
  readonly #options: StudyServiceOptions;
  readonly #store: StudyStore;
  readonly #queue: RunQueue;
  readonly #answers: StudyAnswers;
  readonly #runners: readonly string[];
  /** By study, the number of finished runs when `studyFile` last published it. */
  readonly #published = new Map<string, number>();
  #scenarios: Promise<ScenarioView[]> | undefined;

  constructor(
    { host, api, archive }: Omit<RunQueueComponents, 'store'> & { readonly archive?: Archive },
    options: StudyServiceOptions,
  ) {
    this.#host = host;
    this.#api = api;
    this.#options = options;
    this.#store = new StudyStore(options.directory, archive);
    this.#queue = new RunQueue({ host, api, store: this.#store }, options);
    this.#answers = new StudyAnswers(this.#store);
    this.#runners = options.simWorker ? ['sim', options.runner] : [options.runner];
  }

  start(): Promise<void> {
    return this.#queue.start();
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  async createStudy(request: NewStudy): Promise<StudyView> {
    return this.#viewOf(
      await this.#accept(request, this.#plan(request, await this.#optionsOfCluster(request))),
    );
  }

  async createRun(request: NewRun): Promise<RunView> {
    const once = { ...request, repeats: 1 };
    const plan = this.#plan(once, await this.#optionsOfCluster(once));
    if (plan.runs.length > 1) {
      throw new StudyRefusal('bad-request', 'The scenario has several variants. Send it to /v1/studies.');
    }
    return (await this.#accept(once, plan)).runs[0]!;
  }

  studies(): StudyView[] {
    return [...this.#queue.jobs.values()].map((job) => this.#viewOf(job));
  }

  requests(): NewStudy[] {
    return [...this.#queue.jobs.values()].map(({ request }) => request);
  }

  runs(study?: string): RunView[] {
    const jobs = study === undefined ? [...this.#queue.jobs.values()] : [this.#job(study)];
    return jobs.flatMap(({ runs }) => runs).map((run) => ({ ...run, progress: this.#queue.progressOf(run) }));
  }

  study(id: string): StudyView {
    return this.#viewOf(this.#job(id));
  }

  async answer(id: string): Promise<StudyAnswer> {
    return this.#answers.of(this.#job(id));
  }

  async scenarios(): Promise<ScenarioView[]> {
    const { scenarios: directory, onError } = this.#options;
    if (!directory) return [];
    this.#scenarios ??= readScenarios(directory, {
      runners: this.#runners,
      maxRuns: MAX_RUNS_PER_STUDY,
      onError,
    });
    return this.#scenarios;
  }

  async run(id: string): Promise<RunView> {
    const run = this.#run(id);
    if (!hasEnded(run)) return { ...run, progress: this.#queue.progressOf(run) };
    const folder = await this.#store.folder(run.study);
    return { ...run, record: folder.savedRecordOf(folder.study.runs[run.number - 1]!) };
  }

  async cancelStudy(id: string): Promise<StudyView> {
    const job = this.#job(id);
    await this.#queue.cancel(job, job.runs);
    return this.#viewOf(job);
  }

  async removeStudy(id: string): Promise<void> {
    await this.#queue.remove(this.#job(id));
    this.#published.delete(id);
  }

  awaitEnd(target: { study: string } | { run: string }, waitMs: number, signal: AbortSignal): Promise<void> {
    const runs = 'run' in target ? [this.#run(target.run)] : this.#job(target.study).runs;
    return this.#queue.awaitEnd(runs, Math.min(waitMs, MAX_WAIT_MS), signal);
  }

  async cancelRun(id: string): Promise<RunView> {
    const run = this.#run(id);
    await this.#queue.cancel(this.#job(run.study), [run]);
    return run;
  }

  async studyFile(id: string, file: 'report' | 'table'): Promise<string> {
    const { state, runs } = this.study(id);
    const folder = await this.#store.folder(id);
    // The queue may publish a study only after its last run.
    if (state !== 'finished' && runs.finished > (this.#published.get(id) ?? 0)) {
      folder.publish();
      this.#published.set(id, runs.finished);
    }
    const path = join(folder.path, studyFiles[file]);
    if (existsSync(path)) return readFile(path, 'utf8');
    throw new StudyRefusal('no-results', `Study ${id} has no results. Wait until a run has finished.`);
  }

  async runReport(id: string): Promise<string> {
    return readFile(join(await this.#bundleWith(id, studyFiles.report), studyFiles.report), 'utf8');
  }

  async log(id: string, slot: string): Promise<string> {
    const bundle = await this.#bundleWith(id, bundleFiles.run);
    if (existsSync(join(bundle, bundleLog(slot))))
      return readFile(intactFile(bundle, bundleLog(slot)), 'utf8');
    throw new StudyRefusal(
      'not-found',
      `Run ${id} has no log of ${slot}. Its record lists the logs that it has.`,
    );
  }

  async data(id: string, file: string): Promise<string> {
    const path = intactFile(await this.#bundleWith(id, bundleFiles.run), file);
    return existsSync(path) ? readFile(path, 'utf8') : '';
  }

  async events(id: string, page: PageQuery): Promise<Page<RunEvent>> {
    return readPage(await this.#bundleWith(id, bundleFiles.events), bundleFiles.events, page);
  }

  liveEvents(id: string, { cursor, limit }: PageQuery): Page<RunEvent> {
    const all = this.#queue.eventsOf(this.#run(id));
    const next = cursor + limit;
    return { items: all.slice(cursor, next), ...(next < all.length && { next }) };
  }

  async samples(id: string, page: PageQuery): Promise<Page<RunSample>> {
    return readPage(await this.#bundleWith(id, bundleFiles.samples), bundleFiles.samples, page);
  }

  #viewOf(job: Job): StudyView {
    const { id, name, question, runner, createdAtMs, verdict, warnings } = job;
    const runs = { queued: 0, running: 0, cancelling: 0, finished: 0, cancelled: 0 };
    for (const { state } of job.runs) runs[state] += 1;
    const state = stateOf(runs);
    return {
      id,
      name,
      question,
      runner,
      createdAtMs,
      state,
      runs,
      warnings,
      ...(state === 'finished' && { verdict }),
    };
  }

  /** Undefined unless the request names a lasting cluster. Rejects with `StudyRefusal`. */
  async #optionsOfCluster(request: NewStudy): Promise<ClusterOptions | undefined> {
    const { cluster, awaitUpdate: awaitsUpdate, scenario, id = '' } = request;
    const { runner } = this.#options;
    if (cluster === undefined && awaitsUpdate)
      throw new StudyRefusal('bad-request', '`awaitUpdate` needs `cluster`.');
    if (cluster === undefined) return undefined;
    const { vary, only, packs, builds, repeats = 1, jobs = 1 } = request;
    if ((vary ?? only ?? packs ?? builds) || repeats > 1 || jobs > 1 || (request.runner ?? runner) !== runner)
      throw new StudyRefusal(
        'bad-request',
        'A lasting cluster takes one run, with its own code and runner. Remove the other fields.',
      );
    const view = (await this.#api.listClusters({})).find(({ name }) => name === cluster);
    if (view === undefined)
      throw new StudyRefusal('not-found', `There is no cluster ${cluster}. See /v1/clusters.`);
    // The run of a repeated request may already have injected its faults.
    if (!this.#queue.jobs.has(id)) {
      this.#requireNoRunOn(cluster);
      const reason = whyUnfit(view, await this.#api.listFaults({ params: { cluster } }));
      if (reason !== undefined) throw new StudyRefusal('runs-not-possible', reason);
    }
    return optionsForCluster(scenario, view, { runner, awaitsUpdate });
  }

  #requireNoRunOn(cluster: string): void {
    const reason = whyBusy(cluster, this.runs());
    if (reason !== undefined) throw new StudyRefusal('runs-not-possible', reason);
  }

  #plan(
    { scenario, seed, vary, repeats, only, runner = this.#options.runner }: NewStudy,
    ofCluster?: ClusterOptions,
  ): StudyPlan {
    if (!this.#runners.includes(runner)) {
      const missing = runner === 'sim' ? 'has no simulator' : `cannot use the ${runner} runner`;
      throw new StudyRefusal(
        'runs-not-possible',
        `This control API ${missing}. Set \`runner\` to ${this.#runners.join(' or ')}.`,
      );
    }
    const message = 'The control API runs no setup. Remove this field, or start the study with `skep run`.';
    const check = (plan: ScenarioPlan) =>
      plan.setup === undefined
        ? (ofCluster?.check(plan) ?? runnerLimits(plan, runner))
        : [{ path: ['setup'], message }];
    const options = {
      seed,
      vary,
      repeats,
      runner,
      target: ofCluster?.target,
      version: this.#options.version,
    };
    try {
      if (only === undefined) return planStudy(scenario, { ...options, check });
      // The runner needs to support only the variants of the chosen runs.
      const { runs } = planStudy(scenario, options);
      const chosen = new Set(only.map((number) => runs[number - 1]?.variant.name));
      if (chosen.has(undefined)) {
        throw new StudyRefusal(
          'bad-request',
          `The study has ${runs.length} runs. Remove higher numbers from \`only\`.`,
        );
      }
      return planStudy(scenario, {
        ...options,
        check: (plan, name) => (chosen.has(name) ? check(plan) : []),
      });
    } catch (error) {
      if (!(error instanceof ScenarioError)) throw error;
      const issues = error.mistakes
        .slice(0, MAX_ISSUES)
        .map((mistake) => ({ path: 'body.scenario', message: describeMistake('scenario', mistake) }));
      throw new StudyRefusal('bad-request', issues[0]!.message, issues);
    }
  }

  #accept(request: NewStudy, plan: StudyPlan): Promise<Job> {
    const refusal = (request.jobs ?? 1) > 1 && jobsRefusal(plan.manifest.runner, plan.variants);
    if (refusal) throw new StudyRefusal('bad-request', `${refusal} Remove \`jobs\`.`);
    const { jobs } = this.#queue;
    const { id = toHex(this.#host.random.bytes(6)) } = request;
    return this.#queue.change(async () => {
      const known = jobs.get(id);
      if (known !== undefined) {
        if (isDeepStrictEqual(known.request, request)) return known;
        throw new StudyRefusal('study-exists', `A different study has the id ${id}. Choose another id.`);
      }
      if (request.cluster !== undefined) this.#requireNoRunOn(request.cluster);
      if (this.studies().filter((study) => !hasEnded(study)).length >= MAX_OPEN_STUDIES) {
        throw new StudyRefusal(
          'too-many-requests',
          `${MAX_OPEN_STUDIES} studies are waiting. Wait, or cancel one.`,
        );
      }
      const createdAtMs = this.#host.clock.wallTime();
      const { name, question = name } = plan.variants[0]!.plan;
      const { runner } = plan.manifest;
      const runs = queuedRuns(id, plan, request);
      const job = { id, name, question, runner, createdAtMs, request, runs, warnings: studyWarnings(plan) };
      await this.#store.create(job, plan);
      jobs.set(id, job);
      return job;
    });
  }

  #job(id: string): Job {
    const job = this.#queue.jobs.get(id);
    if (job === undefined) throw new StudyRefusal('not-found', `There is no study ${id}. See /v1/studies.`);
    return job;
  }

  #run(id: string): RunView {
    const run = this.#queue.jobs.get(id.replace(/-\d+$/, ''))?.runs.find((each) => each.id === id);
    if (run === undefined) throw new StudyRefusal('not-found', `There is no run ${id}. See /v1/runs.`);
    return run;
  }

  async #bundleWith(id: string, file: string): Promise<string> {
    const { study, number, state, problem = 'Only finished runs have them.' } = this.#run(id);
    const folder = await this.#store.folder(study);
    const bundle = folder.bundleOf(folder.study.runs[number - 1]!);
    if (existsSync(join(bundle, file))) return bundle;
    throw new StudyRefusal('no-results', `Run ${id} is ${state} and has no results. ${problem}`);
  }
}

function queuedRuns(
  study: string,
  plan: StudyPlan,
  { only, packs, builds, cluster: lasting }: NewStudy,
): RunView[] {
  const numbers = only && new Set(only);
  const chosen = plan.runs.filter(({ number }) => numbers?.has(number) ?? true);
  if (chosen.length > MAX_RUNS_PER_STUDY) {
    throw new StudyRefusal(
      'too-large',
      `The study has ${chosen.length} runs. Send at most ${MAX_RUNS_PER_STUDY}.`,
    );
  }
  for (const { variant } of chosen) {
    const abilities = runnerAbilities[plan.manifest.runner];
    const missing =
      versionsOf(variant.plan)
        .map(({ cluster }) => missingFiles(withNodePaths(cluster), packsOf({ cluster, packs })))
        .find(Boolean) ?? buildsRefusal(codeUsersOf(variant.plan), builds, abilities);
    if (missing !== undefined) throw new StudyRefusal('bad-request', missing);
  }
  return chosen.map(({ number, variant, seed }) => {
    const id = `${study}-${number}`;
    return {
      id,
      study,
      number,
      variant: variant.name,
      seed,
      state: 'queued',
      cluster: lasting ?? `run-${id}`,
      attempts: 0,
    };
  });
}

function stateOf({ queued, running, cancelling, finished, cancelled }: StudyView['runs']): RunState {
  if (queued + running > 0) return running + cancelling + finished > 0 ? 'running' : 'queued';
  if (cancelling > 0) return 'cancelling';
  return cancelled > 0 ? 'cancelled' : 'finished';
}
