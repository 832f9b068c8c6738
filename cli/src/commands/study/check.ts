import { scenarioJsonSchema } from '@skep/contract';
import { countOf } from '@skep/contract/words';
import { describeMistake, type Mistake, ScenarioError } from '@skep/experiments';
import { HostError } from '@skep/host';
import { Command, Option } from 'commander';
import { absolutePath } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { printable } from '../../basics/terminal/format.ts';
import { planFile, runnerIssues } from '../../operations/scenario/scenario-file.ts';
import type { RunnerFlags } from '../../runners/interface/flags.ts';
import { chosenRunner, runnersFor } from '../../runners/registry.ts';

export function checkCommand(perform: Perform): Command {
  const runners = runnersFor('run').map(({ name }) => name);
  return new Command('check')
    .description('List the mistakes in scenarios and all their variants, with file, line and field')
    .argument('<files...>', 'scenarios (YAML files)')
    .addOption(new Option('--runner <name>', 'also check that this runner can run them').choices(runners))
    .option('--image <name>', 'with --runner docker, the image that must contain the clients')
    .option('--json', 'print the result as JSON')
    .addHelpText('after', '\nExits with 0 if all files are valid, and 1 if any is not.')
    .action((paths: string[], flags: RunnerFlags & { json?: boolean }) =>
      perform(flags, async (context) => {
        const files = [];
        for (const file of paths) {
          const mistakes = await checkFile(context, file, flags);
          for (const mistake of mistakes) context.output.line(printable(describeMistake(file, mistake)));
          files.push({ file, mistakes });
        }
        const ok = files.every(({ mistakes }) => mistakes.length === 0);
        context.output.result({ ok, files });
        return ok ? exitCodes.ok : exitCodes.failed;
      }),
    );
}

export function schemaCommand(perform: Perform): Command {
  return new Command('schema')
    .description('Print the JSON Schema of scenario files, for editors')
    .action(() =>
      perform({}, async ({ output }) => {
        output.line(JSON.stringify(scenarioJsonSchema(), undefined, 2));
        return exitCodes.ok;
      }),
    );
}

async function checkFile(context: Context, file: string, flags: RunnerFlags): Promise<readonly Mistake[]> {
  const runner = chosenRunner('run', flags);
  try {
    const { variants, runs } = await planFile(context.host, absolutePath(file), {
      seed: '1',
      runner: runner.name,
      check: (plan) => (flags.runner === undefined ? [] : runnerIssues(runner, plan, flags)),
    });
    context.output.line(
      `${printable(file)}: valid, ${countOf(variants.length, 'variant')}, ${countOf(runs.length, 'run')}`,
    );
    return [];
  } catch (error) {
    if (error instanceof ScenarioError) return error.mistakes;
    if (error instanceof HostError) return [{ message: error.message }];
    throw error;
  }
}
