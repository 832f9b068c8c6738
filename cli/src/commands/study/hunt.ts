import { basename } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { absolutePath, parseInteger, parseTime } from '../../basics/arguments.ts';
import type { Perform } from '../../basics/context.ts';
import { withResultFiles } from '../../basics/result-files.ts';
import {
  DEFAULT_HOURS_PER_NODE,
  DEFAULT_RUNS,
  type HuntFlags,
  PAID_SHRINK_RUNS,
} from '../../operations/hunt/options.ts';
import { runHunt } from '../../operations/hunt/run-hunt.ts';
import { withOptionalStack } from '../../runners/aws/flags.ts';
import { withRunnerOptions } from '../../runners/registry.ts';
import { keepDataOption, markdownOption, parseSeed } from './run.ts';

const HELP = `
The scenario names the nodes that get faults, and the time that they have to recover:
  hunt: { nodes: store }
  recovery: 20s
A scenario with a workload or messages needs no such line.
The hunt runs it without faults, and then with series of short faults, long faults and random timelines. It shrinks
a failing timeline, repeats it, and writes it to a scenario file beside yours. The run's bundle gets a bug report,
finding.md. \`skep new program\` writes an example.
--runs and --for limit only the search. Shrinking takes up to about 5 more minutes, and then the reruns follow.
On AWS, shrinking takes about ${PAID_SHRINK_RUNS} runs instead, and --instance-hours limits all runs together.

Exits with 0 if it finds nothing, 1 if it finds a failure, and 9 if the test is broken or a run could not be completed.`;

export function huntCommand(perform: Perform): Command {
  return withOptionalStack(withRunnerOptions(new Command('hunt'), 'hunt'))
    .argument('<scenario>', 'YAML file with workload, messages or hunt', absolutePath)
    .option(
      '--runs <n>',
      `max runs of the search (default without --for: ${DEFAULT_RUNS})`,
      parseInteger(2, 1_000_000),
    )
    .option('--for <time>', 'start no run of the search after this time, such as 15m', parseTime)
    .option('--seed <n>', 'random seed of the timelines (default: 1)', parseSeed)
    .option(
      '--jobs <n>',
      'runs at a time (default: as many as this computer can take, or 1 on Kubernetes and AWS)',
      parseInteger(1, 1_024),
    )
    .option(
      '--instance-hours <n>',
      `on AWS, start no run that could exceed this total (default: ${DEFAULT_HOURS_PER_NODE} for each node)`,
      parseInteger(1, 1_000_000),
    )
    .option('--keep-going', 'look for other failures after the first')
    .addOption(keepDataOption())
    .option('--out <dir>', 'folder for the bundles of failing runs (default: runs)', absolutePath)
    .option('--junit <file>', 'also write the result as JUnit XML', absolutePath)
    .addOption(markdownOption())
    .option('--json', 'print the result as JSON; progress goes to standard error')
    .addHelpText('after', HELP)
    .addOption(new Option('-c, --cluster <name>').hideHelp().argParser(refuseCluster))
    .action((file: string, flags: HuntFlags) =>
      perform(flags, (context) =>
        withResultFiles(flags, { command: 'skep hunt', name: basename(file) }, () =>
          runHunt(context, file, flags),
        ),
      ),
    );
}

function refuseCluster(): never {
  throw new InvalidArgumentError(
    'The runs of a hunt must be independent, so each needs a new cluster. Remove this option.',
  );
}
