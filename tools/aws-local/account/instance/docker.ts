#!/usr/bin/env node
/**
 * Fake Docker CLI for emulated instances, which have no Docker engine.
 * - `login` saves the password, which `pull` needs.
 * - `pull` unpacks an image from ECR, unless it is the Skep image that this guest was built on.
 * - `image inspect` prints an image's configuration or its digests, and `rmi` forgets an image.
 * - `run` starts the image's program directly, with its user, its environment and its cgroup. Skep's image gets only
 *   the added capabilities, and its mounts become symbolic links. Another image gets its own root folder and process
 *   namespace, with real mounts. As root, it has the guest's capabilities except NET_ADMIN and those that were dropped.
 * - `rm --force` kills the program.
 *
 * Skep's containers are not isolated, and no container has limits or its own host name. Tests with a real engine cover that.
 */
import { execFileSync, spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import {
  chownSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { joinCgroup } from './cgroups.ts';
import { mountCopy, unpack } from './layers.ts';

interface ImageConfig {
  readonly Env: readonly string[] | null;
  readonly User: string;
  readonly WorkingDir: string;
  readonly Entrypoint: readonly string[] | null;
  readonly Cmd: readonly string[] | null;
  /** The folder with the image's files. Absent for Skep's image. */
  readonly root?: string;
  readonly repoDigest: string;
}

interface Mount {
  readonly source: string;
  readonly target: string;
}

interface Manifest {
  readonly config: { readonly digest: string };
  readonly layers: readonly { readonly digest: string }[];
}

const STATE = '/run/emulated-docker';
const CONSOLE = '/proc/1/fd/1';
const DEFAULT_PATH = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
const MANIFEST_TYPE = 'application/vnd.docker.distribution.manifest.v2+json';

const [command, ...rest] = withoutConfig(process.argv.slice(2));
if (command === 'pull') await pull(rest.at(-1)!);
else if (command === 'login') writeFileSync(loginFile(rest.at(-1)!), readFileSync(0, 'utf8').trim());
else if (command === 'run') await run(rest);
else if (command === 'image' && rest[0] === 'inspect') inspect(rest.at(-2)!, rest.at(-1)!);
else if (command === 'rmi') rmSync(imageFile(rest.at(-1)!));
else if (command === 'rm') remove(rest.at(-1)!);
else fail(`the fake docker does not support ${command}`);

function withoutConfig(args: string[]): string[] {
  return args[0] === '--config' ? args.slice(2) : args;
}

async function pull(reference: string): Promise<void> {
  const [, registry, repository, version = 'latest'] =
    /^([^/]+)\/([^:@]+)(?:[:@](.+))?$/.exec(reference) ?? [];
  if (!registry?.includes('.ecr.')) fail(`${reference}: an emulated instance can pull only from ECR`);
  const password = readFileSync(loginFile(registry), 'utf8');
  const fromRegistry = async (kind: string, of: string) => {
    const authorization = `Basic ${Buffer.from(`AWS:${password}`).toString('base64')}`;
    const url = `${process.env.AWS_ENDPOINT_URL}/v2/${repository}/${kind}/${of}`;
    const answer = await fetch(url, { headers: { authorization, accept: MANIFEST_TYPE } });
    if (!answer.ok) fail(`${reference}: the registry returned ${answer.status} for its ${kind}`);
    return answer;
  };
  const manifestText = await (await fromRegistry('manifests', version)).text();
  const manifest = JSON.parse(manifestText) as Manifest;
  const repoDigest = `${registry}/${repository}@sha256:${hash('sha256', manifestText)}`;
  const id = manifest.config.digest;
  const { config, rootfs } = (await (await fromRegistry('blobs', id)).json()) as {
    config: ImageConfig;
    rootfs: { diff_ids: string[] };
  };
  const ownLayers = readFileSync(join(import.meta.dirname, 'own-layers'), 'utf8');
  const isSkep = rootfs.diff_ids.join() === ownLayers && config.Cmd?.join() === 'agent';
  const digests = manifest.layers.map(({ digest }) => digest);
  const download = async (digest: string) => (await fromRegistry('blobs', digest)).body!;
  const root = isSkep ? undefined : await unpack(digests, download);
  mkdirSync(STATE, { recursive: true });
  writeFileSync(imageFile(reference), JSON.stringify({ ...config, root, repoDigest }));
  console.log(reference);
}

function readImage(reference: string): ImageConfig {
  return JSON.parse(readFileSync(imageFile(reference), 'utf8'));
}

function inspect(format: string, reference: string): void {
  const image = readImage(reference);
  console.log(JSON.stringify(format.includes('RepoDigests') ? [image.repoDigest] : image));
}

function withOwnRoot(image: ImageConfig): ImageConfig {
  return image.root === undefined ? image : { ...image, root: mountCopy(image.root) };
}

async function run(args: string[]): Promise<void> {
  const flag = { type: 'boolean' } as const;
  const one = { type: 'string' } as const;
  const many = { type: 'string', multiple: true } as const;
  const unconfined = { pull: one, network: one, tmpfs: many, ulimit: many, memory: one, 'pids-limit': one };
  const ignored = { 'memory-swap': one, hostname: one, 'no-healthcheck': flag, rm: flag };
  const logging = { 'log-driver': one, 'log-opt': many };
  const confinement = { 'read-only': flag, 'cap-drop': many, 'cap-add': many, 'security-opt': many };
  const at = args.findIndex((arg) => existsSync(imageFile(arg)));
  const reference = args[at]!;
  const { values } = parseArgs({
    args: args.slice(0, at),
    options: {
      ...unconfined,
      ...ignored,
      ...logging,
      ...confinement,
      name: one,
      'cgroup-parent': one,
      env: many,
      'env-file': one,
      mount: many,
      user: one,
      workdir: one,
      entrypoint: one,
      detach: flag,
    },
  });
  const image = withOwnRoot(readImage(reference));
  const mounts = (values.mount ?? []).map(mountOf);
  if (image.root === undefined) for (const mount of mounts) link(mount);
  else bindInto(image.root, mounts);
  const command = args.slice(at + 1);
  const given = values['env-file'] === undefined ? [] : readFileSync(values['env-file'], 'utf8').split('\n');
  const { uid, gid, home } = userOf(values.user ?? image.User, image.root);
  const environment = [
    DEFAULT_PATH,
    `HOME=${home}`,
    ...(image.Env ?? []),
    ...given.filter(Boolean),
    ...(values.env ?? []),
    ...emulated(),
  ];
  const dropped = ['NET_ADMIN', ...(values['cap-drop'] ?? [])].map((name) => `-${name.toLowerCase()}`);
  if (values['cgroup-parent'] !== undefined) joinCgroup(values['cgroup-parent']);
  const capabilities = ['-all', ...(values['cap-add'] ?? []).map((name) => `+${name.toLowerCase()}`)];
  const workdir = values.workdir ?? (image.WorkingDir || '/');
  // unshare needs root's capabilities to enter the image. It loses them when it changes the user.
  const entering =
    image.root === undefined
      ? ['--reuid', uid, '--regid', gid, '--inh-caps=-all', `--bounding-set=${capabilities}`, '--']
      : [
          `--bounding-set=${dropped}`,
          '--',
          '/usr/bin/unshare',
          '--pid',
          '--fork',
          '--mount-proc',
          `--root=${image.root}`,
          `--wd=${workdir}`,
          `--setuid=${uid}`,
          `--setgid=${gid}`,
        ];
  const entrypoint = values.entrypoint === undefined ? (image.Entrypoint ?? []) : [values.entrypoint];
  const defaultCommand = values.entrypoint === undefined ? (image.Cmd ?? []) : [];
  const child = spawn(
    '/usr/bin/setpriv',
    [
      ...['--clear-groups', '--no-new-privs', '--pdeathsig', values.detach ? 'clear' : 'KILL'],
      ...entering,
      ...entrypoint,
      ...(command.length > 0 ? command : defaultCommand),
    ],
    {
      cwd: image.root ?? workdir,
      env: Object.fromEntries(environment.map(variable)),
      // Start a new process group, so that `rm` can kill all of it.
      detached: true,
      // The caller of a detached container may read this command's output until its end.
      stdio: values.detach
        ? ['ignore', openSync(CONSOLE, 'a'), openSync(CONSOLE, 'a')]
        : ['ignore', 'inherit', 'inherit'],
    },
  );
  writeFileSync(pidFile(values.name!), String(child.pid));
  if (values.detach) return child.unref();
  process.on('SIGTERM', () => child.kill('SIGTERM'));
  child.on('exit', (status, signal) => {
    rmSync(pidFile(values.name!), { force: true });
    process.exit(status ?? (signal === 'SIGKILL' ? 137 : 143));
  });
}

/** Finds a user as Docker does: `name`, `uid`, or either with a group after a colon. */
function userOf(text: string, root = '/') {
  const [user, group] = (text || '0').split(':');
  const entryIn = (file: string, wanted: string | undefined) => {
    const path = join(root, 'etc', file);
    const entries = existsSync(path)
      ? readFileSync(path, 'utf8')
          .split('\n')
          .map((line) => line.split(':'))
      : [];
    return entries.find(([name, , id]) => wanted !== undefined && (name === wanted || id === wanted)) ?? [];
  };
  const [, , uid = user!, ownGid = '0', , home = '/'] = entryIn('passwd', user);
  const [, , gid = group ?? ownGid] = entryIn('group', group);
  return { uid, gid, home };
}

/** Extra variables: the emulator's endpoint, and a flag that lets tini work when it is not PID 1. */
function emulated(): string[] {
  const endpoint = ['AWS_ENDPOINT_URL', 'AWS_REGION'].map((name) => `${name}=${process.env[name]}`);
  return [...endpoint, 'TINI_SUBREAPER=1'];
}

function variable(text: string): [string, string] {
  const at = text.indexOf('=');
  return [text.slice(0, at), text.slice(at + 1)];
}

function mountOf(option: string): Mount {
  const { type, source, target } = Object.fromEntries(option.split(',').map(variable)) as Record<
    string,
    string
  >;
  // The only volume holds a folder of Skep's image, and the instance has that folder at the same path.
  return { source: type === 'volume' ? target! : source!, target: target! };
}

function bindInto(root: string, mounts: readonly Mount[]): void {
  // `link` lets the agent write the names of the nodes into the guest's own /etc/hosts.
  const ofGuest = ['/dev', '/etc/resolv.conf', '/etc/hosts'].map((path) => ({ source: path, target: path }));
  mkdirSync(join(root, 'proc'), { recursive: true });
  for (const { source, target } of [...mounts, ...ofGuest]) {
    const place = join(root, target);
    const isFolder = statSync(source).isDirectory();
    mkdirSync(isFolder ? place : dirname(place), { recursive: true });
    if (!isFolder && !existsSync(place)) writeFileSync(place, '');
    execFileSync('mount', ['--rbind', source, place]);
  }
}

function link({ source, target }: Mount): void {
  if (source === target) return;
  // The guest's own /etc/hosts is a mount point, which no link can replace.
  if (target === '/etc/hosts') chownSync(target, statSync(source).uid, 0);
  else {
    rmSync(target, { recursive: true, force: true });
    symlinkSync(source, target);
  }
}

function remove(name: string): void {
  try {
    // A negative pid kills the whole process group.
    process.kill(-Number(readFileSync(pidFile(name), 'utf8')), 'SIGKILL');
    rmSync(pidFile(name), { force: true });
  } catch {
    fail(`there is no container ${name}`);
  }
}

function imageFile(reference: string): string {
  return join(STATE, `${encodeURIComponent(reference)}.json`);
}

function loginFile(registry: string): string {
  return `/run/docker-login-${registry}`;
}

function pidFile(name: string): string {
  return join(STATE, `${name}.pid`);
}

function fail(message: string): never {
  console.error(message);
  process.exit(1);
}
