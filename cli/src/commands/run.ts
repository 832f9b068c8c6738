import { join } from 'node:path';
import { bundleName, type RunRecord, type ScenarioPlan } from '@skep/contract';
import { BundleWriter, LineFile } from '@skep/experiments/node';
import { Command, InvalidArgumentError, Option } from 'commander';
import { absolutePath } from '../arguments.ts';
import type { Context, Perform } from '../context.ts';
import { exitCodeHelp, exitCodes } from '../exit-codes.ts';
import { CliError } from '../failure.ts';
import { RunBoard } from '../run/run-board.ts';
import type { RunListener } from '../run/run-options.ts';
import { loadStudy } from '../run/scenario-file.ts';
import { summaryLines } from '../run/summary.ts';
import { chosenRunner, type RunnerFlags, withRunnerOptions } from '../runners/registry.ts';
import { createBoard } from '../terminal/board.ts';

interface RunFlags extends RunnerFlags {
  readonly seed: string;
  readonly out: string;
  readonly json?: boolean;
  readonly trace?: string;
}

export function runCommand(perform: Perform): Command {
  return withRunnerOptions(new Command('run'), 'run')
    .description('Run a scenario, check its expectations and save the results')
    .argument('<scenario>', 'scenario (YAML file)', absolutePath)
    .option('--seed <n>', 'random seed; in the simulator, the same seed repeats the run', parseSeed, '1')
    .addOption(
      new Option('--out <dir>', 'folder for result bundles, which are named NAME-SEED-RUNNER')
        .argParser(absolutePath)
        .default(absolutePath('runs'), 'runs'),
    )
    .option(
      '--trace <file>',
      "write the simulator's trace to this file, one JSON object per line",
      absolutePath,
    )
    .option('--json', 'print the result as JSON; progress goes to standard error')
    .addHelpText(
      'after',
      `\nExits with 0 if all expectations are met, 1 if any is not, and 9 if the run could not be completed.\n${exitCodeHelp}`,
    )
    .action((path: string, flags: RunFlags) =>
      perform(flags, async (context) => {
        const runner = chosenRunner('run', flags);
        const study = await loadStudy(context, path, {
          seed: flags.seed,
          runner: runner.name,
          check: (plan) => runner.check?.(plan, context) ?? [],
        });
        const { plan, scenario } = study.variants[0]!;
        requireRunnable(path, plan, flags);
        const record = await run(context, plan, scenario, flags);
        return record.verdict === 'passed' ? undefined : exitCodes[record.verdict];
      }),
    );
}

/** Keeps the seed as a string, because a large number would lose digits. */
function parseSeed(text: string): string {
  if (!/^[0-9]{1,20}$/.test(text))
    throw new InvalidArgumentError('Use a whole number with at most 20 digits.');
  return text;
}

function requireRunnable(path: string, { runners }: ScenarioPlan, flags: RunFlags): void {
  const runner = chosenRunner('run', flags);
  const refuse = (message: string) => new CliError('usage', exitCodes.usage, message);
  if (runners?.includes(runner.name) === false) {
    throw refuse(`${path} runs only on ${runners.join(' and ')}. Use --runner ${runners[0]}.`);
  }
  if (flags.trace !== undefined && !runner.hasTrace) {
    throw refuse(`The ${runner.name} runner does not record traces. Remove --trace.`);
  }
}

async function run(
  context: Context,
  plan: ScenarioPlan,
  scenario: string,
  flags: RunFlags,
): Promise<RunRecord> {
  const { host, output } = context;
  const { seed } = flags;
  const runner = chosenRunner('run', flags);
  const now = () => host.clock.now();
  const terminal = createBoard({ sink: output.progress, colour: output.colour, now });
  const board = new RunBoard(terminal, now);
  const directory = join(flags.out, bundleName({ scenario: plan.name, seed, runner: runner.name }));
  const bundle = new BundleWriter(directory, scenario);
  const trace = flags.trace === undefined ? undefined : new LineFile(flags.trace);
  const listener: RunListener = {
    onEvent: (event) => {
      bundle.event(event);
      board.event(event);
    },
    onSample: (sample) => bundle.sample(sample),
    onProgress: (progress, virtualMs) => board.progress(progress, virtualMs),
    ...(trace !== undefined && { onTrace: (entry) => trace.add(JSON.stringify(entry)) }),
  };
  try {
    const note = (text: string) => terminal.print(text);
    const { record, path: place } = bundle.finish(
      await runner.run(context, plan, { seed, scenario, flags, listener, note }),
    );
    board.settle();
    for (const line of summaryLines(record)) output.line(line);
    output.line(`  bundle        ${place}`);
    output.result({ ...record, bundle: place });
    return record;
  } finally {
    board.settle();
    bundle.discard();
    trace?.close();
  }
}
