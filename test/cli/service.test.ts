/** Runs the `ExecStart` of real units, kills all their processes as a power cut would, and starts them again. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { createApiClient } from '@skep/contract';
import { signalProcess } from '@skep/host/process-identity';
import { runCli } from 'skep/testing';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { processesWith } from '../bug-search/process-faults/processes.ts';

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
