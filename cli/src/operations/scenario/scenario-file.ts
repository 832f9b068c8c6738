/** Reads scenario files for the commands. */

import { dirname, join, resolve } from 'node:path';
import {
  buildFields,
  chooseShaping,
  codeUsersOf,
  describeMissingImage,
  hasGroupWith,
  hasPrograms,
  IDLE_COMMAND,
  imagesOfRun,
  plannedCluster,
  plannedMembers,
  prefixOf,
  runnerLimits,
  runsProgram,
  type ScenarioIssue,
  type ScenarioPlan,
  scriptLimits,
  timelineCommands,
  usesDirectory,
  versionsOf,
  workloadCommands,
} from '@skep/contract';
import { countOf } from '@skep/contract/words';
import {
  describeMistake,
  inlineClusters,
  inlineScripts,
  inlineStrategies,
  MAX_SCENARIO_BYTES,
  planStudy,
  ScenarioError,
  type StudyOptions,
  type StudyPlan,
  secretsOfPlan,
} from '@skep/experiments';
import type { Host } from '@skep/host';
import { fullVersion } from '@skep/host/version';
import { syntaxErrorIn } from '@skep/node-agent/strategy';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { readInputFile } from '../../basics/input-file.ts';
import { printable } from '../../basics/terminal/format.ts';
import type { RunnerFlags } from '../../runners/interface/flags.ts';
import { NEEDS_REGISTRY } from '../../runners/interface/platform.ts';
import type { Runner } from '../../runners/interface/runner.ts';
import { runnersFor } from '../../runners/registry.ts';
import { describeMissingClients } from './installed-clients.ts';

export type FileOptions = Omit<StudyOptions, 'version'>;

export async function readScenario(host: Host, path: string): Promise<string> {
  return decode(await readInputFile(host, path, MAX_SCENARIO_BYTES));
}

/** Plans the study in a file. Rejects with `ScenarioError`, or with `HostError` if the file is unreadable. */
export async function planFile(host: Host, path: string, options: FileOptions): Promise<StudyPlan> {
  const text = await readScenario(host, path);
  const read = async (file: string) =>
    decode(await host.files.read(resolve(dirname(path), file), scriptLimits.sourceBytes));
  const whole = await inlineScripts(await inlineClusters(text, read), read);
  const study = planStudy(await inlineStrategies(whole, read, options.vary), {
    ...options,
    version: fullVersion,
    check: (plan, variant) => [
      ...unknownRunners(plan),
      ...brokenStrategies(plan),
      ...(options.check?.(plan, variant) ?? []),
    ],
  });
  for (const { plan } of study.variants)
    if (versionsOf(plan).some(({ cluster }) => usesDirectory(cluster)))
      plan.directory = resolve(dirname(path));
  return study;
}

/** Like `planFile`, but warns about scripts, prints each mistake and rejects with `CliError` (`bad-scenario`). */
export async function loadStudy(context: Context, path: string, options: FileOptions): Promise<StudyPlan> {
  const study = await reportingMistakes(context, path, 'bad-scenario', () =>
    planFile(context.host, path, options),
  );
  const warning = scriptWarning(study);
  if (warning !== undefined) context.output.note(warning);
  return study;
}

/** If `read` rejects with `ScenarioError`, prints each mistake and rejects with a `CliError` of this `code`. */
export async function reportingMistakes<T>(
  { output }: Context,
  path: string,
  code: string,
  read: () => Promise<T>,
): Promise<T> {
  try {
    return await read();
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    const { mistakes } = error;
    const lines = mistakes.map((mistake) => printable(describeMistake(path, mistake)));
    if (lines.length > 1) output.note(lines.join('\n'));
    const message = lines.length > 1 ? `${path} has ${countOf(lines.length, 'mistake')}.` : lines[0]!;
    throw new CliError(code, exitCodes.usage, message, { details: { mistakes } });
  }
}

/** Tells the user that the study runs code, if it does. */
export function scriptWarning({ variants, hunt }: StudyPlan): string | undefined {
  const secrets = variants.map(({ plan, name }) => secretsOfPlan(plan, name));
  const quoted = (command: unknown) => {
    const text = secrets.reduce((before, values) => values.hide(before), [command].flat().join(' '));
    return `\`${printable(shortened(text))}\``;
  };
  const files = new Set(
    variants.flatMap(({ plan }) =>
      plan.timeline.flatMap(({ script }) => (typeof script === 'object' && script.file) || []),
    ),
  );
  for (const { image, build } of variants.flatMap(({ plan }) => codeUsersOf(plan))) {
    if (image !== undefined) files.add(`the image ${image}`);
    if (build !== undefined)
      files.add(printable(join(buildFields(build).context, buildFields(build).dockerfile)));
  }
  for (const { command, image, strategy } of variants.flatMap(({ plan }) => codeUsersOf(plan))) {
    if (image === undefined && command !== undefined && command !== IDLE_COMMAND) files.add(quoted(command));
    if (strategy !== undefined) files.add(printable(strategy));
  }
  for (const { command } of variants.flatMap(({ plan }) => [
    ...timelineCommands({ ...plan, hunt: hunt?.plan.hunt }),
    ...workloadCommands(plan),
  ]))
    files.add(quoted(command));
  const { setup } = variants[0]!.plan;
  const places = [
    setup !== undefined && `on this computer: ${quoted(setup)}`,
    files.size > 0 && `on every node: ${[...files].join(', ')}`,
  ].filter(Boolean);
  if (places.length === 0) return undefined;
  return `This scenario runs code ${places.join(', and ')}. Run it only if you trust it.`;
}

const shortened = (command: string) =>
  command
    .trim()
    .replace(/\s+/g, ' ')
    .replace(/^(.{200}).+/, '$1...');

function captureProblemOf(
  plan: ScenarioPlan,
  names: readonly string[],
  { abilities }: Runner,
): string | undefined {
  const programs = plannedMembers(plan)
    .map(({ slot }) => slot)
    .filter(runsProgram);
  const groups = [...new Set(programs.map(prefixOf))];
  if (groups.length === 0) return 'Skep captures only programs, and this cluster has none. Remove --capture.';
  const unknown = names.find((name) => !groups.includes(name) && !programs.includes(name));
  if (unknown !== undefined)
    return `--capture names "${printable(unknown)}", which is no program. Name a node such as ${programs[0]}, or a group: ${groups.join(', ')}.`;
  if (chooseShaping(plannedCluster(plan), abilities) === 'kernel') return undefined;
  return `--capture needs kernel shaping. ${abilities.kernelProblem?.() ?? 'Remove cluster.shaping.'}`;
}

/** The reasons why a runner cannot run a plan with the options of a command. */
export function runIssues(runner: Runner, plan: ScenarioPlan, flags: RunnerFlags): readonly ScenarioIssue[] {
  if (flags.keepData && !hasPrograms(plan.cluster))
    return [
      {
        path: ['cluster'],
        message: 'The cluster has no programs, so it has no data to keep. Remove --keep-data.',
      },
    ];
  const captureProblem = flags.capture && captureProblemOf(plan, flags.capture, runner);
  if (captureProblem) return [{ path: ['cluster'], message: captureProblem }];
  const issues = runnerIssues(runner, plan, flags);
  const lacksRegistry =
    runner.abilities.usesChart && flags.registry === undefined && hasGroupWith(plan.cluster, 'build');
  return issues.length === 0 && lacksRegistry
    ? [{ path: ['cluster', 'groups'], message: NEEDS_REGISTRY }]
    : issues;
}

/** The reasons why a runner cannot run a plan at all. `flags` only name its image. */
export function runnerIssues(
  runner: Runner,
  plan: ScenarioPlan,
  flags: RunnerFlags,
): readonly ScenarioIssue[] {
  const limits = runnerLimits(plan, runner.name, runner.abilities);
  if (limits.length > 0) return limits;
  // The setup may build or pull the image.
  const images = imagesOfRun(plan);
  const missing = images.find((image) => !plan.setup && runner.software?.images?.isMissing(image));
  const place = runner.software?.clientPlace(flags);
  const message = missing
    ? describeMissingImage(missing)
    : place && describeMissingClients(plan.cluster, place);
  return message ? [{ path: ['cluster', 'groups'], message }] : [];
}

export function decode(bytes: Uint8Array): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    throw new ScenarioError([{ message: 'The file is not valid UTF-8. Save it with that encoding.' }]);
  }
}

function brokenStrategies({ cluster, sources }: ScenarioPlan): ScenarioIssue[] {
  return Object.entries(cluster.groups ?? {}).flatMap(([name, { strategy: file }]) => {
    const message = file && syntaxErrorIn({ file, source: sources![file]! });
    return message ? { path: ['cluster', 'groups', name, 'strategy'], message } : [];
  });
}

function unknownRunners({ runners = [], byRunner = {} }: ScenarioPlan): ScenarioIssue[] {
  const names = runnersFor('run').map(({ name }) => name);
  const message = `Unknown runner. Choose one of ${names.join(', ')}.`;
  return [
    ...runners.map((name, index) => ({ name, path: ['runners', index] })),
    ...Object.keys(byRunner).map((name) => ({ name, path: ['byRunner', name] })),
  ].flatMap(({ name, path }) => (names.includes(name) ? [] : [{ path, message }]));
}
