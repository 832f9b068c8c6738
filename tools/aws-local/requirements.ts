/** Checks this computer, and installs the programs and the image that the emulated account needs. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { isOffline } from '@skep/host/node';
import { BASE_IMAGE, type Flavor, imageExists, PUBLIC_BASE_IMAGE } from '../../test/containers/image.ts';

export interface AwsCli {
  readonly path: string;
  readonly majorVersion: string;
}

const AWS_CLI_PACKAGE = 'awscli==1.45.11';

/** Throws an error that says what to install. Points DOCKER_HOST to the engine that it has checked. */
export function checkRequirements(): void {
  if (process.platform !== 'linux')
    throw new Error('The emulator needs Linux. Run it in a Linux virtual machine.');
  const packages = { bash: 'Bash', docker: 'Docker Engine', setpriv: 'util-linux', flock: 'util-linux' };
  for (const [program, name] of Object.entries(packages)) {
    if (findProgram(program) === undefined)
      throw new Error(`${program} is not on the PATH. Install ${name}.`);
  }
  if (
    outputOf('python3', '-c', 'import ensurepip, sys, venv; assert sys.version_info >= (3, 10)') === undefined
  )
    throw new Error(
      'The emulator needs Python 3.10 or later with venv. On Debian or Ubuntu, install python3-venv.',
    );
  if (outputOf('docker', 'version') === undefined)
    throw new Error('Docker does not answer. Start it, and check that you are in the group "docker".');

  const endpoint =
    process.env.DOCKER_HOST ||
    outputOf('docker', 'context', 'inspect', '--format', '{{.Endpoints.docker.Host}}');
  const engine = outputOf('docker', 'info', '--format', '{{.OperatingSystem}} {{.SecurityOptions}}') ?? '';
  if (!endpoint?.startsWith('unix://') || /Docker Desktop|rootless/.test(engine)) {
    throw new Error(
      'The emulator cannot reach the containers of Docker Desktop, rootless Docker or a remote engine. ' +
        'Install Docker Engine, and set DOCKER_HOST=unix:///var/run/docker.sock.',
    );
  }
  // The emulator's Docker client does not read Docker's contexts.
  process.env.DOCKER_HOST = endpoint;
}

export function installEmulator(): void {
  if (!runVisibly(join(import.meta.dirname, 'install-emulators'), 'ministack'))
    throw new Error('The emulator could not be installed. Check that pip can reach PyPI, and try again.');
}

export function findOrInstallAwsCli(): AwsCli {
  // The AWS CLI needs another version of botocore than the emulators, so it has its own virtual environment.
  const folder = join(import.meta.dirname, '.emulators/aws-cli');
  const path = join(folder, 'bin/aws');
  const found = awsCliAt(findProgram('aws')) ?? awsCliAt(path);
  if (found !== undefined) return found;
  console.error('Installing the AWS CLI into tools/aws-local/.emulators.');
  runVisibly('python3', '-m', 'venv', '--clear', folder);
  runVisibly(
    join(folder, 'bin/pip'),
    'install',
    '--quiet',
    '--no-compile',
    '--disable-pip-version-check',
    AWS_CLI_PACKAGE,
  );
  const installed = awsCliAt(path);
  if (installed !== undefined) return installed;
  throw new Error('The AWS CLI could not be installed. Install it yourself, and try again.');
}

/** Chooses the base of Skep's image, and pulls it if it can. Throws if there is none. */
export function chooseImageFlavor(): Flavor {
  if (!isOffline(process.env)) {
    const hasPublicBase = imageExists(PUBLIC_BASE_IMAGE) || runVisibly('docker', 'pull', PUBLIC_BASE_IMAGE);
    if (hasPublicBase) return 'public';
    console.error('Trying a local base image instead.');
  }
  const canBuildBase = process.getuid?.() === 0 && findProgram('debootstrap') !== undefined;
  if (imageExists(BASE_IMAGE) || canBuildBase) return 'plain';
  throw new Error(
    `There is no base image. Check that "docker pull ${PUBLIC_BASE_IMAGE}" works and that SKEP_OFFLINE is not set. ` +
      'Without a registry, install debootstrap and run "npx node test/containers/image.ts" once as root.',
  );
}

function awsCliAt(path: string | undefined): AwsCli | undefined {
  if (path === undefined) return undefined;
  const majorVersion = outputOf(path, '--version')?.match(/aws-cli\/(\d+)/)?.[1];
  return majorVersion === undefined ? undefined : { path, majorVersion };
}

function findProgram(name: string): string | undefined {
  return outputOf('/bin/sh', '-c', 'command -v "$0"', name);
}

/** Returns undefined if the program is missing or fails. */
function outputOf(program: string, ...args: string[]): string | undefined {
  const { status, stdout } = spawnSync(program, args, { encoding: 'utf8' });
  return status === 0 ? stdout.trim() : undefined;
}

/** Returns whether the program succeeded. Its output goes to stderr, because stdout belongs to the user's command. */
function runVisibly(program: string, ...args: string[]): boolean {
  return spawnSync(program, args, { stdio: ['ignore', process.stderr, process.stderr] }).status === 0;
}
