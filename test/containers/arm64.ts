/**
 * `npm run test:arm64` builds the image for arm64, which is an option on AWS, with the buildspec that CodeBuild
 * runs. It then starts compose.yaml with that image, and checks that a file travels from one container to another.
 * On another architecture, it needs Debian's `qemu-user-static`. The emulation is too slow for CI.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse } from 'yaml';
import { Registry } from '../aws/machine/registry.ts';
import { freePort } from '../setup/free-port.ts';
import { until } from '../setup/waiting.ts';
import { baseImage, freeSubnet } from './image.ts';
import { dockerSocket } from './socket.ts';

const DOWNLOAD_MS = 600_000;
const root = join(import.meta.dirname, '../..');

if (process.arch !== 'arm64' && !existsSync('/proc/sys/fs/binfmt_misc/qemu-aarch64')) {
  console.error(`This computer cannot run programs for arm64. As root, run:
  apt-get install qemu-user-static
Without systemd, also run:
  mount -t binfmt_misc binfmt_misc /proc/sys/fs/binfmt_misc
  cat /usr/lib/binfmt.d/qemu-aarch64.conf >/proc/sys/fs/binfmt_misc/register`);
  process.exit(2);
}

/** Builds and pushes the image as CodeBuild does, and returns its name. Only the registry and `aws` are not AWS's. */
async function buildImage(): Promise<string> {
  const SKEP_BASE_IMAGE = baseImage(true);
  const registry = await Registry.start();
  const env = {
    ...process.env,
    // CodeBuild's machine has this architecture itself.
    DOCKER_DEFAULT_PLATFORM: 'linux/arm64',
    SKEP_REPOSITORY: `127.0.0.1:${registry.port}/skep`,
    SKEP_IMAGE_TAG: 'arm64',
    SKEP_BASE_IMAGE,
    SKEP_CLIENTS: '1',
    SKEP_VERSION: 'test',
  };
  const { phases } = parse(readFileSync(join(root, 'infra/lib/buildspec.yml'), 'utf8'));
  try {
    for (const command of Object.values<{ commands: string[] }>(phases).flatMap(({ commands }) => commands))
      execFileSync('sh', ['-c', `aws() { echo password; }; ${command}`], {
        cwd: root,
        env,
        stdio: 'inherit',
      });
  } finally {
    await registry.stop();
  }
  return `${env.SKEP_REPOSITORY}:${env.SKEP_IMAGE_TAG}`;
}

console.log('Building the image for arm64.');
const image = await buildImage();
const content = mkdtempSync(join(tmpdir(), 'skep-arm64-'));
const bytes = randomBytes(5_000_000);
writeFileSync(join(content, 'file.bin'), bytes);
chmodSync(content, 0o755);
const { subnet, rest } = freeSubnet();
const env = {
  ...process.env,
  SKEP_OFFLINE: '1',
  SKEP_IMAGE: image,
  SKEP_CONTENT: content,
  SKEP_DOCKER_SOCKET: dockerSocket,
  SKEP_PORT: String(await freePort()),
  SKEP_SUBNET: subnet,
  SKEP_SUBNET_REST: rest,
};
const project = ['--project-name', `skeparm${process.pid}`];
const options = { cwd: root, env, encoding: 'utf8' } as const;
const compose = (...args: string[]) => execFileSync('docker-compose', [...project, ...args], options);
/** Returns the output of a command in the leech's container, also if the command fails. */
const inLeech = (command: string) =>
  spawnSync(
    'docker-compose',
    [...project, 'exec', '-T', 'leech', 'sh', '-c', command],
    options,
  ).stdout.trim();

const interrupt = new AbortController();
process.once('SIGINT', () => interrupt.abort());
try {
  compose('up', '--detach', '--scale', 'bootstrap=1', '--scale', 'index=0', '--scale', 'leech=1');
  const architecture = inLeech('node -p process.arch');
  if (architecture !== 'arm64') throw new Error(`The leech runs on "${architecture}", not on arm64.`);
  // Only the seed's container has the original, so a file with its hash is a download.
  const hasCopy = () => {
    interrupt.signal.throwIfAborted();
    return inLeech('find /data -name file.bin -exec sha256sum {} +').includes(hash('sha256', bytes));
  };
  await until('the download', hasCopy, {
    timeoutMs: DOWNLOAD_MS,
    everyMs: 2_000,
    state: () => compose('logs'),
  });
  console.log(
    `Passed: an arm64 container of ${image} downloaded ${bytes.length} bytes with the right SHA-256.`,
  );
} finally {
  compose('down', '--volumes', '--timeout', '0');
  rmSync(content, { recursive: true });
}
