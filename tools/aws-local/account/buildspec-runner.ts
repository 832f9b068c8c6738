/** Runs the commands of a buildspec as CodeBuild does, but on this computer and with its Docker engine. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { parse } from 'yaml';
import type { BuildJob } from './front/builds.ts';

/** Makes `aws` the fake AWS CLI of the instances. */
const FAKE_AWS = `aws() { '${process.execPath}' '${join(import.meta.dirname, 'instance/aws.ts')}' "$@"; }`;

/**
 * Rejects if a command fails. `account` has the variables that lead to the emulated account. The front proxy judges the
 * calls of `aws` against the project's role.
 */
export async function runBuildspec(job: BuildJob, account: Readonly<Record<string, string>>): Promise<void> {
  const { phases } = parse(job.buildspec) as { phases: Record<string, { commands: string[] }> };
  const repository = localRepository(job, account);
  const directory = mkdtempSync(join(tmpdir(), 'skep-codebuild-'));
  const env = {
    PATH: process.env.PATH,
    DOCKER_HOST: process.env.DOCKER_HOST,
    HOME: directory,
    ...account,
    AWS_SESSION_TOKEN: `role:${job.role}`,
    ...job.environment,
    SKEP_REPOSITORY: repository,
    // The base images of this computer's engine are in no mirror.
    SKEP_MIRROR: '',
  };
  try {
    for (const command of Object.values(phases).flatMap(({ commands }) => commands))
      await runCommand(job, command, directory, env);
  } finally {
    rmSync(directory, { recursive: true, force: true });
    // The layers stay in the engine's cache. A failed build has left no tag.
    const image = `${repository}:${job.environment.SKEP_IMAGE_TAG}`;
    await promisify(execFile)('docker', ['rmi', '--no-prune', image]).catch(() => undefined);
  }
}

/** The name under which the local engine reaches the build's repository. ECR's host name does not exist here. */
export function localRepository(
  { environment }: BuildJob,
  account: Readonly<Record<string, string>>,
): string {
  return environment.SKEP_REPOSITORY!.replace(/^[^/]+/, new URL(account.AWS_ENDPOINT_URL!).host);
}

/** Runs a shell command, and sends its output to the build's log. Rejects if it fails or the build is stopped. */
export async function runCommand(
  { log, signal }: BuildJob,
  command: string,
  cwd: string,
  env: NodeJS.ProcessEnv,
) {
  signal.throwIfAborted();
  log(`[Container] Running command ${command}`);
  // Its own process group lets us end the children of the shell.
  const child = spawn('sh', ['-c', `exec 2>&1; ${FAKE_AWS}; ${command}`], {
    cwd,
    env,
    detached: true,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  createInterface({ input: child.stdout }).on('line', log);
  const kill = () => process.kill(-child.pid!, 'SIGKILL');
  signal.addEventListener('abort', kill);
  child.once('exit', () => signal.removeEventListener('abort', kill));
  const [status] = await once(child, 'close');
  if (status !== 0) throw new Error(`Command did not exit successfully: exit status ${status}`);
}
