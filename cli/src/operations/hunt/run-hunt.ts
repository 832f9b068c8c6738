/** `skep hunt`: connects the search to its runs, its folder, the terminal and the report. */

import { setMaxListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import { messageOf } from '@skep/contract/unknown-values';
import { runSizeOf } from '@skep/experiments';
import { courseInWords, Hunt, type HuntPort, type Trial, UsualLines } from '@skep/experiments/hunt';
import type { Context } from '../../basics/context.ts';
import { usableCores } from '../../basics/cores.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { prepareAssignment } from '../assignment/assignment.ts';
import { withLink } from '../watch/link.ts';
import { Watch } from '../watch/watch.ts';
import { Budget, HOUR_MS } from './budget.ts';
import { createHuntBoard, labelOf } from './hunt-board.ts';
import { HuntFolder } from './hunt-folder.ts';
import { Jobs } from './load.ts';
import { assignHunt, type HuntAssignment, type HuntFlags } from './options.ts';
import { HuntReport } from './report.ts';
import { trialRunner } from './trials.ts';

/** Returns the exit status. Rejects with `CliError` or `Interrupted`, after it has reported its findings. */
export async function runHunt(context: Context, file: string, given: HuntFlags): Promise<number> {
  const assignment = await assignHunt(context, file, given);
  const { runner, plan, limitHours } = assignment;
  if (limitHours !== undefined) context.output.note(await describeLimit(context, assignment, limitHours));
  const text = readFileSync(file, 'utf8');
  const { jobs = 1 } = given;
  await runner.billing?.requireRoom(
    context,
    Array(jobs).fill(assignment.study.variants[0]!.plan),
    jobs,
    given,
  );
  const code = await prepareAssignment(context, assignment);
  await code.buildImages();
  const watch = new Watch('hunt', plan.name);
  return withLink(context, runner, watch, () => performHunt(context, assignment, text, watch));
}

async function performHunt(context: Context, assignment: HuntAssignment, text: string, watch: Watch) {
  const { host, output, interrupts, env } = context;
  const { file, flags, runner, plan, limitHours } = assignment;
  const folder = new HuntFolder(assignment.path);
  const jobs = new Jobs(runner.abilities, flags.jobs, usableCores(env));
  const budget = new Budget(host.clock, limitHours);
  const planOf = (trial: Trial) => assignment.planOf(trial).variants[0]!.plan;
  const port: HuntPort = {
    run(trial, cancel) {
      watch.start(trial, labelOf(trial), courseInWords(trial, hunt.targets));
      const result = budget.spend(planOf(trial), () => runTrial(trial, cancel));
      return result.finally(() => watch.stop(trial, 'cancelled'));
    },
    canAfford: (trial) => budget.allows(planOf(trial)),
    now: () => host.clock.now(),
    jobs: () => jobs.count,
    onResult(result) {
      folder.unused.delete(result.bundle!);
      board.printResult(result);
    },
    onAlarm: (alarm, isInDoubt) => board.printAlarm(alarm, isInDoubt),
    onFinding: (finding) => report.save(finding, board.note),
  };
  const hunt = new Hunt(plan, port, assignment.search);
  const board = createHuntBoard(context, hunt, assignment, jobs);
  const usualLines = new UsualLines();
  const report = new HuntReport(hunt, { file, text, flags, runner: runner.name, usualLines, watch });

  setMaxListeners(0, interrupts.signal);
  const workers = await runner.runs.workers(context, { flags, note: board.note }, jobs.max);
  const runTrial = trialRunner(context, assignment, { workers, jobs, folder, board, usualLines, watch });
  const noteDeletion = () => board.note('Deleting the machines. Press Ctrl-C again to stop waiting.');
  if (runner.billing) interrupts.signal.addEventListener('abort', noteDeletion);
  let isComplete = false;
  try {
    await hunt.run();
    isComplete = true;
  } finally {
    await Promise.all(workers.map((worker) => worker.close()));
    folder.tidy();
    board.settle();
    if (limitHours !== undefined)
      output.note(`The runs took up to ${budget.usedHours.toFixed(1)} of ${limitHours} instance-hours.`);
    if (hunt.results.length > 0) report.print(output, isComplete);
  }
  return report.verdict === 'passed' ? exitCodes.ok : exitCodes[report.verdict];
}

async function describeLimit(context: Context, { runner, study, flags }: HuntAssignment, hours: number) {
  const size = runSizeOf(study.variants[0]!.plan);
  const runMs = runner.runs.estimate(size).timeMs;
  const runs = (hours * HOUR_MS) / size.nodes / runMs;
  const price = await runner.billing!.price(context, size, runMs, flags).then(
    (dollars) => `That would cost about $${(runs * dollars).toFixed(2)}.`,
    (error) => `Their price is unknown. ${messageOf(error)}`,
  );
  return `This hunt uses at most ${hours} instance-hours. ${price} --instance-hours sets another limit.`;
}
