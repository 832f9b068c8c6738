/** `skep hunt`: connects the search to its runs, its folder, the terminal and the report. */

import { setMaxListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import { Hunt, type HuntPort } from '@skep/experiments/hunt';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { packFiles } from '../scenario/program-files.ts';
import { runSetup } from '../scenario/setup.ts';
import { createHuntBoard } from './hunt-board.ts';
import { HuntFolder } from './hunt-folder.ts';
import { Jobs } from './load.ts';
import { assignHunt, type HuntFlags } from './options.ts';
import { HuntReport } from './report.ts';
import { trialRunner } from './trials.ts';

/** Returns the exit status. Rejects with `CliError` or `Interrupted`, after it has reported its findings. */
export async function runHunt(context: Context, file: string, given: HuntFlags): Promise<number> {
  const { host, output, interrupts } = context;
  const assignment = await assignHunt(context, file, given);
  const { flags, runner, study, plan } = assignment;
  const text = readFileSync(file, 'utf8');
  await runSetup(context, file, plan.setup);
  await packFiles(file, study.variants, runner.name);

  const folder = new HuntFolder(assignment.path);
  const jobs = new Jobs(runner.abilities, flags.jobs);
  const port: HuntPort = {
    run: (trial, cancel) => runTrial(trial, cancel),
    now: () => host.clock.now(),
    jobs: () => jobs.count,
    onResult(result) {
      folder.unused.delete(result.bundle!);
      board.printResult(result);
    },
    onFinding: (finding) => report.save(finding, board.note),
  };
  const hunt = new Hunt(plan, port, assignment.search);
  const board = createHuntBoard(context, hunt, assignment, jobs);
  const report = new HuntReport(hunt, { file, text, flags, runner: runner.name });

  setMaxListeners(0, interrupts.signal);
  const workers = await runner.runs.workers(context, { flags, note: board.note }, jobs.max);
  const runTrial = trialRunner(context, assignment, { workers, jobs, folder, board });
  let isComplete = false;
  try {
    await hunt.run();
    isComplete = true;
  } finally {
    await Promise.all(workers.map((worker) => worker.close()));
    folder.tidy();
    board.settle();
    if (hunt.results.length > 0) report.print(output, isComplete);
  }
  return report.verdict === 'passed' ? exitCodes.ok : exitCodes[report.verdict];
}
