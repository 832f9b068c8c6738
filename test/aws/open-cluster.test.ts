/** Outsiders behind a home router join a stack's cluster, on an emulated account (see README.md). The tests share one stack, in order. */
import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeView } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { startCli } from 'skep/testing';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import type { EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { type Home, homes } from '../../tools/aws-local/account/front/internet.ts';
import { DeployedCluster } from './deployed-cluster.ts';
import { endAtFirstFailure, STEP_MS, useAccount } from './open-account.ts';
import { redisImage } from './redis-image.ts';

/** In lower case, this is also the name of the cluster. */
const STACK = 'Hive';
const host = createNodeHost();
let user: EmulatedUser;
let cluster: DeployedCluster;

const { start, connect } = useAccount((opened) => {
  user = opened;
});
afterAll(() => host.close());

const newFolder = () => mkdtempSync(join(user.environment.HOME!, 'folder-'));
const elasticIps = () => user.account.front.elasticIps.all().map(({ address }) => address);
const node = async (slot: string) => (await cluster.node(slot))!;

async function skep(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await start(...args).finished;
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

function tryToDeploy(spec: object) {
  const file = join(user.environment.HOME!, 'cluster.yaml');
  writeFileSync(file, JSON.stringify({ name: 'hive', ...spec }));
  return start('aws', 'deploy', file, '--stack', STACK, '--yes', ...user.settings).finished;
}

/** Resolves with all that the command has printed. */
async function deploy(spec: object): Promise<string> {
  const { code, stdout, stderr } = await tryToDeploy(spec);
  expect(code, stdout + stderr).toBe(0);
  cluster = await DeployedCluster.of(user, host, STACK);
  await connect('--stack', STACK);
  return stdout + stderr;
}

/** Runs a program in a home, for at most `timeout` milliseconds. */
function runAt(home: Home, command: string[], timeout: number) {
  const [program, ...args] = [...user.account.front.internet.commandPrefix(home), ...command];
  return new Promise<{ hasSucceeded: boolean; output: string }>((resolve) =>
    execFile(program!, args, { timeout }, (error, stdout, stderr) =>
      resolve({ hasSucceeded: !error, output: stdout + stderr }),
    ),
  );
}

/** Terminates the instances of these nodes, and waits for their replacements. */
async function replace(nodes: readonly NodeView[]): Promise<void> {
  user.account.front.instances.terminate(
    nodes.map(({ machine }) => machine!),
    true,
  );
  for (const each of nodes) await cluster.replacement(each);
}

const REDIS = 'redis-server --protected-mode no --save "" --repl-diskless-sync-delay 0 --dir $SKEP_DATA';
const redis = { build: 'redis', disk: 'none', ready: { tcp: 6379 }, minReady: '1s' };
/** boot-2 and inner-1 follow their primaries through public addresses. */
const groups = {
  boot: {
    ...redis,
    count: 2,
    command: `${REDIS} --port 7000 & set -- $SKEP_PUBLIC_PEERS_BOOT
      [ $1 = $SKEP_PUBLIC_ADDRESS ] || follow="--replicaof $1 6379"; exec ${REDIS} $follow`,
    public: { ports: [6379], from: [homes.home], elasticIps: 2 },
  },
  gate: { ...redis, command: `exec ${REDIS}`, public: { ports: ['6379-6380'], from: ['anywhere'] } },
  inner: { ...redis, command: `exec ${REDIS} --replicaof $SKEP_PUBLIC_PEERS_GATE 6379` },
};
const swarm = { bootstrap: 3, peers: 1, public: { from: [homes.home] } };

const askRedis = async (home: Home, address: string, port: number, ...words: string[]) =>
  (await runAt(home, ['redis-cli', '-h', address, '-p', `${port}`, ...words], 3_000)).output.trim();
const answers = async (home: Home, address: string, port = 6379) =>
  (await askRedis(home, address, port, 'ping')) === 'PONG';
const askNode = async (slot: string, words: string) =>
  (await skep('exec', slot, `redis-cli ${words}`)).trim();
const eventually = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: 120_000, interval: 500 });

describe('an open cluster', { timeout: STEP_MS }, () => {
  endAtFirstFailure();

  it('is not deployed beyond the quota of Elastic IPs, and shows their price', async () => {
    const folder = join(user.environment.HOME!, 'redis');
    mkdirSync(folder);
    writeFileSync(join(folder, 'Dockerfile'), `FROM ${redisImage()}\n`);
    const { stderr } = await tryToDeploy({ ...swarm, public: { from: [], elasticIps: 4 }, groups });
    expect(stderr).toMatch(
      /keeps 6 Elastic IPs.*\$21\.90 per month.*L-0263D0A3 --desired-value 6.*Nothing was started/s,
    );
  });

  it('gives its nodes the addresses that the stack outputs', async () => {
    expect(await deploy({ ...swarm, groups })).toContain('203.0.113.7/32 can reach boot at 6379/tcp.');
    const nodes = await cluster.nodes();
    const addressesOf = (name: string) =>
      nodes.filter(({ group }) => group === name).map((each) => each.publicAddress);
    expect(cluster.outputs.ElasticIps).toBe(
      `bootstrap=${addressesOf('bootstrap')} boot=${addressesOf('boot')}`,
    );
    expect(addressesOf('gate')).toEqual([cluster.instanceOf(await node('gate-1'))!.publicAddress]);
    expect(addressesOf('inner')).toEqual([undefined]);
    const first = await node('boot-1');
    expect(await skep('nodes')).toMatch(new RegExp(`^boot-1 .* ${first.publicAddress} `, 'm'));
    expect(await cluster.consoleOf(cluster.instanceOf(first)!)).toContain(
      `has its Elastic IP ${first.publicAddress}`,
    );
  });

  it('refuses a closed group, another port and another source', async () => {
    const [boot, gate, inner] = await Promise.all(
      ['boot-1', 'gate-1', 'inner-1'].map(
        async (slot) => cluster.instanceOf(await node(slot))!.publicAddress!,
      ),
    );
    expect(await askNode('boot-1', '-p 7000 ping')).toBe('PONG');
    expect({
      open: await answers('home', boot!),
      openToAll: await answers('neighbour', gate!),
      closedGroup: await answers('home', inner!),
      otherPort: await answers('home', boot!, 7000),
      otherSource: await answers('neighbour', boot!),
      privateAddress: await answers('home', (await node('gate-1')).address!.host),
    }).toEqual({
      open: true,
      openToAll: true,
      closedGroup: false,
      otherPort: false,
      otherSource: false,
      privateAddress: false,
    });
  });

  it('lets an outside Redis follow a node through its Elastic IP, also after the node was healed', async () => {
    const before = await node('boot-1');
    const command = [
      'redis-server',
      '--port',
      '6500',
      '--dir',
      newFolder(),
      '--replicaof',
      before.publicAddress!,
      '6379',
    ];
    const [program, ...args] = [...user.account.front.internet.commandPrefix('home'), ...command];
    const replica = spawn(program!, args, { stdio: 'ignore' });
    onTestFinished(() => void replica.kill('SIGKILL'));
    await askNode('boot-1', 'set honey first');
    await eventually(() => askRedis('home', '127.0.0.1', 6500, 'get', 'honey')).toBe('first');
    await replace([before]);
    expect(await node('boot-1')).toMatchObject({ generation: 2, publicAddress: before.publicAddress });
    await askNode('boot-1', 'set honey second');
    await eventually(() => askRedis('home', '127.0.0.1', 6500, 'get', 'honey')).toBe('second');
  });

  it.each([
    ['two open nodes', 'boot-1', 'boot-2', { from: 'boot-2' }, true],
    ['an open node and a closed one', 'gate-1', 'inner-1', { from: 'inner-1' }, true],
    ['a node and everyone', 'gate-1', 'inner-1', {}, false],
  ])(
    'lets a partition cut the public addresses of %s',
    async (name, primary, replica, side, admitsOutsiders) => {
      await askNode(primary, `set '${name}' before`);
      await eventually(() => askNode(replica, `get '${name}'`)).toBe('before');
      const fault = { kind: 'partition', nodes: primary, for: '10m', ...side };
      const { id } = JSON.parse(await skep('fault', JSON.stringify(fault), '--json'));
      for (const slot of [primary, replica])
        await eventually(async () => (await node(slot)).appliedFaults).toContain(id);
      await askNode(primary, `set '${name}' after`);
      await sleep(2_000);
      expect(await askNode(replica, `get '${name}'`)).toBe('before');
      expect(await answers('home', (await node(primary)).publicAddress!)).toBe(admitsOutsiders);
      await skep('fault', 'cancel', id);
      await eventually(() => askNode(replica, `get '${name}'`)).toBe('after');
    },
  );

  it('warns in a run that outsiders can relay across its partition', async () => {
    const file = join(newFolder(), 'cut.yaml');
    const timeline = [{ at: '1s', fault: { kind: 'partition', nodes: 'gate-1', for: '3s' } }];
    writeFileSync(file, JSON.stringify({ name: 'cut', timeline }));
    const flags = [
      '--cluster',
      'hive',
      '--runner',
      'aws',
      '--stack',
      STACK,
      '--yes',
      '--out',
      newFolder(),
      '--json',
    ];
    const { warnings } = JSON.parse(await skep('run', file, ...flags));
    expect(warnings).toContainEqual(expect.stringContaining('an outsider can still relay'));
  });

  it('counts the traffic of a public address for its node, and none of outsiders', async () => {
    const inner = await node('inner-1');
    const senders = async () => {
      await answers('home', (await node('gate-1')).publicAddress!);
      return Object.keys((await node('gate-1')).traffic?.from ?? {});
    };
    await eventually(senders).toEqual([inner.address!.host]);
  });

  it('lets libtorrent and `skep get` download, also after all bootstrap nodes were replaced', async () => {
    const content = randomBytes(2 ** 20);
    const file = join(newFolder(), 'honey.bin');
    writeFileSync(file, content);
    const [magnet] = /magnet:\?xt=urn:btih:\w+/.exec(await skep('share', file, '--json'))!;
    const options = /skep get MAGNET (.*)/.exec(await skep('status'))![1]!.split(' ');
    expect(options).toHaveLength(6);
    async function expectDownloads() {
      const [ofSkep, ofLibtorrent] = [newFolder(), newFolder()];
      const prefix = user.account.front.internet.commandPrefix('home');
      const get = startCli(
        ['get', magnet, ...options, '-o', ofSkep, '--timeout', '2m'],
        newFolder(),
        {},
        prefix,
      );
      expect(await get.finished).toMatchObject({ code: 0 });
      const script = join(import.meta.dirname, 'outside-libtorrent.py');
      const result = await runAt(
        'home',
        ['/usr/bin/python3', script, magnet, options[1]!, ofLibtorrent],
        120_000,
      );
      expect(result.hasSucceeded, result.output).toBe(true);
      for (const folder of [ofSkep, ofLibtorrent])
        expect(readFileSync(join(folder, 'honey.bin')).equals(content)).toBe(true);
    }
    await expectDownloads();
    await replace((await cluster.nodes()).filter(({ role }) => role === 'bootstrap'));
    await expectDownloads();
    // The three bootstrap nodes and the peer know only each other, although some of their entries are for dead machines.
    for (const { dhtNodes = 0 } of await cluster.nodes()) expect(dhtNodes).toBeLessThanOrEqual(6);
  });

  it('takes new sources at once, and keeps its addresses with a count of 0', async () => {
    const [addresses, gate] = [elasticIps(), await node('gate-1')];
    const narrow = { ...groups.gate, public: { ports: [6379], from: [homes.home] } };
    await deploy({ ...swarm, groups: { gate: narrow, boot: { ...groups.boot, count: 0 } } });
    expect(await node('gate-1')).toMatchObject({ machine: gate.machine });
    expect([
      await answers('home', gate.publicAddress!),
      await answers('neighbour', gate.publicAddress!),
    ]).toEqual([true, false]);
    expect(elasticIps()).toEqual(addresses);
  });

  it('closes a group, and says which addresses it releases', async () => {
    const output = await deploy({ ...swarm, groups: { gate: { ...groups.gate, public: undefined } } });
    expect(output).toContain('The stack releases 2 Elastic IPs of boot.');
    expect(elasticIps()).toHaveLength(3);
    expect(await answers('home', cluster.instanceOf(await node('gate-1'))!.publicAddress!)).toBe(false);
  });

  it('leaves no address after a destroy', async () => {
    const warning = `This releases the Elastic IPs bootstrap=${elasticIps()}.`;
    const result = await start('aws', 'destroy', '--stack', STACK, '--yes', '--discard-results').finished;
    expect(result).toMatchObject({ code: 0, stderr: expect.stringContaining(warning) });
    expect(elasticIps()).toEqual([]);
    // The bucket has the shared file, so it stays.
    expect(await cluster.resources()).toEqual([expect.stringMatching(/^arn:aws:s3:::/)]);
  });
});
