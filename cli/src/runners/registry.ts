import { type Command, Option } from 'commander';
import { usageError } from '../failure.ts';
import { awsRunner } from './aws.ts';
import { DEFAULT_IMAGE, dockerRunner } from './docker.ts';
import { processRunner } from './process.ts';
import type { Runner } from './runner.ts';
import { simRunner } from './sim.ts';

/** Register new runners here. A command's default is the first runner that supports it. */
const runners: readonly Runner[] = [simRunner, processRunner, dockerRunner, awsRunner];

type Use = 'run' | 'demo' | 'up';
export type RunnerFor<U extends Use> = Runner & Required<Pick<Runner, U>>;

export interface RunnerFlags {
  readonly runner?: string;
  readonly image?: string;
}

export function runnersFor<U extends Use>(use: U): RunnerFor<U>[] {
  return runners.filter((runner): runner is RunnerFor<U> => runner[use] !== undefined);
}

/** Adds --runner and --image. */
export function withRunnerOptions(command: Command, use: Use): Command {
  const offered = runnersFor(use);
  const names = offered.map(({ name }) => name);
  const kinds = offered.map(({ nodeIs }) => nodeIs);
  const help = `each node is ${kinds.slice(0, -1).join(', ')} or ${kinds.at(-1)} (default: "${names[0]}")`;
  return command
    .addOption(new Option('--runner <name>', help).choices(names))
    .option('--image <name>', `container image for --runner docker (default: "${DEFAULT_IMAGE}")`);
}

/** Returns the runner from --runner, or the default. Throws `CliError` if it would ignore --image. */
export function chosenRunner<U extends Use>(use: U, { runner, image }: RunnerFlags): RunnerFor<U> {
  const chosen = runnersFor(use).find(({ name }) => runner === undefined || name === runner)!;
  if (image !== undefined && !chosen.usesImage) {
    throw usageError('--image requires --runner docker.');
  }
  return chosen;
}
