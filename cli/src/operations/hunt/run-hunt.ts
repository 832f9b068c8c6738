/** `skep hunt`: performs the runs that a hunt asks for, shows the progress, and saves each finding at once. */

import { setMaxListeners } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import type { RunSample } from '@skep/contract';
import { inconclusiveRecord, planStudy, type StudyPlan } from '@skep/experiments';
import {
  Hunt,
  type HuntPlan,
  type HuntPort,
  huntIssues,
  longFaults,
  Roles,
  scenarioWith,
  Targets,
  type Trial,
  type TrialResult,
  timelineInWords,
} from '@skep/experiments/hunt';
import { BundleWriter, numbered } from '@skep/experiments/node';
import { version } from '@skep/p2p-core/version';
import { absolutePath } from '../../basics/arguments.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import { packFiles } from '../scenario/program-files.ts';
import type { RunWorker } from '../../runners/interface/run-options.ts';
import { defaultRunner, loadStudy, runnerIssues } from '../scenario/scenario-file.ts';
import { runSetup } from '../scenario/setup.ts';
import type { RunnerFlags } from '../../api/runner-choice.ts';
import { chosenRunner } from '../../runners/registry.ts';
import { saving } from '../study/conclusion.ts';
import { hasOtherCode } from '../study/resume.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import { formatDuration, printable } from '../../basics/terminal/format.ts';
import { isOverload, jobsFor, LoadMeter, MAX_JOBS } from './load.ts';
import { HuntReport } from './report.ts';

export interface HuntFlags extends RunnerFlags {
  readonly runs?: number;
  readonly for?: number;
  readonly seed?: string;
  readonly jobs?: number;
  readonly keepGoing?: boolean;
  readonly out?: string;
  readonly junit?: string;
  readonly json?: boolean;
}

export const DEFAULT_RUNS = 30;
/** All runs use the default seed of `skep run`, so that a finding's file fails again without `--seed`. */
const RUN_SEED = '1';
const searchPhases = ['baseline', 'series', 'long', 'random'];

/** Returns the exit status. Rejects with `CliError` or `Interrupted`, after it has reported its findings. */
export async function runHunt(context: Context, file: string, given: HuntFlags): Promise<number> {
  const { host, output, interrupts } = context;
  const flags = { ...given, runner: given.runner ?? (await defaultRunner(host, file)) };
  const runner = chosenRunner('workers', flags);
  const { isSimulated = false } = runner;
  const { seed = '1', out = absolutePath('runs'), for: forMs = Infinity } = flags;
  const { runs = forMs === Infinity ? DEFAULT_RUNS : Infinity } = flags;
  const isLocal = runner.clientPlace !== undefined;
  /** Without --jobs, the load of the runs on this computer decides. */
  const adaptsJobs = isLocal && flags.jobs === undefined;
  let jobs = flags.jobs ?? (isSimulated ? availableParallelism() : 1);
  const options = { seed: RUN_SEED, runner: runner.name, image: flags.image, version };
  const study = await loadStudy(context, file, {
    ...options,
    check: (each) => runnerIssues(runner, each, flags),
  });
  if (study.hunt === undefined)
    throw usageError(`${file} has no field hunt. Add one, such as hunt: { nodes: GROUP, recovery: 20s }.`);
  if (study.runs.length > 1)
    throw usageError('A hunt makes its own runs. Remove vary and repeats from the scenario.');
  const { text, plan } = study.hunt;
  // A scenario with only a workload has not been checked for a hunt yet.
  const [issue] = huntIssues(plan);
  if (issue !== undefined) throw usageError(`${file}: ${issue.path.join('.')}: ${issue.message}`);
  const planOf = (trial: Pick<Trial, 'timeline' | 'forMs'>): StudyPlan => {
    const planned = planStudy(scenarioWith(text, plan, trial), options);
    const { directory, packs } = study.variants[0]!.plan;
    Object.assign(planned.variants[0]!.plan, directory && { directory }, packs && { packs });
    return planned;
  };
  requireFaults(
    plan,
    (timeline) => runnerIssues(runner, planOf({ timeline }).variants[0]!.plan, flags)[0]?.message,
  );
  const original = readFileSync(file, 'utf8');
  await runSetup(context, file, plan.setup);
  await packFiles(file, study.variants, runner.name);

  const folder = saving(() => newFolder(join(out, `${plan.name}-hunt-${runner.name}`)));
  const now = () => host.clock.now();
  const board = createBoard({ sink: output.progress, colour: output.colour, now });
  const note = (line: string) => board.print(line);
  const startedAtMs = now();
  const running = new Map<Trial, number>();
  /** The runs that have had another run beside them. */
  const shared = new WeakSet<Trial>();
  const unused = new Set<string>();
  const labelOf = ({ phase, number }: Trial) =>
    `${searchPhases.includes(phase) ? 'run' : phase.replace('confirm', 'rerun')} ${number}`;
  const timeLeft = () => {
    const [done, tookMs] = [hunt.results.length, now() - startedAtMs];
    const leftMs = Math.min(forMs - tookMs, done < 2 ? Infinity : (tookMs / done) * (runs - done));
    return leftMs === Infinity || leftMs < 1_000 ? '' : `about ${formatDuration(leftMs)} left`;
  };
  const show = () => {
    const fraction = Math.min(1, Math.max(hunt.results.length / runs, (now() - startedAtMs) / forMs));
    const isSearching = hunt.findings.every(({ reruns }) => reruns);
    // Without a terminal, the line after each run shows the progress.
    if (!output.progress.isTTY) return;
    board.show([
      {
        label: 'hunt',
        fraction,
        detail: isSearching ? timeLeft() : 'shrinking and confirming a failure',
      },
      ...[...running].map(([trial, atMs]) => {
        const detail = `at ${Math.round(atMs / 1_000)} s: ${timelineInWords(trial.timeline, hunt.targets)}`;
        return { label: labelOf(trial), fraction: undefined, detail };
      }),
    ]);
  };

  const run = async (trial: Trial, cancel: AbortSignal): Promise<TrialResult> => {
    const signal = AbortSignal.any([interrupts.signal, cancel]);
    const planned = planOf(trial);
    const { plan: each, scenario } = planned.variants[0]!;
    const name = labelOf(trial).replace(' ', '-');
    const bundle = new BundleWriter(join(folder, name), scenario);
    const onProgress = ({ phase, atMs = 0 }: { phase?: string; atMs?: number }) => {
      running.set(trial, phase === 'starting' ? 0 : atMs);
      meter.observe(phase);
      show();
    };
    const meter = new LoadMeter();
    const jobsAtStart = jobs;
    const roles = new Roles();
    running.set(trial, 0);
    if (running.size > 1) for (const other of running.keys()) shared.add(other);
    const worker = idle.pop()!;
    try {
      if (bundle.failure !== undefined)
        throw new CliError('not-saved', exitCodes.inconclusive, bundle.failure);
      const listener = {
        ...bundle.collector,
        onProgress,
        onSample(sample: RunSample) {
          bundle.sample(sample);
          roles.add(sample);
        },
      };
      const runOptions = { seed: RUN_SEED, scenario, flags, listener, note, bundle: bundle.draft };
      const record = await worker
        .run({ ...context, interrupts: { ...interrupts, signal } }, each, runOptions)
        .catch((error) => {
          signal.throwIfAborted();
          if (trial.phase === 'baseline') throw error;
          return inconclusiveRecord(planned, planned.runs[0]!, error.message);
        });
      const { load } = meter;
      const wasOverloaded = isLocal && isOverload(load);
      if (adaptsJobs && trial.phase === 'baseline') jobs = jobsFor(load);
      // The runs that share an overload end at about the same time, and must lower the number only once.
      else if (adaptsJobs && wasOverloaded) jobs = Math.min(jobs, Math.max(1, jobsAtStart - 1));
      const result = { ...trial, record, roles, wasOverloaded, wasShared: shared.has(trial) };
      if (record.verdict === 'passed') return result;
      const { path, record: saved } = bundle.finish(hasOtherCode(planned) ? { ...record, file } : record);
      if (path === undefined) throw new CliError('not-saved', exitCodes.inconclusive, bundle.failure!);
      unused.add(path);
      return { ...result, record: saved, bundle: path };
    } finally {
      bundle.discard();
      running.delete(trial);
      idle.push(worker);
    }
  };
  let notedJobs = jobs;
  const port: HuntPort = {
    ...{ run, now },
    jobs: () => jobs,
    onResult(result) {
      unused.delete(result.bundle!);
      const { phase, timeline, record, wasOverloaded } = result;
      const left = searchPhases.includes(phase) ? timeLeft() : '';
      const words = timelineInWords(timeline, hunt.targets) + (left && ` (${left})`);
      note(printable(`  ${labelOf(result).padEnd(10)} ${record.verdict.padEnd(7)} ${words}`));
      if (record.problem) note(printable(`             ${record.problem.split('\n')[0]}`));
      if (wasOverloaded) note('             This computer was overloaded during that run.');
      if (jobs !== notedJobs) note(`Running ${jobs} at a time. --jobs sets another number.`);
      notedJobs = jobs;
    },
    onFinding: (finding) => report.save(finding, note),
  };
  const hunt = new Hunt(plan, port, {
    seed,
    runs,
    forMs,
    keepsGoing: flags.keepGoing === true,
    isRepeatable: isSimulated,
  });
  const report = new HuntReport(hunt, { file, text: original, flags, runner: runner.name });

  setMaxListeners(0, interrupts.signal);
  const workers = await runner.workers(context, { flags, note }, adaptsJobs ? MAX_JOBS : jobs);
  const idle: RunWorker[] = [...workers];
  let isComplete = false;
  try {
    await hunt.run();
    isComplete = true;
  } finally {
    await Promise.all(workers.map((worker) => worker.close()));
    // A cancelled run may have finished and saved its bundle anyway. No finding refers to such a bundle.
    for (const path of unused) rmSync(path, { recursive: true });
    if (readdirSync(folder).length === 0) rmSync(folder, { recursive: true });
    if (output.progress.isTTY) board.show([]);
    board.settle();
    if (hunt.results.length > 0) report.print(output, isComplete);
  }
  return report.verdict === 'passed' ? exitCodes.ok : exitCodes[report.verdict];
}

/** Throws `CliError` before the first run if the nodes or the runner do not allow the hunt's faults. */
function requireFaults(plan: HuntPlan, refusalOf: (timeline: Trial['timeline']) => string | undefined): void {
  const targets = new Targets(plan);
  for (const kind of plan.hunt.faults ?? [undefined]) {
    const ofKind = new Targets({
      ...plan,
      hunt: { ...plan.hunt, loseDisks: undefined, faults: kind && [kind] },
    });
    if (longFaults(ofKind, '1').length === 0)
      throw usageError(
        `No ${kind ?? 'generated'} fault fits these nodes and this timeline. Change hunt.nodes or hunt.faults.`,
      );
  }
  for (const each of longFaults(targets, '1')) {
    const refusal = refusalOf([each]);
    if (refusal !== undefined)
      throw usageError(
        `This runner cannot inject a ${each.fault.kind} fault. ${refusal} Or list the other kinds in hunt.faults.`,
      );
  }
}

/** Creates a folder, with a number after its name if that is taken. */
function newFolder(path: string, number = 1): string {
  const folder = numbered(path, number);
  return mkdirSync(folder, { recursive: true }) === undefined ? newFolder(path, number + 1) : folder;
}
