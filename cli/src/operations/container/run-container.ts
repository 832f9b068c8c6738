/** Runs a command in one Linux container, in the current folder and as the current user. */
import { spawn, spawnSync } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join, sep } from 'node:path';
import { containerSecurityOptions } from '@skep/linux/computer';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { freePort } from '../../basics/free-port.ts';
import { modulesFolder } from '../../basics/programs.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { ensureImage, type ImageSettings } from './image.ts';

/** Each control API in the container takes one, such as that of `skep up` and that of a run. */
const PUBLISHED_PORTS = 4;
const passedVariables = ['SKEP_OFFLINE', 'SKEP_DEBUG', 'NO_COLOR', 'TERM', 'CI'];

/**
 * Runs `skep` with `args`, or a shell if there are none. Resolves with its exit code once the container is gone.
 * Rejects with `CliError` if Docker is missing or the image cannot be built.
 */
export async function runContainer(
  context: Context,
  settings: Omit<ImageSettings, 'userId'>,
  args: readonly string[],
): Promise<number> {
  const { output, interrupts } = context;
  const [userId, groupId] = userInContainer();
  const image = await ensureImage(context, { ...settings, userId });
  const name = `skep-container-${randomBytes(4).toString('hex')}`;
  const ports = await Promise.all(Array.from({ length: PUBLISHED_PORTS }, () => freePort()));
  const options = [
    `--name=${name}`,
    '--hostname=skep-container',
    `--user=${userId}:${groupId}`,
    `--workdir=${process.cwd()}`,
    `--env=SKEP_PUBLISHED_PORTS=${ports}`,
    ...passedVariables.map((variable) => `--env=${variable}`),
    ...ports.map((port) => `--publish=127.0.0.1:${port}:${port}`),
    ...containerSecurityOptions.map((option) => `--security-opt=${option}`),
    ...mountOptions(context),
    process.stdin.isTTY && process.stdout.isTTY ? '-it' : '-i',
  ];
  const isShell = args.length === 0;
  output.note("This container has weaker isolation than Docker's default, so run only code that you trust.");
  if (isShell) output.note('It sees only this folder. Leave it with `exit`, which also ends its clusters.');
  interrupts.signal.throwIfAborted();
  const command = isShell ? ['bash'] : ['skep', ...args];
  const docker = spawn('docker', ['run', '--rm', '--init', ...options, image, ...command], {
    stdio: 'inherit',
  });
  const remove = () => spawnSync('docker', ['rm', '--force', name]);
  // Docker passes the signal on, so a command can save its results. A shell would ignore it.
  interrupts.signal.addEventListener('abort', isShell ? remove : () => docker.kill('SIGINT'));
  interrupts.hurry.addEventListener('abort', remove);
  const [code] = await once(docker, 'exit');
  // The container outlives a client that was killed.
  remove();
  interrupts.signal.throwIfAborted();
  if (code === exitCodes.inconclusive)
    output.note('If a program was not found, add its Debian package: `skep container --install PACKAGE …`.');
  return code ?? exitCodes.failed;
}

/** The IDs under which new files belong to the current user. With rootless Docker, those are the IDs of root. */
function userInContainer(): [userId: number, groupId: number] {
  const refusal = (message: string) => new CliError('engine', exitCodes.machine, message);
  if (!process.getuid || !process.getgid) throw refusal('On Windows, install and run Skep inside WSL 2.');
  const { status, stdout, error } = spawnSync(
    'docker',
    ['info', '--format={{.OSType}} {{.SecurityOptions}}'],
    { encoding: 'utf8' },
  );
  if (error) throw refusal('The docker command is missing. Install Docker Engine, Docker Desktop or Colima.');
  if (status !== 0 || !stdout.startsWith('linux'))
    throw refusal(
      'The Docker engine does not respond. Start it, and check your access with `docker version`.',
    );
  return stdout.includes('rootless') ? [0, 0] : [process.getuid(), process.getgid()];
}

/** Mounts the current folder at its own path, so that the printed paths are right on the host too. */
function mountOptions({ env, output }: Context): string[] {
  const folder = process.cwd();
  const keptFolder = (name: string) => {
    const path = join(stateDirectory(env), 'container', name);
    mkdirSync(path, { recursive: true, mode: 0o700 });
    return path;
  };
  const mounts = [bindMount(folder, folder), bindMount(keptFolder('home'), '/skep-home')];
  // These packages have programs for the host's system, and `npm ci` in the container would replace them.
  if (modulesFolder.startsWith(folder + sep)) {
    mounts.push(bindMount(keptFolder(`modules-${hash('sha1', modulesFolder)}`), modulesFolder));
    output.note(
      'The container has its own node_modules. If your program needs packages, run `npm ci` there once.',
    );
  }
  return mounts;
}

/** The option's value is a line of CSV. */
function bindMount(source: string, target: string): string {
  const fields = ['type=bind', `source=${source}`, `target=${target}`];
  return `--mount=${fields.map((field) => `"${field.replaceAll('"', '""')}"`).join(',')}`;
}
