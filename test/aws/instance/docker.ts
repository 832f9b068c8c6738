#!/usr/bin/env node
/**
 * Fake Docker CLI for emulated instances, which have no Docker engine.
 * - `login` saves the password, which `pull` needs.
 * - `pull` checks that the digest refers to the image that this instance was built from.
 * - `run` starts the image's program directly, with its user and environment and only the added
 *   capabilities. Mounts become symbolic links.
 * - `rm --force` kills the program.
 *
 * Files, memory, processes and the host name are not isolated. Tests with a real engine cover that.
 */
import { spawn } from 'node:child_process';
import { chownSync, mkdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';

interface ImageConfig {
  readonly Env: readonly string[];
  readonly User: string;
  readonly WorkingDir: string;
  readonly Entrypoint: readonly string[];
  readonly Cmd: readonly string[];
}

const STATE = '/run/emulated-docker';
const MANIFEST_TYPE = 'application/vnd.docker.distribution.manifest.v2+json';

const [command, ...rest] = withoutConfig(process.argv.slice(2));
if (command === 'pull') await pull(rest.at(-1)!);
else if (command === 'login') writeFileSync(loginFile(rest.at(-1)!), readFileSync(0, 'utf8').trim());
else if (command === 'run') await run(rest);
else if (command === 'rm') remove(rest.at(-1)!);
else fail(`the fake docker does not support ${command}`);

function withoutConfig(args: string[]): string[] {
  return args[0] === '--config' ? args.slice(2) : args;
}

async function pull(reference: string): Promise<void> {
  const [name, digest] = reference.split('@');
  const [registry, ...repository] = name!.split('/');
  const password = readFileSync(loginFile(registry!), 'utf8');
  const fromRegistry = async (kind: string, of: string) => {
    const authorization = `Basic ${Buffer.from(`AWS:${password}`).toString('base64')}`;
    const url = `${process.env.AWS_ENDPOINT_URL}/v2/${repository.join('/')}/${kind}/${of}`;
    const answer = await fetch(url, { headers: { authorization, accept: MANIFEST_TYPE } });
    if (!answer.ok) return fail(`${reference}: the registry returned ${answer.status} for its ${kind}`);
    return answer.json() as Promise<unknown>;
  };
  const manifest = (await fromRegistry('manifests', digest!)) as { config: { digest: string } };
  const held = readFileSync('/opt/instance/product-image-id', 'utf8').trim();
  if (manifest.config.digest !== held) {
    fail(`${reference} is the image ${manifest.config.digest}, but this instance can run ${held} only`);
  }
  const { config } = (await fromRegistry('blobs', held)) as { config: ImageConfig };
  mkdirSync(STATE, { recursive: true });
  writeFileSync(imageFile(reference), JSON.stringify(config));
  console.log(reference);
}

async function run(args: string[]): Promise<void> {
  const flag = { type: 'boolean' } as const;
  const one = { type: 'string' } as const;
  const many = { type: 'string', multiple: true } as const;
  const unconfined = { pull: one, network: one, tmpfs: many, ulimit: many, memory: one, 'pids-limit': one };
  const ignored = { hostname: one, 'no-healthcheck': flag };
  const logging = { 'log-driver': one, 'log-opt': many };
  const confinement = { 'read-only': flag, 'cap-drop': many, 'cap-add': many, 'security-opt': many };
  const at = args.findIndex((arg) => arg.includes('@sha256:'));
  const reference = args[at]!;
  const { values } = parseArgs({
    args: args.slice(0, at),
    options: {
      ...unconfined,
      ...ignored,
      ...logging,
      ...confinement,
      name: one,
      env: many,
      'env-file': one,
      mount: many,
      user: one,
      workdir: one,
      detach: flag,
    },
  });
  const image = JSON.parse(readFileSync(imageFile(reference), 'utf8')) as ImageConfig;
  for (const mount of values.mount ?? []) link(mount);
  const command = args.slice(at + 1);
  const given = values['env-file'] === undefined ? [] : readFileSync(values['env-file'], 'utf8').split('\n');
  const environment = [...image.Env, ...given.filter(Boolean), ...(values.env ?? []), ...emulated()];
  const [uid, gid = '0'] = (values.user ?? image.User).split(':');
  const capabilities = ['-all', ...(values['cap-add'] ?? []).map((name) => `+${name.toLowerCase()}`)];
  const child = spawn(
    'setpriv',
    [
      ...['--reuid', uid!, '--regid', gid!, '--clear-groups', '--no-new-privs'],
      ...[
        '--inh-caps=-all',
        `--bounding-set=${capabilities}`,
        '--pdeathsig',
        values.detach ? 'clear' : 'KILL',
        '--',
      ],
      ...[...image.Entrypoint, ...(command.length > 0 ? command : image.Cmd)],
    ],
    {
      cwd: values.workdir ?? image.WorkingDir,
      env: Object.fromEntries(environment.map(variable)),
      // Start a new process group, so that `rm` can kill all of it.
      detached: true,
      stdio: ['ignore', 'inherit', 'inherit'],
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

/**
 * Extra variables: the emulator's endpoint, Docker's default HOME for an unnamed user, and a flag that lets
 * tini work when it is not PID 1.
 */
function emulated(): string[] {
  const endpoint = ['AWS_ENDPOINT_URL', 'AWS_REGION'].map((name) => `${name}=${process.env[name]}`);
  return [...endpoint, 'HOME=/', 'TINI_SUBREAPER=1'];
}

function variable(text: string): [string, string] {
  const at = text.indexOf('=');
  return [text.slice(0, at), text.slice(at + 1)];
}

function link(mount: string): void {
  const { source, target } = Object.fromEntries(mount.split(',').map(variable)) as Record<string, string>;
  // The guest's own /etc/hosts is a mount point, which no link can replace.
  if (target === '/etc/hosts') chownSync(target, statSync(source!).uid, 0);
  else {
    rmSync(target!, { recursive: true, force: true });
    symlinkSync(source!, target!);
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
  return join(STATE, `${reference.split('@sha256:')[1]}.json`);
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
