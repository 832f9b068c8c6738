import { type Command, InvalidArgumentError, Option } from 'commander';
import { absolutePath } from '../basics/arguments.ts';
import { usageError } from '../basics/failure.ts';
import { awsRunner } from './aws/runner.ts';
import { DEFAULT_IMAGE, dockerRunner } from './docker/runner.ts';
import type { RunnerFlags, StackFlags } from './interface/flags.ts';
import type { RemoteSession } from './interface/run-options.ts';
import type { Runner } from './interface/runner.ts';
import { kubernetesRunner } from './kubernetes/runner.ts';
import { processRunner } from './process/runner.ts';
import { remoteRuns } from './shared/remote/remote-runner.ts';
import { simRunner } from './sim/runner.ts';

/** Register new runners here. A command's default is the first runner that supports it. */
const runners: readonly Runner[] = [simRunner, processRunner, dockerRunner, kubernetesRunner, awsRunner];

/** The commands, and the part of a runner that each needs. */
const neededParts = { run: 'runs', hunt: 'runs', demo: 'demo', up: 'clusters', disks: 'disks' } as const;
type Use = keyof typeof neededParts;
type RunnerFor<U extends Use> = Runner & Required<Pick<Runner, (typeof neededParts)[U]>>;

/** The runners that a command offers. */
export function runnersFor<U extends Use>(use: U): RunnerFor<U>[] {
  return runners.filter((runner): runner is RunnerFor<U> => neededParts[use] in runner);
}

/** Adds --runner, --image and the options for Kubernetes. */
export function withRunnerOptions(command: Command, use: Use): Command {
  const offered = runnersFor(use);
  const names = offered.map(({ name }) => name);
  const kinds = offered.map(({ nodeIs }) => nodeIs);
  const fallback = names[0] === 'sim' ? '"sim", or "process" for programs' : `"${names[0]}"`;
  const forBuilds = use === 'demo' ? '' : ', or "docker" for a file with `build`';
  const help = `each node is ${kinds.slice(0, -1).join(', ')} or ${kinds.at(-1)} (default: ${fallback}${forBuilds})`;
  command
    .addOption(new Option('--runner <name>', help).choices(names))
    .option('--image <name>', `container image for docker and kubernetes (default: "${DEFAULT_IMAGE}")`);
  if (use !== 'demo') command.option('--rebuild', 'build the images of `build` again, without any cache');
  return withKubernetesOptions(command);
}

export function withKubernetesOptions(command: Command): Command {
  return command
    .option('--context <name>', 'Kubernetes context (default: the current one)')
    .option('--namespace <name>', 'Kubernetes namespace (default: that of the context)')
    .option('--values <file>', 'YAML file with values for the Helm chart', absolutePath)
    .option(
      '--registry <name>',
      'push the images for Kubernetes to this registry, such as ghcr.io/me; Skep builds them',
      parseRegistry,
    );
}

export function parseRegistry(text: string): string {
  if (/^[a-z0-9][a-z0-9.:/_-]*$/.test(text) && !text.includes('//')) return text.replace(/\/$/, '');
  throw new InvalidArgumentError(
    'Use a host and an optional path in lower case, such as ghcr.io/me or localhost:5000.',
  );
}

export const hasKubernetesFlags = ({ context, namespace, values, registry }: RunnerFlags): boolean =>
  (context ?? namespace ?? values ?? registry) !== undefined;

/** Throws `CliError` if the runner would ignore an option for AWS. */
export function refuseStackFlags(
  { stack, region, profile }: Partial<StackFlags>,
  { abilities }: Runner,
): void {
  if ((stack ?? region ?? profile) !== undefined && !abilities.usesStack)
    throw usageError('--stack, --region and --profile require --runner aws.');
}

/** Returns the runner from --runner, or the default. Throws `CliError` if it would ignore an option. */
export function chosenRunner<U extends Use>(use: U, flags: RunnerFlags): RunnerFor<U> {
  const { runner, image } = flags;
  const chosen = runnersFor(use).find(({ name }) => runner === undefined || name === runner)!;
  if (image !== undefined && !chosen.abilities.usesImage) {
    throw usageError('--image requires --runner docker or kubernetes.');
  }
  if (hasKubernetesFlags(flags) && !chosen.abilities.usesChart) {
    throw usageError('--context, --namespace, --values and --registry require --runner kubernetes.');
  }
  if (flags.keepData && !chosen.abilities.keepsData)
    throw usageError('--keep-data requires --runner process.');
  if (flags.capture && !chosen.abilities.captures) throw usageError('--capture requires --runner process.');
  return chosen;
}

/** The runner `name`, whose runs are performed by the control API of an open session. The session stays open after them. */
export function runnerBehind({ api, url }: RemoteSession, name: string): Runner {
  const shared: RemoteSession = { api, url, async start() {}, async end() {} };
  const runs = remoteRuns(
    0,
    () => 0,
    async () => shared,
  );
  return { ...chosenRunner('run', { runner: name }), runs };
}
