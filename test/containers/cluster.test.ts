/**
 * End-to-end tests of `skep --runner docker` with real containers. They check that clusters behave as they do
 * with processes and leave no Docker objects behind.
 */
import { execFileSync } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createApiClient, type NodeView } from '@skep/contract';
import { type Running, runCli, startCli } from 'skep/testing';
import { afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { fetchOnNewConnection } from '../setup/fetch.ts';
import { productImage } from './image.ts';

const BUILD_MS = 900_000;
const TEST_MS = 480_000;

const docker = (...args: string[]) => execFileSync('docker', args, { encoding: 'utf8' }).trim();

describe('clusters in containers (need a Docker engine)', () => {
  let image = '';
  let directory = '';
  let state = '';
  const running: Running[] = [];

  beforeAll(() => {
    image = productImage();
  }, BUILD_MS);
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'skep-containers-'));
    state = join(directory, 'state');
    mkdirSync(join(directory, 'scratch'));
  });
  afterEach(async () => {
    for (const { child, finished } of running.splice(0)) {
      if (child.exitCode === null && child.signalCode === null) child.kill('SIGINT');
      await finished;
    }
    rmSync(directory, { recursive: true, force: true });
  });

  /** Lists the containers, networks and volumes whose owner ID starts with `owner`. */
  const leftovers = (owner: string) =>
    ['container', 'network', 'volume'].flatMap((kind) => {
      const all = kind === 'container' ? ['--all'] : [];
      const format = ['--format', '{{.Label "skep.control-api"}}'];
      const owners = docker(kind, 'ls', ...all, '--filter', 'label=skep.control-api', ...format).split('\n');
      return owners.filter((each) => each.startsWith(owner)).map((each) => `${kind} of ${each}`);
    });
  const commandLeftovers = ({ child }: Running) => leftovers(`command.${child.pid}.`);
  const demo = (...args: string[]) => {
    const content = join(directory, 'content.bin');
    writeFileSync(
      content,
      new Uint8Array(3_000_000).map((_, i) => (i * 7 + (i >> 9)) & 255),
    );
    const containers = ['--runner', 'docker', '--image', image, '--content', content];
    const started = startCli(['demo', ...containers, '--peers', '2', ...args], state, {
      TMPDIR: join(directory, 'scratch'),
    });
    running.push(started);
    return started;
  };
  it(
    'run the demo and clean up',
    async () => {
      const command = demo('--exit', '--json');
      const { code, stdout, stderr } = await command.finished;
      expect(stderr).toContain('each node is a container');
      expect(JSON.parse(stdout)).toEqual({
        nodes: 8,
        bytes: 3_000_000,
        downloads: ['peer-2', 'peer-3'].map((node) => ({
          node,
          seconds: expect.any(Number),
          sha256Ok: true,
        })),
        healing: {
          detectedMs: expect.any(Number),
          electedMs: expect.any(Number),
          redeployedMs: expect.any(Number),
          firstLookupMs: expect.any(Number),
        },
        search: expect.objectContaining({ answeredBy: 'index-1@2' }),
        ok: true,
      });
      expect(code).toBe(0);
      expect(readdirSync(join(directory, 'scratch'))).toEqual([]);
      expect(commandLeftovers(command)).toEqual([]);
    },
    TEST_MS,
  );

  it('do not block other runners, if the first start has failed', async () => {
    const skep = (...args: string[]) => runCli(args, state);
    const up = ['up', '--bootstrap', '1', '--peers', '0'];
    const failed = await skep(...up, '--runner', 'docker', '--image', 'skep-none:1');
    expect(failed.stderr).toContain('docker build -t skep-none:1');
    const second = await skep(...up, '--runner', 'process');
    await skep('down');
    expect(second.code, second.stderr).toBe(0);
  });

  it('follow a rebuilt image in a rolling update, and stop at a bad one', { timeout: TEST_MS }, async () => {
    const tag = `skep-test-update:${randomBytes(4).toString('hex')}`;
    const skep = (...args: string[]) => runCli(args, state);
    const updateTo = (instruction: string) => {
      execFileSync('docker', ['build', '--quiet', '--tag', tag, '-'], {
        input: `FROM ${image}\n${instruction}`,
      });
      return skep('nodes', 'redeploy', '--outdated');
    };
    docker('tag', image, tag);
    onTestFinished(() => void docker('image', 'rm', tag));
    try {
      await skep('up', '--runner', 'docker', '--image', tag, '--bootstrap', '1', '--peers', '1');
      expect(await updateTo('ENV NODE_OPTIONS=--require=nothing')).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/Cannot find module 'nothing'.*bootstrap-1@2 could not start/s),
      });
      expect((await skep('nodes')).stdout).toMatch(/peer-1 +1 +serving .*\(outdated\)/);
      expect(await updateTo('ENV RELEASE=2')).toMatchObject({ code: 0 });
      const nodes: NodeView[] = JSON.parse((await skep('nodes', '--json')).stdout);
      expect(nodes.map(({ machine }) => docker('exec', machine!, 'printenv', 'RELEASE'))).toEqual(['2', '2']);
    } finally {
      await skep('down');
    }
  });

  it(
    'run a scenario that partitions a node',
    async () => {
      const scenario = join(directory, 'cut-off.yaml');
      writeFileSync(
        scenario,
        `
name: cut-off
cluster: { bootstrap: 3, peers: 2, grace: 2s }
network: { latency: 5ms }
content: [{ name: a.bin, bytes: 512 KiB }]
timeline:
  - { at: 1s, fault: { kind: partition, nodes: bootstrap-2, way: both, for: 12s } }
expect: { downloads: { within: 60s }, healed: { within: 60s } }
limit: 3m
`,
      );
      const containers = ['--runner', 'docker', '--image', image, '--out', directory];
      const command = startCli(['run', scenario, ...containers, '--json'], state);
      running.push(command);
      const { code, stdout, stderr } = await command.finished;
      expect({ code, stderr }).toMatchObject({ code: 0 });
      const { bundle, ...record } = JSON.parse(stdout);
      expect(record).toMatchObject({ verdict: 'passed', runner: 'docker' });
      const events = readFileSync(join(bundle, 'events.ndjson'), 'utf8');
      expect(events).toContain('redeployment-complete');
      expect(commandLeftovers(command)).toEqual([]);
    },
    TEST_MS,
  );

  it(
    'replace killed and disconnected containers at the same addresses, and clean up on shutdown',
    async () => {
      const run = (...args: string[]) => runCli(args, state);
      const spec = join(directory, 'spec.yaml');
      writeFileSync(spec, 'name: lab\nbootstrap: 3\nindex: 1\npeers: 1\ngrace: 2s\n');
      const up = await run('up', spec, '--runner', 'docker', '--image', image, '--json');
      expect({ code: up.code, stderr: up.stderr }).toMatchObject({ code: 0 });
      const owner = readFileSync(join(state, 'control-api', 'docker-owner'), 'utf8');
      try {
        const before = JSON.parse(up.stdout).cluster.nodes as NodeView[];
        expect(before.map(({ slot }) => slot)).toEqual([
          ...['bootstrap-1', 'bootstrap-2', 'bootstrap-3', 'index-1', 'peer-1'],
        ]);
        const bytes = randomBytes(100_000);
        mkdirSync(join(directory, 'album'));
        writeFileSync(join(directory, 'album', 'a.bin'), bytes);
        const shared = await run('share', join(directory, 'album'), '--json');
        expect({ code: shared.code, stderr: shared.stderr }).toMatchObject({ code: 0 });
        const [{ machine, path }] = JSON.parse(shared.stdout).copies;
        docker('cp', `${machine}:${path}/a.bin`, join(directory, 'copy.bin'));
        expect(readFileSync(join(directory, 'copy.bin'))).toEqual(bytes);
        await expectImportToArrive(state);
        const other = await run('up', '-c', 'other', '--runner', 'process');
        expect([other.code, other.stderr]).toEqual([2, expect.stringContaining('run as containers of')]);

        expect((await run('kill', 'bootstrap-1')).code).toBe(0);
        const cutOff = before.find(({ slot }) => slot === 'bootstrap-2')!.machine!;
        const [network] = Object.keys(JSON.parse(docker('inspect', cutOff))[0].NetworkSettings.Networks);
        docker('network', 'disconnect', network!, cutOff);
        let nodes = before;
        await until(async () => {
          nodes = JSON.parse((await run('nodes', '--json')).stdout);
          return ['bootstrap-1', 'bootstrap-2'].every((slot) =>
            nodes.some((node) => node.slot === slot && node.generation === 2 && node.state === 'serving'),
          );
        });
        expect(nodes.map(({ slot, address }) => [slot, address])).toEqual(
          before.map(({ slot, address }) => [slot, address]),
        );
        expect(docker('inspect', '--format', '{{.State.Running}}', cutOff)).toBe('false');
        const logs = await run('logs', 'bootstrap-2', '--generation', '1');
        expect(logs.stdout).toContain('serving');

        // After a crash, the control API adopts its machines again, even while it creates a second cluster.
        process.kill(JSON.parse(readFileSync(join(state, 'control-api.json'), 'utf8')).pid, 'SIGKILL');
        const second = await run('up', '-c', 'second', '--bootstrap', '1', '--peers', '0', '--json');
        expect({ code: second.code, stderr: second.stderr }).toMatchObject({ code: 0 });
        const found = JSON.parse((await run('nodes', '--cluster', 'lab', '--json')).stdout) as NodeView[];
        expect(found.map(({ machine, state }) => [machine, state])).toEqual(
          nodes.map(({ machine }) => [machine, 'serving']),
        );
        expect((await run('down', '-c', 'second')).code).toBe(0);
      } finally {
        const down = await run('down', '--json');
        expect(down.code).toBe(0);
        expect(JSON.parse(down.stdout)).toEqual({ cluster: 'lab', controlApiStopped: true });
      }
      expect(leftovers(owner)).toEqual([]);
    },
    TEST_MS,
  );
});

/** Uploads a file as the dashboard does, and waits until the peer of the cluster `lab` has the same bytes. */
async function expectImportToArrive(state: string): Promise<void> {
  const { url } = JSON.parse(readFileSync(join(state, 'control-api.json'), 'utf8'));
  const token = readFileSync(join(state, 'admin-token'), 'utf8').trim();
  const api = createApiClient({ baseUrl: url, token, fetch: fetchOnNewConnection });
  const [bytes, upload, params] = [randomBytes(100_000), '0123456789abcdef', { cluster: 'lab' }];
  await api.uploadPart({
    params: { upload },
    body: { name: 'a', offset: 0, data: bytes.toString('base64') },
  });
  await api.importTorrent({ params, body: { kind: 'upload', upload } });
  await expect
    .poll(async () => (await api.listNodes({ params })).at(-1)!.torrents.filter(({ name }) => name === 'a'), {
      timeout: 60_000,
    })
    .toMatchObject([{ sha256: hash('sha256', bytes) }]);
}

/** Polls without a deadline. The test's timeout applies. */
async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await condition())) await sleep(1_000);
}
