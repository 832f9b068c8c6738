/** `skep run --cluster` on processes leaves the cluster as it was. The tests share one Redis, and one ring with two peers. */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RunRecord } from '@skep/contract';
import { startCli } from 'skep/testing';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { apiOf } from './daemon-api.ts';
import { REDIS_COMMAND, redisWorkload, untilPrinted } from './lasting-runs.ts';

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });
const patiently = { timeout: 120_000, interval: 500 };
/** A program has its own /tmp. */
const folder = mkdtempSync('/var/tmp/skep-lasting-');
const starts = join(folder, 'starts');
const state = join(folder, 'state');

const start = (...args: string[]) => startCli(args, state);
async function skep(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await start(...args).finished;
  return `${stderr}${stdout}exit ${code}`;
}
function fileWith(name: string, fields: object): string {
  writeFileSync(join(folder, `${name}.yaml`), JSON.stringify({ name, ...fields }));
  return join(folder, `${name}.yaml`);
}
const runOn = (cluster: string, file: string) => [
  'run',
  file,
  '--cluster',
  cluster,
  '--out',
  folder,
  '--yes',
];
const redis = (command: string) => skep('exec', '--cluster', 'lab', 'db-1', command);
const nodes = (cluster: string) => apiOf(state).listNodes({ params: { cluster } });
const pidIn = (file: string): number => JSON.parse(readFileSync(join(state, file), 'utf8')).pid;

const brief = { workload: redisWorkload, for: '1s', recovery: '2s' };
/** Leaves a process behind, and then stops Redis for this long. */
const outage = (kind: string, time: string) => ({
  ...brief,
  timeline: [
    { at: '0s', script: 'sleep 4711 >/dev/null 2>&1 & echo $! >$SKEP_DATA/pid' },
    { at: '3s', fault: { kind, nodes: 'db-1', for: time } },
  ],
});

async function expectAsItWas(): Promise<void> {
  await expect.poll(() => nodes('lab'), patiently).toMatchObject([{ health: 'healthy', generation: 1 }]);
  await expect.poll(() => redis('kill -0 $(cat $SKEP_DATA/pid)'), patiently).toMatch(/exit 1$/);
  const addsIn2s = 'n=$(redis-cli scard test); sleep 2; echo $(($(redis-cli scard test) - n)) adds';
  await expect.poll(() => redis(addsIn2s), patiently).toMatch(/^0 adds/);
  expect(await redis('redis-cli get old')).toMatch(/^data/);
  expect(await skep(...runOn('lab', fileWith('brief', brief)))).toMatch(
    /(earlier runs|older data was not checked).*passed.*exit 0$/s,
  );
}

beforeAll(async () => {
  const db = { command: `echo >>${starts}; ${REDIS_COMMAND}`, ready: { tcp: 6379 }, minReady: '1s' };
  expect(await skep('up', fileWith('lab', { groups: { db } }))).toMatch(/exit 0$/);
  expect(await redis('redis-cli set old data')).toMatch(/exit 0$/);
});
afterAll(async () => {
  for (const cluster of ['ring', 'lab']) await skep('down', '--delete-disks', '--yes', '-c', cluster);
  rmSync(folder, { recursive: true });
});

it('says what it will do, and does nothing without --yes', async () => {
  expect(await skep(...runOn('lab', fileWith('ask', outage('crash', '5m'))).slice(0, -1))).toMatch(
    /redis-cli -e sadd.*db-1 will be killed for 5m.*Use --yes.*exit 2$/s,
  );
  expect(await redis('redis-cli scard test')).toMatch(/^0/);
});

it('refuses a second run, and ends a pause at Ctrl-C', async () => {
  const file = fileWith('long', outage('pause', '5m'));
  const run = start(...runOn('lab', file));
  await untilPrinted(run, 'kind=pause');
  expect(await skep(...runOn('lab', file))).toMatch(/Another run is using lab.*exit [^0]$/s);
  run.child.kill('SIGINT');
  expect((await run.finished).code).toBe(130);
  await expectAsItWas();
});

it('can be cancelled after its command was killed', async () => {
  const run = start(...runOn('lab', fileWith('long', outage('crash', '5m'))));
  await untilPrinted(run, 'kind=crash');
  run.child.kill('SIGKILL');
  const [, study] = /as study (\w+)/.exec((await run.finished).stderr)!;
  expect(await skep('study', 'cancel', study!)).toMatch(/is cancelled.*exit 0$/s);
  await expectAsItWas();
});

it('ends its fault while the control API is down, and is then inconclusive', async () => {
  const before = readFileSync(starts, 'utf8');
  const run = start(...runOn('lab', fileWith('away', outage('crash', '8s'))));
  await untilPrinted(run, 'kind=crash');
  await expect.poll(() => nodes('lab'), patiently).not.toMatchObject([{ health: 'healthy' }]);
  const supervisor = pidIn('supervisor.json');
  process.kill(supervisor, 'SIGSTOP');
  try {
    process.kill(pidIn('control-api.json'), 'SIGKILL');
    await expect.poll(() => readFileSync(starts, 'utf8'), patiently).not.toBe(before);
  } finally {
    process.kill(supervisor, 'SIGCONT');
  }
  const { code, stdout } = await run.finished;
  expect([code, stdout]).toEqual([9, expect.stringContaining('The control API was restarted')]);
  await expectAsItWas();
});

it('kills the leader of a new ring while a file spreads, twice, and leaves no file', async () => {
  expect(await skep('up', fileWith('ring', { bootstrap: 3, peers: 2, upload: '200 KiB/s' }))).toMatch(
    /exit 0$/,
  );
  const file = fileWith('leader', {
    content: [{ name: 'image.bin', bytes: '1 MiB' }],
    timeline: [{ at: '1s', fault: { kind: 'crash', nodes: 'leader' } }],
    expect: { downloads: { within: '2m' }, healed: { within: '1m' } },
  });
  for (const bundle of ['leader-1-process', 'leader-1-process-2']) {
    expect(await skep(...runOn('ring', file))).toMatch(/exit 0$/);
    const { metrics }: RunRecord = JSON.parse(readFileSync(join(folder, bundle, 'run.json'), 'utf8'));
    expect(metrics).toMatchObject({ redeployments: 1, seederUpload: 2 ** 20 });
  }
  // A node's folder has a link to /tmp, where other tests come and go. `**` does not follow it.
  const copies = () => globSync('**/*image.bin*', { cwd: state });
  await expect.poll(copies, patiently).toEqual([]);
});
