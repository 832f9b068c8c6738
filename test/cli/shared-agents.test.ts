/** On processes, the nodes of programs share one process for their agents, and its helpers. */
import { globSync, mkdirSync, mkdtempSync, readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { identifyProcess, isAlive } from '@skep/host/process-identity';
import { runCli, startCli } from 'skep/testing';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { apiOf } from './daemon-api.ts';
import { expectNothingLeft } from './leftovers.ts';

const patient = { timeout: 60_000, interval: 500 };
let folder: string;
const at = (name: string) => join(folder, name);
const start = (...args: string[]) => startCli(args, at('state'), { TMPDIR: at('scratch') });
const read = (file: string) => readFileSync(globSync(at(`out/*/${file}`))[0]!, 'utf8');

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'skep-shared-'));
  mkdirSync(at('scratch'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
});

/** Each node runs `before`, notes that it has started, and sleeps. */
function scenario(count: number, { before = 'true', app = {}, cluster = {}, fields = {} } = {}): string {
  const command = `${before}; echo $$ >${folder}/started-$SKEP_SLOT; echo up; exec sleep 600`;
  const groups = { app: { count, command, ready: { log: 'up' }, ...app } };
  const content = { name: 'shared', cluster: { groups, ...cluster }, network: { latency: '5ms' }, ...fields };
  writeFileSync(at('shared.yaml'), JSON.stringify(content));
  return at('shared.yaml');
}

const startedFiles = () => globSync(at('started-*'));

/** Skep's processes and the programs all work in the test's folder. */
function processes(pattern = /./) {
  return globSync('/proc/[0-9]*').flatMap((path) => {
    try {
      const line = readFileSync(`${path}/cmdline`, 'utf8').replaceAll('\0', ' ');
      const isOurs = readlinkSync(`${path}/cwd`).startsWith(folder) && pattern.test(line);
      return isOurs ? (identifyProcess(Number(basename(path))) ?? []) : [];
    } catch {
      return [];
    }
  });
}

async function expectAllGone(): Promise<void> {
  await expect.poll(() => processes(), patient).toEqual([]);
  await expectNothingLeft(at('scratch'), 20_000);
}

it('runs 50 programs with one process for their agents', async () => {
  writeFileSync(at('note'), 'first\n');
  const checks = [
    'test "$(xargs <note)" = "first $SKEP_SLOT"',
    'sync note',
    // The node sees its own program, and no other.
    'test "$(pgrep -c sleep)" = 1',
    `until [ -e ${folder}/counted ]; do sleep 1; done`,
  ];
  const timeline = [
    { at: '0s', fault: { kind: 'crash', nodes: 'app-50' } },
    { at: '1s', script: { nodes: ['app-1', 'app-49'], command: checks.join(' && ') } },
  ];
  const options = {
    before: 'echo $SKEP_SLOT >>note',
    app: { files: ['note'] },
    fields: { timeline, for: '3s', recovery: '1s' },
  };
  const run = start('run', scenario(50, options), '--out', at('out'));
  await expect.poll(startedFiles, patient).toHaveLength(50);
  await expect.poll(() => processes(/^sleep 600/), patient).toHaveLength(49);
  expect(processes(/agent\.cjs/)).toHaveLength(1);
  expect(processes(/^python3/)).toHaveLength(3);
  expect(globSync(at('scratch/**/network/files-*/*/note')).map((path) => readFileSync(path, 'utf8'))).toEqual(
    ['first\n'],
  );
  writeFileSync(at('counted'), '');
  const { code, stdout, stderr } = await run.finished;
  expect(code, stdout + stderr).toBe(0);
  // The JVM names files in /tmp after its process ID.
  expect(new Set(startedFiles().map((path) => readFileSync(path, 'utf8'))).size).toBe(50);
  await expectAllGone();
}, 180_000);

it.each([
  ['one machine', /wait_for_init.*app-1/, 0],
  ['the process of the agents', /agent\.cjs/, 0],
  ['one process of the network helper', /skep-network-helper/, 0],
  ['the other process of the network helper', /skep-network-helper/, 1],
  ['the helper for assertions', /skep-assertion-files/, 0],
  ['the router', /^cat /, 0],
])('calls a run inconclusive if %s dies, and leaves nothing', async (_, pattern, index) => {
  const timeline = [{ at: '0s', script: { command: `touch ${folder}/begun` } }];
  const run = start('run', scenario(1, { fields: { timeline, for: '7s' } }), '--out', at('out'));
  let progress = '';
  run.child.stderr!.on('data', (text) => {
    progress += text;
  });
  await vi.waitUntil(() => progress.includes('script-result'), patient);
  process.kill(processes(pattern)[index]!.pid, 'SIGKILL');
  const { code, stdout } = await run.finished;
  expect(stdout).toMatch(/The machine of app-\d died, and no fault explains it: \w+/);
  expect(code).toBe(9);
  expect(read('events.ndjson')).toContain('redeployment-accepted');
  expect(read('events.ndjson')).not.toContain('program-failed');
  await expectAllGone();
});

it.each([
  [3, '0 own'],
  [10, '10 shared'],
])('gives %d programs on one core the nice value and the session "%s"', async (count, expected) => {
  // A session that began outside the node has the ID 0.
  const session = '$([ "$(ps -o sid= $$)" -eq 0 ] && echo shared || echo own)';
  const checks = `kill -0 -$$ && grep -q 'SigIgn:.0*$' /proc/self/status && [ -z "$LC_CTYPE" ]`;
  const before = `${checks} && echo $(nice) ${session} >${folder}/priority-$SKEP_SLOT`;
  const file = scenario(count, { before, app: { env: { LANG: 'C' } }, fields: { for: '1s' } });
  const run = startCli(['run', file, '--out', at('out')], at('state'), {}, ['taskset', '--cpu-list', '0']);
  const { code, stdout, stderr } = await run.finished;
  expect(code, stdout + stderr).toBe(0);
  const found = globSync(at('priority-*')).map((path) => readFileSync(path, 'utf8').trim());
  expect(found).toEqual(Array(count).fill(expected));
});

it('refuses a cluster that exceeds a limit of the kernel', async () => {
  const args = ['run', scenario(50, { fields: { for: '1s' } }), '--out', at('out')];
  const { code, stderr } = await startCli(args, at('state'), {}, ['prlimit', '--nofile=256']).finished;
  expect(stderr).toContain('open files, but RLIMIT_NOFILE is 256. Raise it with');
  expect(code).toBe(2);
  expect(startedFiles()).toEqual([]);
});

it('copies the files where the file system allows no overlay', async () => {
  // An overlay cannot hold the changes of another overlay. Containers have one as their root.
  const layers = ['lower', 'upper', 'work'];
  for (const name of layers) mkdirSync(at(name));
  const options = layers.map((name) => `${name}dir=${at(name)}`).join();
  const mount = `mount -t overlay -o userxattr,${options} scratch $TMPDIR && chmod 700 ${at('work/work')}`;
  const onOverlay = ['unshare', '--map-root-user', '--mount', 'sh', '-c', `${mount} && exec "$@"`, 'sh'];
  writeFileSync(at('note'), 'first\n');
  const command = '! mountpoint . && test "$(xargs <note)" = "first $SKEP_SLOT"';
  const file = scenario(2, {
    before: 'echo $SKEP_SLOT >>note',
    app: { files: ['note'] },
    fields: { timeline: [{ at: '0s', script: { nodes: 'app', command } }], for: '1s' },
  });
  const run = startCli(['run', file, '--out', at('out')], at('state'), { TMPDIR: at('scratch') }, onOverlay);
  const { code, stdout, stderr } = await run.finished;
  expect(code, stdout + stderr).toBe(0);
  expect(globSync(at('upper/*'))).toEqual([]);
});

it('keeps the nodes of a cluster apart, also through the deaths of the control API and of the agents', async () => {
  const skep = (...args: string[]) => runCli(args, at('state'));
  const programs = () => processes(/^sleep 600/);
  async function generations() {
    const { stdout } = await skep('nodes');
    return [...stdout.matchAll(/^app-\d+ +(\d+) +(serving|ready)/gm)].map(([, generation]) =>
      Number(generation),
    );
  }
  onTestFinished(async () => {
    await skep('down', '--delete-disks', '--yes');
  });
  const options = { app: { minReady: '1s' }, cluster: { grace: '1m' }, fields: { for: '1s' } };
  expect(await skep('up', scenario(3, options))).toMatchObject({ code: 0 });
  const first = programs();
  expect(first).toHaveLength(3);

  const inTerminal = ['python3', '-c', 'import pty, sys; sys.exit(pty.spawn(sys.argv[1:]) >> 8)'];
  const shell = startCli(['exec', 'app-1', 'sh', '-ic', 'exit 7'], at('state'), {}, inTerminal);
  expect(await shell.finished).toMatchObject({ code: 7, stdout: '' });

  // The reports of all nodes share one connection, but a partition must silence only its own node.
  const api = apiOf(at('state'));
  const params = { cluster: (await api.listClusters({}))[0]!.name };
  const silentNodes = async () =>
    (await api.listNodes({ params })).filter(({ heardAgoMs }) => heardAgoMs! > 4_000).map(({ slot }) => slot);
  const fault = { kind: 'partition', nodes: 'app-2', from: 'control-api', for: '9s' };
  expect(await skep('fault', JSON.stringify(fault))).toMatchObject({ code: 0 });
  await expect.poll(silentNodes, patient).toEqual(['app-2']);
  await expect.poll(silentNodes, patient).toEqual([]);

  const apiPid = () => JSON.parse(readFileSync(at('state/control-api.json'), 'utf8')).pid;
  const oldPid = apiPid();
  process.kill(oldPid, 'SIGKILL');
  await expect.poll(apiPid, patient).not.toBe(oldPid);
  expect(await skep('kill', 'app-1')).toMatchObject({ code: 0 });
  await expect.poll(generations, patient).toEqual([2, 1, 1]);
  expect(first.filter(isAlive)).toHaveLength(2);
  expect(processes(/agent\.cjs/)).toHaveLength(1);

  process.kill(processes(/agent\.cjs/)[0]!.pid, 'SIGKILL');
  await expect.poll(generations, patient).toEqual([3, 2, 2]);
  expect(first.filter(isAlive)).toEqual([]);
  expect(programs()).toHaveLength(3);
  const health = await skep('exec', 'app-2', '--', 'curl', '-s', 'http://127.0.0.1:61883/healthz');
  expect(JSON.parse(health.stdout)).toEqual({ state: 'serving', slot: 'app-2', generation: 2 });
  expect(await skep('down', '--delete-disks', '--yes')).toMatchObject({ code: 0 });
  await expectAllGone();
}, 240_000);
