import { basename, join } from 'node:path';
import { bundleFiles, MAX_REPEATS } from '@skep/contract';
import {
  analyse,
  metricsTable,
  renderReport,
  type StudyResults,
  shellCommand,
  type Table,
} from '@skep/experiments';
import type { StudyFolder } from '@skep/experiments/study';
import { Command, InvalidArgumentError, Option } from 'commander';
import { absolutePath, parseInteger } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { usageError } from '../../basics/failure.ts';
import { formatWideTable } from '../../basics/terminal/format.ts';
import {
  type Assignment,
  assign,
  prepareAssignment,
  studyName,
} from '../../operations/assignment/assignment.ts';
import { saving } from '../../operations/run/saving.ts';
import { loadStudy } from '../../operations/scenario/scenario-file.ts';
import { requireRoom } from '../../operations/study/resume.ts';
import { performStudy } from '../../operations/study/run-study.ts';
import { studySummaryLines } from '../../operations/study/study-summary.ts';
import { placeOptions, type RunnerFlags } from '../../runners/interface/flags.ts';
import {
  chosenRunner,
  hasKubernetesFlags,
  runnersFor,
  withKubernetesOptions,
} from '../../runners/registry.ts';
import { save } from './report.ts';

interface FidelityFlags extends RunnerFlags {
  readonly runners: readonly string[];
  readonly repeats: number;
  readonly variant?: string;
  readonly out?: string;
  readonly fresh?: boolean;
  readonly json?: boolean;
}

export function fidelityCommand(perform: Perform): Command {
  return withKubernetesOptions(new Command('fidelity'))
    .description('Run a scenario on several runners, and show the differences side by side')
    .argument('<scenario>', 'scenario (YAML file)', absolutePath)
    .addOption(
      new Option('--runners <names>', 'runners to compare with the first one')
        .argParser(parseRunners)
        .default(['sim', 'process'], 'sim,process'),
    )
    .option('--repeats <n>', 'runs on each runner', parseInteger(1, MAX_REPEATS), 5)
    .option('--variant <name>', 'the variant to run (default: the first)')
    .option('--image <name>', 'container image for docker and kubernetes')
    .option('--out <dir>', 'folder for the results (default: runs)', absolutePath)
    .option('--fresh', 'start in new folders, without reusing finished runs')
    .option('--json', 'print the result as JSON; progress goes to standard error')
    .addHelpText(
      'after',
      '\nThe exit status is that of skep run. Differences between runners do not change it.',
    )
    .action((path: string, flags: FidelityFlags) =>
      perform(flags, (context) => fidelity(context, path, flags)),
    );
}

async function fidelity(context: Context, path: string, flags: FidelityFlags): Promise<number> {
  const { output } = context;
  const assignments = await assignAll(context, path, flags);
  const folders: StudyFolder[] = [];
  // The runners may have different architectures, so the setup runs for each.
  for (const assignment of assignments) {
    const code = await prepareAssignment(context, assignment);
    await requireRoom(context, assignment);
    folders.push(await performStudy(context, assignment, code));
  }
  const results = sideBySide(folders, assignments[0]!.runs[0]!.variant.name, flags);
  const summary = analyse(results);
  const studies = folders.map((folder) => folder.path);
  // The name lists its sources, so a report never replaces one about other runs.
  const name = studies.map((study) => basename(study).replace(/.*-study-/, '')).join('-');
  const report = save(join(studies[0]!, '..', `${name}.html`), renderReport(results, summary));
  for (const line of studySummaryLines(summary, tableLines(metricsTable(summary)))) output.line(line);
  output.line(`  report        ${report}`);
  output.result({ verdict: summary.verdict, report, studies, summary });
  return summary.verdict === 'passed' ? exitCodes.ok : exitCodes[summary.verdict];
}

/** Lets every runner refuse the scenario before the first one starts. */
async function assignAll(context: Context, path: string, flags: FidelityFlags): Promise<Assignment[]> {
  const { runners, repeats, fresh, out = absolutePath('runs') } = flags;
  if (hasKubernetesFlags(flags) && !runners.includes('kubernetes'))
    throw usageError(
      '--context, --namespace, --values and --registry require kubernetes among the --runners.',
    );
  const cluster = {
    context: flags.context,
    namespace: flags.namespace,
    values: flags.values,
    registry: flags.registry,
  };
  const { variants } = await loadStudy(context, path, { seed: '1', runner: runners[0]!, repeats });
  const wanted = [flags.variant ?? variants[0]!.name];
  const assignments: Assignment[] = [];
  for (const runner of runners) {
    const { usesImage, usesChart } = chosenRunner('run', { runner }).abilities;
    const own = { ...(usesImage && { image: flags.image }), ...(usesChart && cluster) };
    const assignment = await assign(context, path, { runner, repeats, fresh, ...own, variant: wanted });
    const { study, runs } = assignment;
    const { variant, number } = runs[0]!;
    const folder = `${study.name}-fidelity${number === 1 ? '' : `-variant-${number}`}`;
    assignments.push({
      ...assignment,
      runs: runs.filter((run) => run.variant === variant),
      path: join(out, folder, studyName(study)),
    });
  }
  return assignments;
}

/** A study whose variants are the runners. */
function sideBySide(folders: readonly StudyFolder[], variant: string, flags: FidelityFlags): StudyResults {
  const { runners, repeats, image } = flags;
  const variants = folders.map((folder) => {
    const { plan, ...results } = saving(() => folder.publish()).variants.find(
      ({ name }) => name === variant,
    )!;
    const subject = variant === plan.name ? variant : `${plan.name} with ${variant}`;
    const question = `How well do ${runners.slice(0, -1).join(', ')} and ${runners.at(-1)} agree on ${subject}?`;
    const expect = { ...plan.expect, variants: undefined };
    return { ...results, name: folder.study.manifest.runner, plan: { ...plan, question, expect } };
  });
  const command = shellCommand([
    ...['skep', 'study', 'fidelity', join(basename(folders[0]!.path), bundleFiles.scenario)],
    ...['--runners', runners.join(), '--repeats', String(repeats)],
    ...(flags.variant === undefined ? [] : ['--variant', variant]),
    ...(image === undefined ? [] : ['--image', image]),
    ...placeOptions(flags),
  ]);
  return { variants, repeats, command };
}

function tableLines({ headings, rows }: Table): string[] {
  return formatWideTable(
    headings,
    rows.map(({ name, cells }) => [
      name,
      ...cells.map(({ text, detail }) => (detail ? `${text} (${detail})` : text)),
    ]),
  );
}

function parseRunners(text: string): string[] {
  const known = runnersFor('run').map(({ name }) => name);
  const names = [...new Set(text.split(','))];
  if (names.length < 2 || !names.every((name) => known.includes(name))) {
    throw new InvalidArgumentError(`Name at least two of ${known.join(', ')}, as in sim,process.`);
  }
  return names;
}
