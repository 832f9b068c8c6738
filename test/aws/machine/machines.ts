/**
 * Containers with real systemd, cloud-init and Docker, for testing user data. Like an instance, each has an
 * address and a console, and can power itself off.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BASE_IMAGE } from '../../containers/image.ts';

const TIMEOUT_MS = 300_000;
const POLL_MS = 500;

/** Privileges for systemd and Docker. SYS_RESOURCE is dropped because the test host may not grant it. */
const privileges = [
  ...['--cap-add', 'ALL', '--cap-drop', 'SYS_RESOURCE', '--cgroupns', 'private'],
  ...['seccomp', 'apparmor', 'systempaths'].flatMap((what) => ['--security-opt', `${what}=unconfined`]),
  ...['--device-cgroup-rule', 'a *:* rwm', '--tmpfs', '/run:exec', '--tmpfs', '/tmp:exec'],
];

/** Returns the machine image and builds it if needed. The base image must exist. */
function machineImage(): string {
  const files = readdirSync(import.meta.dirname).filter((name) => !name.endsWith('.ts'));
  const hash = createHash('sha256');
  for (const name of files.sort()) hash.update(readFileSync(join(import.meta.dirname, name)));
  const image = `skep-test-machine:${hash.digest('hex').slice(0, 16)}`;
  if (spawnSync('docker', ['image', 'inspect', image], { stdio: 'ignore' }).status !== 0) {
    docker(
      ...['build', '--quiet', '--network', 'host', '--build-arg', `BASE_IMAGE=${BASE_IMAGE}`],
      ...['--tag', image, import.meta.dirname],
    );
  }
  return image;
}

export class Machine {
  readonly name: string;
  /** Creates and starts the container. */
  constructor(
    name: string,
    { network, address, userData }: { network: string; address: string; userData: string },
  ) {
    this.name = name;
    docker(
      ...['create', '--tty', '--name', name, '--hostname', name, '--network', network, '--ip', address],
      ...privileges,
      machineImage(),
    );
    try {
      this.#writeUserData(userData);
      this.start();
    } catch (error) {
      this.remove();
      throw error;
    }
  }

  #writeUserData(userData: string): void {
    const seed = mkdtempSync(join(tmpdir(), 'skep-seed-'));
    try {
      writeFileSync(join(seed, 'meta-data'), `instance-id: ${this.name}\n`);
      writeFileSync(join(seed, 'user-data'), userData, { mode: 0o600 });
      docker('cp', `${seed}/.`, `${this.name}:/var/lib/cloud/seed/nocloud/`);
    } finally {
      rmSync(seed, { recursive: true, force: true });
    }
  }

  /** Also restarts a machine that has powered off. */
  start(): void {
    docker('start', this.name);
  }

  /** Runs a command on the machine and returns its output. Throws if it fails. */
  run(...command: string[]): string {
    return docker('exec', this.name, ...command);
  }

  /** Returns all console output so far. */
  console(): string {
    return docker('logs', this.name);
  }

  /** Reads a file, even if the machine is off. */
  read(path: string): string {
    return execFileSync('sh', ['-c', 'docker cp "$0:$1" - | tar --extract --to-stdout', this.name, path], {
      encoding: 'utf8',
    });
  }

  isOn(): boolean {
    return docker('inspect', '--format', '{{.State.Running}}', this.name).trim() === 'true';
  }

  /** Resolves once it has powered itself off. */
  off(): Promise<void> {
    return until(
      () => !this.isOn(),
      () => `${this.name} did not power itself off: ${this.console()}`,
    );
  }

  remove(): void {
    spawnSync('docker', ['rm', '--force', '--volumes', this.name], { stdio: 'ignore' });
  }
}

/** Polls until `condition` is true. Throws an error with `timeoutMessage` after five minutes. */
export async function until(
  condition: () => boolean | Promise<boolean>,
  timeoutMessage: () => string,
): Promise<void> {
  const deadlineMs = performance.now() + TIMEOUT_MS;
  while (!(await condition())) {
    if (performance.now() > deadlineMs) throw new Error(timeoutMessage());
    await sleep(POLL_MS);
  }
}

/** Runs the Docker CLI and returns its output. Throws if it fails. */
export function docker(...args: string[]): string {
  const { status, stdout, stderr } = spawnSync('docker', args, { encoding: 'utf8', maxBuffer: 64_000_000 });
  if (status === 0) return stdout;
  throw new Error(`docker ${args[0]} ${args[1]} failed: ${stderr}${stdout}`);
}
