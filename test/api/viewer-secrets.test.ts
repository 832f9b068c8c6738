/**
 * Plants markers in a real control API and a real seedbox, and then reads every endpoint that needs no admin.
 * The programs print all secrets that they have, and the tracker quotes each request.
 */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createApiClient, type Endpoint, endpoints, hasEnded } from '@skep/contract';
import { INFO_HASH, METAINFO } from '@skep/contract/openapi/schema-examples';
import { type ControlApiProcess, startControlApi } from 'skep/api/control-api-process';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { currentBuild } from '../../tools/current-build.ts';

vi.setConfig({ testTimeout: 240_000, hookTimeout: 240_000 });

const ADMIN = 'f'.repeat(64);
const SCRIPT_ID = 'a'.repeat(16);
const MARKER = 'plum4711';
/** The rest of a planted value says where it was planted. */
const planted = (place: string) => `${MARKER}${place}`.padEnd(24, 'x');
/** In base64, the spelling of the marker depends on its offset. */
const spellings = [
  MARKER,
  ...[0, 1, 2].map((offset) => btoa('x'.repeat(offset) + MARKER).slice(offset && offset + 1, 10)),
];

const PROGRAM = `const { SKEP_SECRETS, SKEP_ADDRESS, LOGIN, CRASH, MODE } = process.env;
const key = SKEP_SECRETS ? fs.readFileSync(SKEP_SECRETS + '/key', 'utf8') : '';
const all = [LOGIN, encodeURIComponent(LOGIN), btoa(LOGIN), MODE, key.trim()].join(' ');
console.log(JSON.stringify({ tags: { all, login: LOGIN }, metrics: { login: LOGIN, calls: 1 } }));
console.log('up with ' + all + ' ' + process.argv[1]);
if (CRASH) throw new Error('cannot log in with ' + CRASH);
const metrics = 'calls_total{key="' + key.trim() + '",db="production"} 1\\n';
http.createServer((_, response) => response.end(metrics)).listen(8000, SKEP_ADDRESS);`;
const command = [process.execPath, '-e', PROGRAM, `db://ada:${planted('command')}@db/shop`];

const directory = mkdtempSync(join(tmpdir(), 'skep-viewer-secrets-'));
const tracker = createServer(({ url = '' }, response) => {
  const reason = `refused ${url.split('info_hash')[0]}`;
  response.end(`d14:failure reason${reason.length}:${reason}e`);
});
const started: ControlApiProcess[] = [];
const clientOf = ({ url }: ControlApiProcess, token = ADMIN) =>
  createApiClient({ baseUrl: url, token, fetch });
const eventually = <T>(read: () => Promise<T>) => vi.waitUntil(read, { timeout: 120_000, interval: 250 });
const params = { cluster: 'bees' };
/** Files cannot enter a cluster of programs, so the torrents have their own. */
const swarm = { cluster: 'swarm' };
let server: ControlApiProcess;
let seedbox: ControlApiProcess;

async function start(name: string, runner: Record<string, string> = {}): Promise<ControlApiProcess> {
  writeFileSync(join(directory, 'token'), ADMIN, { mode: 0o600 });
  const launch = {
    stateDirectory: join(directory, name),
    port: 0,
    adminTokenFile: join(directory, 'token'),
    logFile: join(directory, `${name}.log`),
    exitWithParent: true,
    runner: { SKEP_RUNNER: 'process', ...runner },
  };
  started.push(await startControlApi(launch, join(await currentBuild(), 'control-api.mjs')));
  return started.at(-1)!;
}

const untilServing = (cluster: typeof params) =>
  eventually(async () =>
    (await clientOf(server).listNodes({ params: cluster })).every(({ state }) => state === 'serving'),
  );

async function plantInTorrents(): Promise<void> {
  await clientOf(server).applySpec({ params: swarm, body: { bootstrap: 1, peers: 1, index: 1 } });
  await untilServing(swarm);
  await once(tracker.listen(0, '127.0.0.1'), 'listening');
  const host = `127.0.0.1:${(tracker.address() as AddressInfo).port}`;
  const trackers = [
    `http://${host}/announce/${planted('path')}`,
    `http://${host}/announce?passkey=${planted('query')}`,
    `http://ada:${planted('tracker')}@${host}/announce`,
  ];
  const webSeeds = [`http://ada:${planted('seed')}@${host}/a`, `http://${host}/${planted('seedpath')}/a`];
  const list = (urls: string[]) => `l${urls.map((url) => `${url.length}:${url}`).join('')}e`;
  const info = atob(METAINFO).slice(1, -1);
  const metainfo = btoa(`d13:announce-listl${list(trackers)}e${info}8:url-list${list(webSeeds)}e`);
  const links = [...trackers.map((url) => ['tr', url]), ...webSeeds.map((url) => ['ws', url])];
  const magnet = `magnet:?xt=urn:btih:${'1'.repeat(40)}&${new URLSearchParams(links)}`;
  for (const body of [{ kind: 'metainfo', metainfo } as const, { kind: 'magnet', magnet } as const]) {
    await clientOf(server).importTorrent({ params: swarm, body });
    await clientOf(seedbox).addDownload({ body });
  }
  await eventually(async () => (await clientOf(seedbox).listDownloads({})).some(({ warnings }) => warnings));
}

async function apply(env: Record<string, string>) {
  const app = {
    count: 1,
    command,
    env,
    secrets: { key: 'key' },
    scrape: ':8000/metrics',
    ready: { log: 'up' },
  };
  const body = { directory, groups: { app } };
  await clientOf(server).applySpec({ params, query: { dryRun: 'true' }, body });
  await clientOf(server).applySpec({ params, query: { rollingUpdate: 'true' }, body });
}

async function plantInCluster(): Promise<void> {
  const admin = clientOf(server);
  writeFileSync(join(directory, 'key'), `${planted('secret')}\n`);
  await apply({ LOGIN: `${planted('first')}/"&`, DATABASE: 'production' });
  await untilServing(params);
  const node = { ...params, slot: 'app-1' };
  for (const line of [['sh', '-c', `PASSWORD=${planted('exec')} true`], [`PASSWORD=${planted('word')}`]])
    await (await admin.runCommand({ params: node, body: { command: line } })).body?.cancel();
  const source = 'env; cat "$SKEP_SECRETS/key"';
  await admin.runScript({ params: { ...params, test: SCRIPT_ID }, body: { source, nodes: ['app-1'] } });
}

async function plantInStudy(): Promise<void> {
  const app = { count: 1, command, env: { LOGIN: planted('scenario') }, ready: { log: 'up' } };
  const scenario = JSON.stringify({
    name: 'leak',
    for: '1s',
    cluster: { groups: { app } },
    expect: { metrics: [{ metric: 'app.calls', atLeast: 1 }] },
  });
  const vary = { 'cluster.groups.app.env.MODE': [`${planted('one')}/A&'`, planted('two')] };
  await clientOf(server).createStudy({ body: { id: 'leak', scenario, vary, repeats: 1 } });
  await eventually(async () => hasEnded(await clientOf(server).getStudy({ params: { study: 'leak' } })));
}

const values: Record<string, string> = {
  ...params,
  slot: 'app-1',
  infoHash: INFO_HASH,
  test: SCRIPT_ID,
  study: 'leak',
  run: 'leak-1',
  table: 'deliveries.csv',
};
const queries: Record<string, string> = { search: '?q=hello', streamEvents: '?samplesAfter=0' };

/** An event stream never ends, so this reads it until its nodes have come. */
async function textOf(response: Response): Promise<string> {
  let text = '';
  for await (const part of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
    text += part;
    if (text.includes('event: nodes') && text.endsWith('\n\n')) break;
  }
  return text;
}

type Role = 'viewer' | 'operator' | 'admin';
const tokens = new Map<string, string>();

async function tokenOf(api: ControlApiProcess, role: Role): Promise<string> {
  if (role === 'admin') return ADMIN;
  const key = `${api === seedbox} ${role}`;
  if (!tokens.has(key))
    tokens.set(key, (await clientOf(api).createToken({ body: { name: `a-${role}`, role } })).token);
  return tokens.get(key)!;
}

/** Calls the endpoints that `isWanted` selects, in the order of the table. Returns the status and the text of each answer. */
async function callAll(
  role: Role,
  isWanted: (endpoint: Endpoint) => boolean,
): Promise<Record<string, string>> {
  const answers: Record<string, string> = {};
  for (const [name, endpoint] of Object.entries<Endpoint>(endpoints)) {
    if (!isWanted(endpoint)) continue;
    const { method, path } = endpoint;
    const api = /^\/v1\/(downloads|seedbox)/.test(path) ? seedbox : server;
    const known = /torrents|search|reputation/.test(path) ? { ...values, ...swarm, slot: 'peer-1' } : values;
    const address = path.replace(/\{(\w+)\}/g, (_, key) => Object(known)[key]);
    const headers = { authorization: `Bearer ${await tokenOf(api, role)}` };
    const body = method !== 'GET' && endpoint.body ? '{}' : undefined;
    const response = await fetch(`${api.url}${address}${queries[name] ?? ''}`, { method, headers, body });
    answers[name] = `${response.status} ${await textOf(response)}`;
  }
  return answers;
}

/** Fails for an endpoint that has not succeeded, because its answer proves nothing. */
async function readAll(role: Role, except: string[] = []): Promise<Record<string, string>> {
  const roles = role === 'viewer' ? ['viewer'] : ['viewer', 'operator'];
  const answers = await callAll(role, ({ method, access }) => method === 'GET' && roles.includes(access));
  const failed = Object.entries(answers).filter(
    ([name, text]) => !text.startsWith('200') && !except.includes(name),
  );
  expect(failed).toEqual([]);
  return answers;
}

const leaksIn = (answers: Record<string, string>) =>
  Object.entries(answers).flatMap(([name, text]) =>
    spellings
      .map((spelling) => text.indexOf(spelling))
      .filter((at) => at >= 0)
      .map((at) => `${name}: ${text.slice(Math.max(0, at - 60), at + 30)}`),
  );

beforeAll(async () => {
  const network = {
    listen: { host: '127.0.0.1', port: 0 },
    dht: false,
    localDiscovery: false,
    webSeeds: true,
  };
  server = await start('server');
  seedbox = await start('seedbox', { SKEP_SEEDBOX: JSON.stringify(network), HOME: directory });
  await plantInCluster();
  await Promise.all([plantInTorrents(), plantInStudy()]);
});

afterAll(async () => {
  for (const { name } of await clientOf(server).listClusters({}))
    await clientOf(server).deleteCluster({ params: { cluster: name }, query: { deleteDisks: 'true' } });
  await eventually(async () => (await clientOf(server).listClusters({})).length === 0);
  for (const { child } of started) child.kill('SIGKILL');
  tracker.close();
  rmSync(directory, { recursive: true, force: true });
});

it('shows the markers to the admin', async () => {
  const leaks = leaksIn(await readAll('admin', ['getUpdate']));
  expect(leaks.map((leak) => leak.split(':')[0])).toEqual(
    expect.arrayContaining([
      ...['getCluster', 'listNodes', 'nodeLogs', 'scrapeNode', 'streamEvents', 'getTests', 'listTorrents'],
      ...[
        'listAudit',
        'listDownloads',
        'listRuns',
        'getRunLog',
        'getStudyAnswer',
        'getStudyTable',
        'getStudyReport',
      ],
    ]),
  );
});

it.each(['viewer', 'operator'] as const)(
  'hides them from the role %s, and keeps the answers usable',
  async (role) => {
    const answers = await readAll(role, ['getUpdate']);
    expect(leaksIn(answers)).toEqual([]);
    expect(answers.nodeLogs).toContain('[secret key] db://***@db/shop');
    expect(answers.scrapeNode).toBe('200 calls_total{key="[secret key]",db="production"} 1\n');
    expect(answers.listRuns).toMatch(/"MODE=\[env MODE\]".*"MODE=\[env MODE 2\]"/);
    expect(answers.listTorrents).toContain(`magnet:?xt=urn:btih:${INFO_HASH}`);
  },
);

it('does not begin the tail of a log inside a value', async () => {
  const node = { ...params, slot: 'app-1' };
  const log = await (await clientOf(server).nodeLogs({ params: node, isVerbatim: true })).text();
  const tailBytes = Buffer.byteLength(log.slice(log.lastIndexOf(planted('secret')) + 1));
  const viewer = clientOf(server, await tokenOf(server, 'viewer'));
  const tail = await (await viewer.nodeLogs({ params: node, query: { tailBytes } })).text();
  expect(tail).not.toContain(planted('secret').slice(-18));
});

it('hides the old and the new values during updates, and after one has failed', async () => {
  const changes = [
    [{ LOGIN: planted('second') }, 'complete'],
    [{ LOGIN: planted('third'), CRASH: planted('crash') }, 'failed'],
  ] as const;
  for (const [env, end] of changes) {
    await apply(env);
    expect(leaksIn(await readAll('operator', ['scrapeNode']))).toEqual([]);
    await eventually(async () => (await clientOf(server).getUpdate({ params })).state === end);
    expect(leaksIn(await readAll('operator', ['scrapeNode']))).toEqual([]);
  }
  expect(JSON.stringify(await clientOf(server).getUpdate({ params }))).toContain(planted('crash'));
});

it('hides them in the answers to the actions of an operator, and in all refusals', async () => {
  const answers = await callAll(
    'operator',
    ({ method, access }) => access === 'admin' || (access === 'operator' && method !== 'GET'),
  );
  expect(answers.stopNode).toMatch(/^20\d .*\[env LOGIN/);
  expect(leaksIn(answers)).toEqual([]);
});

it('hides secrets that the nodes have fetched before the control API has restarted', async () => {
  const node = { ...params, slot: 'app-1' };
  const admin = clientOf(server, await tokenOf(server, 'admin'));
  const { generation } = await admin
    .redeployNode({ params: node })
    .then(() => admin.listNodes({ params }))
    .then((nodes) => nodes.find(({ slot }) => slot === node.slot)!);
  await expect
    .poll(() => admin.nodeLogs({ params: node, isVerbatim: true }).then((log) => log.text()), {
      timeout: 30_000,
    })
    .toContain(planted('secret'));
  server.child.kill('SIGKILL');
  await once(server.child, 'exit');
  server = await start('server');
  const viewer = clientOf(server, await tokenOf(server, 'viewer'));
  await expect(viewer.nodeLogs({ params: node, query: { generation: generation - 1 } })).rejects.toThrow(
    'only an admin',
  );
  const log = await (await viewer.nodeLogs({ params: node })).text();
  expect(log).toContain('[secret key]');
  expect(log).not.toContain(planted('secret'));
});
