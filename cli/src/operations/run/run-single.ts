/** Performs a single run in this process, and shows its events as they happen. */
import { join } from 'node:path';
import { BUNDLE_CAPTURES, BUNDLE_DATA, MERGED_LOG, type RunRecord, studyFiles } from '@skep/contract';
import { runWarnings } from '@skep/experiments';
import { BundleWriter, LineFile, performRun, type RunListener } from '@skep/experiments/study';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { caseOfRun } from '../../basics/junit.ts';
import { writeResultFiles } from '../../basics/result-files.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import type { LiveCluster } from '../../runners/interface/run-options.ts';
import type { Assignment } from '../assignment/assignment.ts';
import { hasOtherCode } from '../scenario/program-files.ts';
import { withLink } from '../watch/link.ts';
import { reasonOf, Watch } from '../watch/watch.ts';
import { RunBoard } from './run-board.ts';
import { saving } from './saving.ts';
import { interruptionLines, summaryLines } from './summary.ts';

type SingleRun = Pick<Assignment, 'file' | 'study' | 'runs' | 'runner' | 'path' | 'flags'>;

/** Returns the exit status. Rejects with `Interrupted` or `CliError`. */
export function runSingle(context: Context, assignment: SingleRun): Promise<number> {
  const watch = new Watch('run', assignment.study.name);
  return withLink(context, assignment.runner, watch, () => performSingle(context, assignment, watch));
}

async function performSingle(
  context: Context,
  { file, study, runs, runner, path, flags }: SingleRun,
  watch: Watch,
): Promise<number> {
  const { host, output } = context;
  const run = runs[0]!;
  const { seed, variant } = run;
  const { plan, scenario } = variant;
  const now = () => host.clock.now();
  const terminal = createBoard({ sink: output.progress, colour: output.colour, now });
  const board = new RunBoard(terminal, now);
  const bundle = new BundleWriter(path, scenario);
  let trace: LineFile | undefined;
  const advice: string[] = [];
  const measure = async (listener: RunListener) => {
    const note = (text: string) => terminal.print(text);
    const onLive = (live: LiveCluster) => watch.connect(run, live);
    const options = { seed, scenario, flags, listener, note, onLive, bundle: bundle.draft };
    if (!flags.keep) return runner.runs.run(context, plan, options);
    const { runKeeping } = await import('./kept-run.ts');
    return runKeeping(context, plan, options, (lines) => advice.push(...lines));
  };
  const showResult = (record: RunRecord, folder: string | undefined) => {
    watch.finish(run, { record, path: folder });
    watch.conclude({ verdict: record.verdict, reason: reasonOf(record), folder });
  };
  watch.start(run, `${plan.name} seed ${seed}`);
  try {
    if (bundle.failure !== undefined) throw new CliError('not-saved', exitCodes.inconclusive, bundle.failure);
    trace = saving(() => (flags.trace === undefined ? undefined : new LineFile(flags.trace)));
    const { record, path: place } = await performRun({
      study,
      run,
      bundle,
      file: hasOtherCode(study) && !plan.target ? file : undefined,
      signal: context.interrupts.signal,
      measure,
      watcher: {
        onEvent: (event) => board.event(event),
        onProgress: (progress, virtualMs) => board.progress(progress, virtualMs),
        ...(trace && { onTrace: (entry) => saving(() => trace?.add(JSON.stringify(entry))) }),
      },
      onInterrupted(place, record) {
        showResult(record, place);
        board.settle();
        for (const line of interruptionLines(place, record)) output.note(line);
      },
    });
    board.settle();
    showResult(record, place);
    const lines = summaryLines(record);
    for (const line of lines) output.line(line);
    if (place !== undefined) {
      output.line(`  bundle        ${place}`);
      output.line(`  report        ${join(place, studyFiles.report)}`);
      if (record.logs) output.line(`  log           ${join(place, MERGED_LOG)}`);
      if (record.keptData) output.line(`  data          ${join(place, BUNDLE_DATA)}`);
      if (record.captures) output.line(`  captures      ${join(place, BUNDLE_CAPTURES)}`);
    }
    for (const line of advice) output.note(line);
    output.result({ ...record, bundle: place });
    const { verdict, expectations } = record;
    const cases = [caseOfRun(plan.name, `seed ${seed}`, record)];
    const summary = [reasonOf(record), ...runWarnings([record])];
    const result = { command: 'skep run', name: plan.name, verdict, summary, expectations, lines, cases };
    saving(() => writeResultFiles(flags, result));
    return record.verdict === 'passed' ? exitCodes.ok : exitCodes[record.verdict];
  } finally {
    board.settle();
    bundle.discard();
    saving(() => trace?.close());
  }
}
