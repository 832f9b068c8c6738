/** Runs `skep demo`, `up` and `down` with clusters of real processes on loopback. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Running, runCli, startCli } from 'skep/testing';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { expectNothingLeft, processesOf } from './leftovers.ts';

let directory = '';
/** TMPDIR of the commands under test. It must be empty after each test. */
let scratch = '';
let content = '';
const running: Running[] = [];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'skep-end-to-end-'));
  scratch = join(directory, 'scratch');
  mkdirSync(scratch);
  content = join(directory, 'content.bin');
  writeFileSync(
    content,
    new Uint8Array(3_000_000).map((_, i) => (i * 7 + (i >> 9)) & 255),
  );
});

afterEach(async () => {
  for (const { child, finished } of running.splice(0)) {
    if (child.exitCode === null && child.signalCode === null) child.kill('SIGINT');
    await finished;
  }
  rmSync(directory, { recursive: true, force: true });
});

const TIMEOUT = 120_000;
/** Each try starts a command, so the tries need a pause between them. */
const patiently = { timeout: 60_000, interval: 500 };

const smallest = ['--peers', '2', '--index', '0'];

function startDemo(...args: string[]): Running {
  const fewer = ['--peers', '3', '--content', content];
  const demo = startCli(['demo', ...fewer, ...args], join(directory, 'state'), { TMPDIR: scratch });
  running.push(demo);
  return demo;
}

/** Resolves when the demo has printed `text` to stderr. */
function printed(demo: Running, text: string): Promise<void> {
  return new Promise((resolve, reject) => {
    let output = '';
    demo.child.stderr?.on('data', (chunk: string) => {
      output += chunk;
      if (output.includes(text)) resolve();
    });
    void demo.finished.then(() => reject(new Error(`the demo exited before printing '${text}': ${output}`)));
  });
}

const controlApiOf = (demo: Running): number =>
  Number(execFileSync('pgrep', ['-P', String(demo.child.pid)], { encoding: 'utf8' }).split('\n')[0]);

describe.skipIf(process.platform !== 'linux')('skep demo', { timeout: TIMEOUT }, () => {
  it('serves searches and downloads until Ctrl-C, then exits with 0', async () => {
    const demo = startDemo('--json');
    await printed(demo, 'keeps running until you press Ctrl-C');
    const nodes = await runCli(['nodes', '--json'], join(directory, 'state'));
    expect(JSON.parse(nodes.stdout)).toHaveLength(9);
    const run = async (...args: string[]) => (await runCli(args, join(directory, 'state'))).stdout;
    const [, magnet = ''] =
      /\(2\.9 MiB, 1 file, 4 seeds\)\n {2}(\S+)/.exec(await run('torrent', 'search', 'cont')) ?? [];
    const onlyTheMagnet = ['--no-dht', '--no-lsd', '--timeout', '30'];
    expect(await run('get', magnet, '-o', join(directory, 'copy'), ...onlyTheMagnet)).toContain('verified');
    expect(await run('status')).toContain('2 of 2 nodes ready, 1 torrent');
    expect(await run('torrent', 'block', magnet)).toContain('Searches now hide');
    expect(await run('torrent', 'block')).toMatch(/^[0-9a-f]{40}\n$/);
    expect(await run('torrent', 'search', 'cont')).toBe('');
    demo.child.kill('SIGINT');
    const { code, stdout, stderr } = await demo.finished;
    expect({ code, stderr }).toMatchObject({ code: 0 });
    expect(JSON.parse(stdout)).toMatchObject({ ok: true });
    await expectNothingLeft(scratch);
  });

  it('cleans up when interrupted during startup', async () => {
    const demo = startDemo(...smallest, '--json');
    await printed(demo, 'each node is a process');
    demo.child.kill('SIGINT');
    const { code, stdout } = await demo.finished;
    expect(code).toBe(130);
    expect(JSON.parse(stdout)).toMatchObject({ ok: false, error: { code: 'interrupted' } });
    await expectNothingLeft(scratch);
  });

  it('is cleaned up when killed', async () => {
    const demo = startDemo(...smallest);
    await printed(demo, 'All nodes are serving');
    demo.child.kill('SIGKILL');
    await demo.finished;
    await expectNothingLeft(scratch);
  });

  it('continues when its control API is killed', async () => {
    const demo = startDemo(...smallest, '--exit', '--json');
    await printed(demo, 'All nodes are serving');
    process.kill(controlApiOf(demo), 'SIGKILL');
    const { code, stdout, stderr } = await demo.finished;
    expect({ code, stderr }).toMatchObject({ code: 0 });
    expect(stderr).toContain('starting it again');
    expect(JSON.parse(stdout)).toMatchObject({ ok: true });
    await expectNothingLeft(scratch);
  });

  it('fails early if the content does not exist', async () => {
    const { code, stdout } = await startDemo('--exit', '--json', '--content', join(directory, 'none'))
      .finished;
    expect(code).toBe(3);
    expect(JSON.parse(stdout)).toMatchObject({ ok: false, error: { code: 'not-found' } });
  });
});

describe.skipIf(process.platform !== 'linux')('a cluster created with skep up', { timeout: TIMEOUT }, () => {
  it('starts, reports its state, replaces a killed node, and stops with its control API', async () => {
    const state = join(directory, 'state');
    const spec = join(directory, 'spec.yaml');
    writeFileSync(spec, 'name: lab\nbootstrap: 3\npeers: 4\n');
    const run = (...args: string[]) => runCli(args, state, { TMPDIR: scratch });
    const up = await run('up', spec, '--peers', '1', '--index', '1', '--json');
    expect({ code: up.code, stderr: up.stderr }).toMatchObject({ code: 0 });
    try {
      expect(JSON.parse(up.stdout).cluster.nodes.map((node: { slot: string }) => node.slot)).toEqual([
        'bootstrap-1',
        'bootstrap-2',
        'bootstrap-3',
        'index-1',
        'peer-1',
      ]);
      expect(await run('up', spec)).toMatchObject({ code: 2, stderr: expect.stringContaining('--yes') });
      const status = JSON.parse((await run('status', '--json')).stdout);
      expect(status.clusters[0]).toMatchObject({ name: 'lab', state: 'active' });
      expect((await run('kill', 'bootstrap-9')).code).toBe(3);
      expect((await run('kill', 'bootstrap-2')).code).toBe(0);
      const nodes = async () => JSON.parse((await run('nodes', '--json')).stdout);
      await expect
        .poll(async () => (await nodes())[1], patiently)
        .toMatchObject({ slot: 'bootstrap-2', state: 'serving', generation: 2 });
      const events = (await run('events', '--json')).stdout
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line).kind);
      expect(events).toEqual(
        expect.arrayContaining(['cluster-created', 'node-dead', 'redeployment-complete']),
      );
      expect((await run('nodes', 'redeployments')).stdout).toMatch(
        /bootstrap-2@2 +complete +evidence .*\nevidence: Skep saw/s,
      );
      expect((await run('nodes', 'redeployments', '--steps')).stdout).toMatch(/bootstrap-2@2 +complete +\d/);
      expect((await run('nodes', 'redeployments', 'cancel', 'bootstrap-2@2')).stdout).toContain(
        'already complete',
      );
      const redeploy = await run('nodes', 'redeploy', 'bootstrap-2', '--json');
      expect(JSON.parse(redeploy.stdout)).toMatchObject({ state: 'complete', done: ['bootstrap-2@3'] });
      expect((await run('nodes', 'redeploy', '--outdated')).stdout).toBe('No machine needs a replacement.\n');
      expect((await run('nodes', 'redeployments', 'cancel', 'bootstrap-2@9')).code).toBe(3);
      const logs = await run('logs', 'bootstrap-2', '--generation', '1', '--json');
      expect(JSON.parse(logs.stdout.split('\n')[0]!).text).toContain('listening');
      const fault = await run('fault', '{kind: pause, nodes: peer-1, for: 10m}', '--json');
      expect(JSON.parse(fault.stdout)).toMatchObject({ id: '1', state: 'active' });
      const paused = async () => (await run('status')).stdout.includes('4 serving, 1 paused');
      await expect.poll(paused, patiently).toBe(true);
      expect((await run('fault', 'list')).stdout).toMatch(/1 +peer-1 paused +active, 9 min/);
      expect((await run('fault', 'cancel', '1')).stdout).toBe('fault 1 is cancelled\n');
      expect((await run('fault', 'cancel', '2')).code).toBe(3);
      // The spec has no `network`, and the node's connections are already open.
      expect((await run('fault', '{kind: partition, nodes: index-1, for: 1m}')).code).toBe(0);
      await expect
        .poll(async () => (await nodes())[3], patiently)
        .toMatchObject({ slot: 'index-1', silent: true });
      await run('fault', 'cancel', '2');
    } finally {
      const down = await run('down', '-c', 'lab', '--json');
      expect(JSON.parse(down.stdout)).toEqual({ cluster: 'lab', controlApiStopped: true });
    }
    expect((await run('status')).code).toBe(4);
    await expectNothingLeft(scratch);
  });

  it('runs self-tests, names the failing node, and accepts clients with a URL and token', async () => {
    const state = join(directory, 'state');
    const spec = join(directory, 'spec.yaml');
    writeFileSync(spec, 'name: lab\nbootstrap: 2\nindex: 1\npeers: 1\n');
    const slots = ['bootstrap-1', 'bootstrap-2', 'index-1', 'peer-1'];
    const run = (...args: string[]) => runCli(args, state, { TMPDIR: scratch });
    const up = await run('up', spec, '--json');
    expect({ code: up.code, stderr: up.stderr }).toMatchObject({ code: 0 });
    try {
      const healthy = await run('nodes', 'test', '--json');
      expect({ code: healthy.code, stdout: healthy.stdout }).toMatchObject({ code: 0 });
      const { results, ...outcome } = JSON.parse(healthy.stdout);
      expect(outcome).toMatchObject({ ok: true, state: 'done' });
      const summarise = (each: { slot: string; checks: { outcome: string }[] }) =>
        [each.slot, ...each.checks.map(({ outcome }) => outcome)].join(' ');
      expect(results.map(summarise)).toEqual(slots.map((slot) => `${slot}${' passed'.repeat(5)}`));
      expect(
        (await run('fault', '{kind: clock, nodes: {some: 50%, of: peer}, skew: -1m, for: 10m}')).code,
      ).toBe(0);
      const skewed = await run('nodes', 'test', '-c', 'lab');
      expect({ code: skewed.code, stdout: skewed.stdout }).toEqual({
        code: 1,
        stdout: expect.stringMatching(
          /\npeer-1 +1( +ok [\d.]+ m?s){4} +FAILED\npeer-1@1 clock failed: The wall clock is \d+ ms behind .*\n1 of 4 nodes did not pass \(/,
        ),
      });
      const script = join(directory, 'check.sh');
      writeFileSync(script, 'echo "I am $SKEP_SLOT"; [ "$SKEP_ROLE" != index ]');
      expect(await run('nodes', 'test', '--script', script)).toMatchObject({
        code: 1,
        stdout: expect.stringMatching(
          /index-1 +1 +FAILED.*index-1 \| I am index-1\n.*1 of 4 nodes did not pass/s,
        ),
      });
      const events = (await run('events')).stdout;
      expect(events).toMatch(/tests-done .*passed=4 failed=0 missing=0/);
      expect(events).toMatch(/tests-done .*passed=3 failed=1 missing=0/);
      expect((await run('nodes', 'test', '-c', 'none')).code).toBe(3);
      // A client needs only the URL and a token, not the user's state directory.
      const { api } = JSON.parse(up.stdout);
      const elsewhere = (token: string, ...args: string[]) => {
        const where = ['--api', api, '--token-file', join(state, token)];
        return runCli([...args, ...where], join(directory, 'elsewhere'), { TMPDIR: scratch });
      };
      const viewer = join('control-api', 'viewer-token');
      const reading = [
        ['status'],
        ['nodes'],
        ['logs', 'peer-1'],
        ['events'],
        ['nodes', 'redeployments'],
        ['fault', 'list'],
      ];
      const read = await Promise.all(reading.map((args) => elsewhere(viewer, ...args)));
      const shown = [
        /lab +active/,
        /peer-1 +1 +serving/,
        /listening/,
        /node-serving/,
        /No redep/,
        /peer-1 given a wrong clock/,
      ];
      expect(read.map(({ code, stdout }) => ({ code, stdout }))).toEqual(
        shown.map((what) => ({ code: 0, stdout: expect.stringMatching(what) })),
      );
      expect((await elsewhere(viewer, 'nodes', 'test')).code).toBe(5);
      expect((await elsewhere('admin-token', 'fault', 'cancel', '1')).code).toBe(0);
      expect((await elsewhere('admin-token', 'nodes', 'test')).code).toBe(0);
      const hasLeftovers = () => {
        try {
          const paths = readdirSync(state, { recursive: true, encoding: 'utf8' });
          return paths.some((path) => path.endsWith('/self-test'));
        } catch {
          // A folder was removed while it was read.
          return true;
        }
      };
      // Each node removes its self-test files when it learns that the run is done.
      while (hasLeftovers()) await new Promise((resolve) => setTimeout(resolve, 100));
    } finally {
      await run('down', '-c', 'lab');
    }
    await expectNothingLeft(scratch);
  });

  it('keeps its nodes when the control API is killed, and starts again after a reboot', async () => {
    const state = join(directory, 'state');
    const run = (...args: string[]) => runCli(args, state, { TMPDIR: scratch });
    const pidIn = (file: string): number => JSON.parse(readFileSync(join(state, file), 'utf8')).pid;
    const machines = async () => {
      const { code, stdout, stderr } = await run('nodes', '--json');
      expect({ code, stderr }).toMatchObject({ code: 0 });
      return JSON.parse(stdout).map((node: { machine: string; state: string }) => [node.machine, node.state]);
    };
    const spec = join(directory, 'spec.yaml');
    writeFileSync(spec, 'name: lab\nbootstrap: 1\npeers: 1\nheal: [bootstrap]\n');
    expect((await run('up', spec)).code).toBe(0);
    try {
      const before = await machines();
      const killed = pidIn('control-api.json');
      process.kill(killed, 'SIGKILL');
      while (pidIn('control-api.json') === killed) await new Promise((resolve) => setTimeout(resolve, 100));
      expect(await machines()).toEqual(before);
      // If the supervisor is dead too, the next command restarts the control API.
      process.kill(pidIn('supervisor.json'), 'SIGKILL');
      process.kill(pidIn('control-api.json'), 'SIGKILL');
      expect(await machines()).toEqual(before);
      // A reboot ends all processes. The spec does not heal peers, so only `skep up` can start the peer again.
      const pids = [
        pidIn('supervisor.json'),
        pidIn('control-api.json'),
        ...before.map(([pid]: string[]) => Number(pid)),
      ];
      for (const pid of pids) process.kill(pid, 'SIGKILL');
      const again = await run('up', '--json');
      expect(again).toMatchObject({ code: 0 });
      const started = { generation: 2, state: 'serving' };
      expect(JSON.parse(again.stdout).cluster).toMatchObject({ name: 'lab', nodes: [started, started] });
      expect(await run('up', spec)).toMatchObject({ code: 0 });
    } finally {
      expect((await run('down')).code).toBe(0);
    }
    await expectNothingLeft(scratch);
  });

  it('sends no token to a program that takes over the port of its dead control API, and works without a port', async () => {
    const state = join(directory, 'state');
    const skep = async (...args: string[]) => {
      const { code, stdout, stderr } = await runCli(args, state, { TMPDIR: scratch });
      expect({ code, stderr }).toMatchObject({ code: 0 });
      return stdout;
    };
    const read = (file: string) => JSON.parse(readFileSync(join(state, file), 'utf8'));
    await skep('up', '--bootstrap', '1', '--peers', '1');
    const port = Number(new URL(read('control-api.json').url).port);
    for (const file of ['supervisor.json', 'control-api.json']) process.kill(read(file).pid, 'SIGKILL');
    const requests: string[] = [];
    const impostor = createHttpServer(({ url }, response) => {
      requests.push(url ?? '');
      response.end('{}');
    });
    // The killed process keeps its port for a moment.
    await vi.waitFor(() => once(impostor.listen(port, '127.0.0.1'), 'listening'), 30_000);
    try {
      // The command restarts the control API on another port. The agents reach it through their socket file.
      expect(await skep('status')).toContain('2 serving');
      await skep('kill', 'peer-1');
      await vi.waitFor(
        async () => expect(await skep('events')).toContain('redeployment-complete'),
        patiently,
      );
      expect(requests).toEqual([]);
    } finally {
      impostor.close();
    }

    // A local program can also make the port unreachable, by holding every source port. Nothing listens at port 1.
    const file = join(state, 'control-api.json');
    const record = readFileSync(file, 'utf8');
    writeFileSync(file, JSON.stringify({ ...JSON.parse(record), url: 'http://127.0.0.1:1' }));
    const run = (command: string) => runCli([command], state, { TMPDIR: scratch });
    const [status, down] = [await run('status'), await run('down')];
    if (down.code !== 0) {
      writeFileSync(file, record);
      await run('down');
    }
    expect(status.stdout).toContain('2 serving');
    expect(down.code).toBe(0);
    await expectNothingLeft(scratch);
  });

  it('is removed if its creation is interrupted', async () => {
    const state = join(directory, 'state');
    const up = startCli(['up', '--peers', '12'], state, { TMPDIR: scratch });
    running.push(up);
    const hasAgents = () => processesOf(scratch).some((line) => line.includes('agent.cjs'));
    while (!hasAgents()) await new Promise((resolve) => setTimeout(resolve, 20));
    up.child.kill('SIGINT');
    const { code, stderr } = await up.finished;
    expect({ code, stderr }).toEqual({ code: 130, stderr: expect.stringContaining('Removing') });
    await expectNothingLeft(scratch);
  });

  it('leaves nothing behind if interrupted before creation', async () => {
    const up = startCli(['up'], join(directory, 'state'), { TMPDIR: scratch });
    running.push(up);
    while (processesOf(scratch).length < 2) await new Promise((resolve) => setTimeout(resolve, 5));
    up.child.kill('SIGINT');
    expect((await up.finished).code).toBe(130);
    await expectNothingLeft(scratch);
  });

  it('leaves no control API running if its name is invalid', async () => {
    const state = join(directory, 'state');
    const { code } = await runCli(['up', '-c', 'Wrong Name'], state, { TMPDIR: scratch });
    expect(code).toBe(2);
    await expectNothingLeft(scratch);
  });
});
