/** Chooses the runner if the user names none. */
import { type ClusterSpec, hasPrograms } from '@skep/contract';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import type { RunnerFlags } from '../../runners/interface/flags.ts';
import { checkAll, isReady } from '../../runners/interface/requirement.ts';
import { chosenRunner } from '../../runners/registry.ts';
import { type FileOptions, planFile } from './scenario-file.ts';

const CHECK_MS = 30_000;

type Groups = Pick<ClusterSpec, 'groups'>;

/** The simulator, or a runner for programs if the scenario has any. Rejects like `runnerForPrograms`. */
export async function defaultRunner(
  context: Context,
  path: string,
  flags: RunnerFlags,
  options: Pick<FileOptions, 'isHunt'> = {},
): Promise<string> {
  // A later step reports the mistakes of the file.
  const study = await planFile(context.host, path, {
    ...options,
    seed: '1',
    runner: 'sim',
    repeats: 1,
  }).catch(() => undefined);
  const plan = study?.variants[0]?.plan;
  if (plan === undefined || !hasPrograms(plan.cluster)) return 'sim';
  return plan.runners?.includes('docker') === false
    ? 'process'
    : runnerForPrograms(context, plan.cluster, flags);
}

/** Processes would not use a Dockerfile, so a spec with one gets Docker. Rejects with `CliError` if that does not work. */
export async function runnerForPrograms(context: Context, spec: Groups, flags: RunnerFlags): Promise<string> {
  const group = groupWithBuild(spec);
  if (group === undefined) return 'process';
  const { requirements } = chosenRunner('run', { runner: 'docker' });
  const missing = (await checkAll(context, requirements(flags), CHECK_MS)).find((check) => !isReady(check));
  if (missing === undefined) return 'docker';
  const advice = missing.fix ? `Run \`${missing.fix}\`.` : (missing.note ?? 'See `skep doctor docker`.');
  throw buildRefusal(group, `That runner needs ${missing.name}. ${advice}`);
}

/** Throws `CliError` if a new cluster with a Dockerfile would run on processes only because their control API runs. */
export function refuseUnusedBuild(spec: Groups): void {
  const group = groupWithBuild(spec);
  if (group !== undefined)
    throw buildRefusal(
      group,
      'The running control API uses processes. Stop its clusters first, or choose another folder in SKEP_STATE.',
    );
}

const groupWithBuild = ({ groups = {} }: Groups) =>
  Object.keys(groups).find((name) => groups[name]!.build !== undefined);

const buildRefusal = (group: string, reason: string) =>
  new CliError(
    'engine',
    exitCodes.machine,
    `Group ${group} has \`build\`, so Skep would run it on Docker. ${reason} To use this computer's own programs instead, add --runner process.`,
  );
