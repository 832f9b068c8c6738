/** Runs the `ExecStart` of real units, kills all their processes as a power cut would, and starts them again. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { createApiClient } from '@skep/contract';
import { signalProcess } from '@skep/host/process-identity';
import { version } from '@skep/host/version';
import { runCli, startCli } from 'skep/testing';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { root as clone, currentBuild } from '../../tools/current-build.ts';
import { processesWith } from '../bug-search/process-faults/processes.ts';
import { PREVIOUS, PREVIOUS_VERSION, runRelease } from '../compatibility/releases.ts';
import { expectSuccess } from '../compatibility/upgrade-journey.ts';

const TIMEOUT = 240_000;
/** The interfaces of Docker and of other tests come and go, and Docker rewrites the source of their packets. */
const isTemporary = (name: string) => /^(docker|br-|veth|skep)/.test(name);
const own = Object.entries(networkInterfaces()).flatMap(([name, list = []]) =>
  isTemporary(name) ? [] : list,
);
/** A private address of this computer, because SKEP_OFFLINE blocks the others. */
const host =
  own.find(({ address }) => /^(10|172\.(1[6-9]|2\d|3[01])|192\.168)\./.test(address))?.address ?? '127.0.0.1';
let root: string;
let port: number;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'skep service-'));
  // The process runner and the kernel choose only higher ports.
  port = 10_000 + Math.floor(Math.random() * 4_000);
});
afterEach(async () => {
  await cutPower();
  rmSync(root, { recursive: true, force: true });
});

/** Every process of a service inherits its HOME. */
async function cutPower(): Promise<void> {
  const killAll = () => processesWith(`HOME=${root}`).map(({ process }) => signalProcess(process, 'SIGKILL'));
  await expect.poll(killAll, { timeout: 30_000 }).toEqual([]);
}

async function unitFor(...args: string[]): Promise<{ unit: string; ports: string }> {
  const ports = ['--port', `${port}`, '--api-port', `${port - 1}`];
  const { stdout } = await runCli(
    ['service', 'install', ...args, ...ports, '--user', '--dry-run', '--json'],
    root,
  );
  return JSON.parse(stdout);
}

/** Starts the unit with only its own environment, and waits until it is ready. */
async function boot(unit: string, folder: string) {
  const valuesOf = (key: string): string[] =>
    [...unit.matchAll(new RegExp(`^${key}=(.*)`, 'gm'))]
      .flatMap(([, line]) => line!.match(/"[^"]*"|\S+/g)!)
      .map((word) => word.replaceAll('"', ''));
  const [program, ...args] = valuesOf('ExecStart');
  const env = { ...Object.fromEntries(valuesOf('Environment').map((each) => each.split('='))), HOME: root };
  const child = spawn(program!, args, { env, stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(child, 'exit');
  expect(String(await Promise.race([once(child.stdout, 'data'), exited]))).toContain('is serving');
  const token = readFileSync(join(root, folder, 'admin-token'), 'utf8').trim();
  expect(unit).not.toContain(token);
  return { child, exited, api: createApiClient({ baseUrl: `http://127.0.0.1:${port - 1}`, token, fetch }) };
}

async function expectDhtAnswer(to: number): Promise<void> {
  const socket = createSocket('udp4');
  let answer = '';
  socket.on('message', (message) => {
    answer += message.toString('latin1');
  });
  const ping = () => {
    socket.send(`d1:ad2:id20:${'a'.repeat(20)}e1:q4:ping1:t2:aa1:y1:qe`, to, host);
    return answer;
  };
  await expect.poll(ping, { timeout: 30_000, interval: 250 }).toContain('1:y1:r');
  socket.close();
}

it('a ring returns on the same ports after a power cut, and moves when its options change', {
  timeout: TIMEOUT,
}, async () => {
  const { unit, ports } = await unitFor('ring', '--address', host);
  expect(ports).toBe(`UDP ${port}-${port + 2}`);
  const params = { cluster: 'ring' };
  const before = await (await boot(unit, 'ring')).api.getCluster({ params });
  await cutPower();
  const { api, child, exited } = await boot(unit, 'ring');
  expect(await api.getCluster({ params })).toMatchObject({
    uid: before.uid,
    nodes: [0, 1, 2].map((at) => ({ state: 'serving', address: { host, port: port + at } })),
  });
  for (const at of [0, 1, 2]) await expectDhtAnswer(port + at);
  if (host !== '127.0.0.1') await expect(fetch(`http://${host}:${port - 1}/metrics`)).rejects.toThrow();
  child.kill('SIGTERM');
  expect(await exited).toEqual([0, null]);

  port += 10;
  await boot((await unitFor('ring', '--address', host, '--nodes', '1')).unit, 'ring');
  await expectDhtAnswer(port);
});

it('a seedbox continues its torrents after a power cut', { timeout: TIMEOUT }, async () => {
  const { unit } = await unitFor('seedbox', '--no-lsd');
  const path = join(root, 'film.bin');
  writeFileSync(path, randomBytes(100_000));
  const { magnet } = await (await boot(unit, 'ui')).api.addDownload({ body: { kind: 'path', path } });
  await cutPower();
  const { exited } = await boot(unit, 'ui');
  const second = await runCli(['service', 'run', 'seedbox'], root);
  expect([second.code, second.stderr]).toEqual([7, expect.stringContaining('already running')]);
  const peer = ['--peer', `${host}:${port}`, '--no-dht', '--no-lsd'];
  expect((await runCli(['get', magnet, '-o', join(root, 'copy'), ...peer], root, { HOME: root })).code).toBe(
    0,
  );
  expect(readFileSync(join(root, 'copy/film.bin')).equals(readFileSync(path))).toBe(true);
  await runCli(['ui', '--stop'], root);
  expect(await exited).toEqual([0, null]);
});

/** Starts the unit that the real previous release writes. A `systemctl` on the PATH restarts the unit that it has last loaded. */
async function installOld(kind: 'ring' | 'seedbox', ...options: string[]) {
  const ports = ['--port', `${port}`, '--api-port', `${port - 1}`];
  const install = ['service', 'install', kind, ...options, ...ports, '--dry-run', '--json'];
  const { unit } = JSON.parse((await runRelease(PREVIOUS, install, root)).stdout);
  const isUser = options.includes('--user');
  const units = join(root, 'systemd', isUser ? 'user' : 'system');
  const path = join(units, `skep-${kind}.service`);
  mkdirSync(units, { recursive: true });
  writeFileSync(path, unit);
  const folder = kind === 'ring' ? 'ring' : 'ui';
  let loaded = unit;
  let service = await boot(unit, folder);
  async function restart(text: string) {
    service.child.kill('SIGTERM');
    await service.exited;
    await cutPower();
    service = await boot(text, folder);
  }
  async function systemctl(call: string) {
    const scope = isUser ? '--user ' : '';
    if (call === `${scope}daemon-reload`) loaded = readFileSync(path, 'utf8');
    else if (call === `${scope}restart skep-${kind}.service`) await restart(loaded);
    else throw new Error(`Unknown call: ${call}`);
  }
  const systemd = createServer(({ url }, response) => {
    systemctl(decodeURIComponent(url!.slice(1))).then(
      () => response.end(),
      () => response.writeHead(500).end(),
    );
  });
  await once(systemd.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void systemd.close());
  const client = `fetch('http://127.0.0.1:${(systemd.address() as AddressInfo).port}/' + process.argv.slice(2).join(' '))
    .then(({ ok }) => process.exit(ok ? 0 : 1));`;
  writeFileSync(join(root, 'systemctl'), `#!${process.execPath}\n${client}`, { mode: 0o755 });
  const env = { XDG_CONFIG_HOME: root, PATH: `${root}:${process.env.PATH}` };
  return {
    unit,
    units,
    path,
    env,
    restart,
    api: service.api,
    running: async () => (await service.api.health({})).version,
  };
}

const withoutProgram = (unit: string) => unit.replace(/^ExecStart=.* service run/m, '');

it('`skep upgrade` restarts a user unit with its options, or else restores it', {
  timeout: TIMEOUT,
}, async () => {
  const { unit, path, env, api, running } = await installOld(
    'ring',
    '--address',
    host,
    '--nodes',
    '1',
    '--user',
  );
  const upgrade = (...args: string[]) => runCli(['upgrade', ...args], root, env);
  const params = { cluster: 'ring' };
  const { uid } = await api.getCluster({ params });
  expect(expectSuccess(await upgrade('--dry-run'))).toMatch(new RegExp(`ring +from ${PREVIOUS_VERSION}`));
  expect(expectSuccess(await runCli(['upgrade'], join(root, 'other'), env))).toContain(
    'Nothing of another version',
  );

  const broken = join(root, 'broken');
  cpSync(await currentBuild(), broken, { recursive: true });
  symlinkSync(join(clone, 'node_modules'), join(broken, 'node_modules'));
  writeFileSync(join(broken, 'control-api.mjs'), 'throw new Error("broken");');
  expect(
    await startCli(['upgrade'], root, env, [], { script: join(broken, 'skep.mjs') }).finished,
  ).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(
      new RegExp(`upgrade has failed.*earlier unit is back, and runs Skep ${PREVIOUS_VERSION}`),
    ),
  });
  expect(readFileSync(path, 'utf8')).toBe(unit);

  expect(expectSuccess(await upgrade())).toContain(`The ring now runs Skep ${version}`);
  expect(await running()).toBe(version);
  expect(withoutProgram(readFileSync(path, 'utf8'))).toBe(withoutProgram(unit));
  expect(await api.getCluster({ params })).toMatchObject({ uid, nodes: [{ agent: { version } }] });
  await expectDhtAnswer(port);
  expect(expectSuccess(await upgrade())).toContain('Nothing of another version');
  expect(await upgrade('--back')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(`ExecStart in ${path}`),
  });
});

it('`skep upgrade` needs root for a system unit', { timeout: TIMEOUT }, async () => {
  const { units, env, running } = await installOld('seedbox', '--no-lsd', '--run-as', 'root');
  // Only the command sees the test's units in /etc.
  const mount = [
    'unshare',
    '--mount',
    'sh',
    '-c',
    'mount --bind "$0" /etc/systemd && exec "$@"',
    join(units, '..'),
  ];
  const upgrade = (...prefix: string[]) => startCli(['upgrade'], root, env, [...mount, ...prefix]).finished;
  expect(await upgrade('unshare', '--user')).toMatchObject({
    code: 1,
    stdout: '',
    stderr: expect.stringMatching(
      new RegExp(`still runs Skep ${PREVIOUS_VERSION}.*Run \`sudo \\S+ \\S+ upgrade\``),
    ),
  });
  expect(await running()).toBe(PREVIOUS_VERSION);
  expectSuccess(await upgrade());
  expect(await running()).toBe(version);
});

it('`skep upgrade` says how to restart a service that has no unit', { timeout: TIMEOUT }, async () => {
  const { unit, path, env, restart, running } = await installOld('seedbox', '--no-lsd', '--user');
  rmSync(path);
  const { code, stdout, stderr } = await runCli(['upgrade'], root, env);
  expect([code, stdout]).toEqual([1, '']);
  const [, command] = /Stop it, and run `([^`]+--no-lsd)`/.exec(stderr)!;
  await restart(unit.replace(/(?<=^ExecStart=).*/m, command));
  expect(await running()).toBe(version);
});

it.each([
  ['ring --address 203.0.113.9', 'Set --host'],
  ['seedbox --host 203.0.113.9', 'Set --host'],
  ['ring --address 999.1.1.1 --host 127.0.0.1', 'Use an IP address'],
  ['ring --address 127.0.0.1 --port 7700', 'Change --port or --api-port'],
  ['ring --address 127.0.0.1 --port 7601', 'Change --port or --api-port'],
  ['seedbox --port 7702', 'Change --port or --api-port'],
])('refuses to install %s', { timeout: TIMEOUT }, async (args, advice) => {
  const { code, stderr } = await runCli(['service', 'install', ...args.split(' '), '--dry-run'], root);
  expect([code, stderr]).toEqual([2, expect.stringContaining(advice)]);
});
