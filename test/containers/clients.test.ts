/** Runs small swarms of real clients, in containers and on processes. */
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { release, tmpdir } from 'node:os';
import { join } from 'node:path';
import { RunRecord } from '@skep/contract';
import { identifyProcess } from '@skep/host/process-identity';
import { runCli } from 'skep/testing';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { productImage } from './image.ts';

vi.setConfig({ testTimeout: 900_000 });

let directory = '';
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'skep-clients-'));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

const read = (name: string) => readFileSync(globSync(join(directory, '**', name))[0]!, 'utf8');
const processes = ['--runner', 'process'];

/** `mix` has the number of peers of each client, or the command of one custom peer. */
function run(mix: Record<string, number | string>, flags: string[], rest: object = {}, shaping?: string) {
  const groups = Object.entries(mix).map(([client, value]) =>
    typeof value === 'number' ? { client, count: value } : { client, count: 1, command: value },
  );
  const peers = groups.reduce((sum, { count }) => sum + count, 0);
  const scenario = {
    name: 'mix',
    cluster: {
      bootstrap: 1,
      grace: '1m',
      heal: [],
      peers,
      shaping,
      groups: Object.fromEntries(groups.map((group) => [group.client, group])),
    },
    network: { links: { byRole: { peer: { up: '4 Mbit/s', down: '16 Mbit/s' } } } },
    content: [{ name: 'file', bytes: '3 MiB' }],
    expect: { downloads: { within: '3m' } },
    ...rest,
  };
  const path = join(directory, 'mix.yaml');
  writeFileSync(path, JSON.stringify(scenario));
  return runCli(['run', path, '--out', join(directory, 'out'), ...flags], join(directory, 'state'));
}

async function passedRecord(running: ReturnType<typeof run>): Promise<RunRecord> {
  const { code, stdout, stderr } = await running;
  expect(code, stdout + stderr).toBe(0);
  return RunRecord.parse(JSON.parse(read('run.json')));
}

it('runs all clients in containers whose links the kernel shapes', async () => {
  const peers = { skep: 2, transmission: 1, qbittorrent: 1, aria2: 1, libtorrent: 1 };
  const record = await passedRecord(run(peers, ['--runner', 'docker', '--image', productImage('clients')]));
  expect(record.shaping).toBe('kernel');
  expect(record.groups?.map(({ client }) => client?.name)).toEqual(Object.keys(peers));
  expect(read('report.html')).toContain(`aria2 ${record.groups![3]!.client!.version}`);
  // The seeder's link needs 6.3 s for one copy.
  for (const name of Object.keys(peers)) expect(record.metrics[`${name}Download`]).toBeGreaterThan(4_500);
});

it('runs clients and a custom command on processes, with their own limits', async () => {
  const custom =
    'aria2c -d "$FOLDER" --interface=$HOST --listen-port=$PORT --enable-dht=false --seed-time=0 ' +
    '--max-upload-limit=$UP_LIMIT --max-download-limit=$DOWN_LIMIT "$TORRENT"';
  const content = [{ name: 'file', bytes: '3 MiB', seeders: ['peer-3'] }];
  const { shaping, metrics } = await passedRecord(
    run({ skep: 1, qbittorrent: 1, libtorrent: 1, custom }, processes, { content }, 'client'),
  );
  expect(shaping).toBe('client');
  expect(metrics.skepDownload).toBeGreaterThan(3_000);
  expect(metrics.customDownload).toBeGreaterThan(3_000);
  expect(metrics.seederUpload).toBeGreaterThan(1e6);
  expect(metrics).not.toHaveProperty('customUpload');
});

it('partitions Transmission on processes', async () => {
  const timeline = [{ at: '0s', fault: { kind: 'partition', nodes: 'peer-2', from: 'peer-1', for: '3s' } }];
  const record = await passedRecord(
    run({ skep: 1, transmission: 1 }, processes, { network: undefined, timeline }),
  );
  expect(record).toMatchObject({ shaping: 'kernel', faults: [{ madeWith: ['nftables'] }] });
  expect(record.kernel?.release).toBe(release());
});

it('pauses a client with its process, and kills it when the paused process crashes', async () => {
  const pidFile = join(directory, 'pid');
  // The download completes only after the pid is written, so the faults find the command running.
  const custom = `echo $$ >${pidFile}; aria2c -d "$FOLDER" --interface=$HOST --enable-dht=false --seed-ratio=0.0 "$TORRENT"`;
  const when = { metric: 'complete', atLeast: '100%' };
  const timeline = [{ when, fault: { kind: 'pause', nodes: 'peer-2', for: '5s' } }];
  const running = run({ skep: 1, custom }, processes, { network: {}, timeline });
  const patient = { timeout: 120_000, interval: 20 };
  const pid = await vi.waitUntil(() => existsSync(pidFile) && Number(read('pid')), patient);
  const status = () => readFileSync(`/proc/${pid}/status`, 'utf8');
  await expect.poll(status, patient).toContain('(stopped)');
  process.kill(Number(/PPid:\s*(\d+)/.exec(status())![1]), 'SIGKILL');
  await expect.poll(() => identifyProcess(pid), patient).toBeUndefined();
  await running;
});

it.each([
  ['cannot run a mix', () => ['--runner', 'sim']],
  ['CLIENTS=1', () => ['--runner', 'docker', '--image', productImage()]],
])('refuses before it starts: %s', async (message, flags) => {
  expect(await run({ transmission: 2 }, flags())).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(message),
  });
  expect(existsSync(join(directory, 'out'))).toBe(false);
});
