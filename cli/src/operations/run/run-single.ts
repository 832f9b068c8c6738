/** Performs a single run in this process, and shows its events as they happen. */
import { join } from 'node:path';
import { MERGED_LOG, studyFiles } from '@skep/contract';
import { BundleWriter, LineFile } from '@skep/experiments/node';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { caseOfRun, writeJunit } from '../../basics/junit.ts';
import { RunBoard } from './run-board.ts';
import type { RunListener } from '../../runners/interface/run-options.ts';
import { summaryLines } from './summary.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import type { Assignment } from '../assignment/assignment.ts';
import { saving } from '../study/conclusion.ts';
import { hasOtherCode } from '../study/resume.ts';

/** Returns the exit status. Rejects with `Interrupted` or `CliError`. */
export async function runSingle(
  context: Context,
  { file, study, runs, runner, path, flags }: Assignment,
): Promise<number> {
  const { host, output } = context;
  const { seed, variant } = runs[0]!;
  const { plan, scenario } = variant;
  const now = () => host.clock.now();
  const terminal = createBoard({ sink: output.progress, colour: output.colour, now });
  const board = new RunBoard(terminal, now);
  const bundle = new BundleWriter(path, scenario);
  let trace: LineFile | undefined;
  const listener: RunListener = {
    ...bundle.collector,
    onEvent: (event) => {
      bundle.event(event);
      board.event(event);
    },
    onProgress: (progress, virtualMs) => board.progress(progress, virtualMs),
    ...(flags.trace && { onTrace: (entry) => saving(() => trace?.add(JSON.stringify(entry))) }),
  };
  try {
    if (bundle.failure !== undefined) throw new CliError('not-saved', exitCodes.inconclusive, bundle.failure);
    trace = saving(() => (flags.trace === undefined ? undefined : new LineFile(flags.trace)));
    const note = (text: string) => terminal.print(text);
    const options = { seed, scenario, flags, listener, note, bundle: bundle.draft };
    const advice: string[] = [];
    const measured = flags.keep
      ? await (await import('./kept-run.ts')).runKeeping(context, plan, options, (lines) =>
          advice.push(...lines),
        )
      : await runner.run(context, plan, options);
    const { record, path: place } = bundle.finish(hasOtherCode(study) ? { ...measured, file } : measured);
    board.settle();
    for (const line of summaryLines(record)) output.line(line);
    if (place !== undefined) {
      output.line(`  bundle        ${place}`);
      output.line(`  report        ${join(place, studyFiles.report)}`);
      if (record.logs) output.line(`  log           ${join(place, MERGED_LOG)}`);
    }
    for (const line of advice) output.note(line);
    output.result({ ...record, bundle: place });
    if (flags.junit)
      saving(() => writeJunit(flags.junit!, 'skep run', [caseOfRun(plan.name, `seed ${seed}`, record)]));
    return record.verdict === 'passed' ? exitCodes.ok : exitCodes[record.verdict];
  } catch (error) {
    const place = bundle.interrupt();
    board.settle();
    if (place) output.note(`The logs of the interrupted run are in ${join(place, MERGED_LOG)}`);
    throw error;
  } finally {
    board.settle();
    bundle.discard();
    saving(() => trace?.close());
  }
}
