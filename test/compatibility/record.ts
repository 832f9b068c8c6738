/**
 * Lets a release write its fixtures. Run it once for each release, as root, and commit the result:
 *
 *   npx node test/compatibility/record.ts COMMIT [PART...]
 *
 * The parts are listed at the end of this file. Name one to add a new kind of fixture to an earlier release.
 * Only the release's own code produces the data. This script saves it, with a SQLite file as JSON.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { until } from '../setup/waiting.ts';
import { documentedNames } from './documented-names.ts';
import { checkoutOf, FORMAT_1, fixture, runRelease } from './releases.ts';
import { lastingResources } from './templates.ts';

const [release = '', ...chosenParts] = process.argv.slice(2);
const checkout = checkoutOf(release);
/** Fixed, because the fixtures contain this path. */
const work = '/tmp/skep-fixture';
const state = join(work, 'state');
/** A cluster on processes stores its `PATH`. */
const env = { SKEP_OFFLINE: '1', HOME: work, PATH: '/usr/bin:/bin' };
const bundleFiles = ['run.json', 'scenario.yaml', 'events.ndjson', 'samples.ndjson'];
const readJson = (path: string) => JSON.parse(readFileSync(path, 'utf8'));

function write(path: string, value: unknown): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, typeof value === 'string' ? value : `${JSON.stringify(value, undefined, 1)}\n`);
  return path;
}
const save = (name: string, value: unknown) => write(fixture(release, name), value);

function saveFiles(from: string, patterns: string[], to: string): void {
  for (const path of globSync(patterns, { cwd: from })) cpSync(join(from, path), fixture(release, to, path));
}

async function skep(args: string[], more = {}): Promise<string> {
  const { code, stdout, stderr } = await runRelease(release, args, state, { ...env, ...more });
  if (code !== 0) throw new Error(`skep ${args.join(' ')} has failed: ${stdout}${stderr}`);
  return stdout;
}

/** Calls the control API of a state folder as its admin. */
async function request(folder: string, path: string, body?: object, method = body ? 'POST' : 'GET') {
  const { url } = readJson(join(folder, 'control-api.json'));
  const headers = {
    authorization: `Bearer ${readFileSync(join(folder, 'admin-token'), 'utf8').trim()}`,
    'content-type': 'application/json',
  };
  const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return JSON.parse(text);
}

function dump(path: string) {
  const database = new DatabaseSync(path, { timeout: 10_000 });
  const all = (sql: string) => database.prepare(sql).all();
  const content = {
    userVersion: all('PRAGMA user_version')[0]!.user_version,
    schema: all('SELECT sql FROM sqlite_schema WHERE sql NOT NULL').map(({ sql }) => sql),
    rows: all('SELECT * FROM rows').map((row) => ({ ...row, value: JSON.parse(String(row.value)) })),
    events: all('SELECT * FROM events').map((row) => ({ ...row, event: JSON.parse(String(row.event)) })),
  };
  // An open connection would keep the next control API from locking the file.
  database.close();
  return content;
}

/** Ends the control API, which locks its store, and all machines. */
function cutPower(): void {
  const machines = globSync('control-api/machines/*/*/*/machine.json', { cwd: state });
  const pids = ['supervisor.json', 'control-api.json', ...machines].map(
    (name) => readJson(join(state, name)).pid,
  );
  execFileSync('sh', ['-c', `kill -KILL ${pids.join(' ')} 2>/dev/null; true`]);
}

/** Makes the control API log each JSON text that it reads or writes. */
const spy = `import { appendFileSync } from 'node:fs';
const { parse, stringify } = JSON;
const log = (text) => (process.env.SKEP_STATE_DIRECTORY && appendFileSync('${work}/json', text?.replaceAll?.('\\n', '') + '\\n'), text);
JSON.parse = (text, ...rest) => parse(log(text), ...rest);
JSON.stringify = (...given) => log(stringify(...given));`;

/**
 * `swarm` has a torrent. `lab` has peers, programs, a removed node and a replaced one. The power is cut in
 * the middle of its update.
 */
async function recordCluster(): Promise<void> {
  const spec = (count: number, VERSION: string, minReady: string) => {
    const db = {
      count,
      command: 'echo $SKEP_SLOT >$SKEP_DATA/owner; exec sleep 1d',
      env: { VERSION },
      minReady,
    };
    const peers = release === FORMAT_1 ? 2 + count : 2;
    return write(join(work, 'lab.yaml'), {
      name: 'lab',
      bootstrap: 1,
      peers,
      groups: { slow: { count: 1, upload: '1MB/s' }, db },
    });
  };
  await skep(['up', spec(4, '1', '1s')], { NODE_OPTIONS: `--import=${write(join(work, 'spy.mjs'), spy)}` });
  await skep(['nodes', 'redeploy', 'db-1']);
  await skep(['up', write(join(work, 'swarm.yaml'), { name: 'swarm', bootstrap: 1, peers: 2 })]);
  await skep(['share', '--cluster', 'swarm', write(join(work, 'shared.txt'), 'shared\n')]);
  await skep(['up', spec(3, '1', '1s'), '--yes']);
  // Only the waiting times out.
  await runRelease(release, ['up', spec(3, '2', '1h'), '--timeout', '2s'], state, env);
  const views = await until('the update', async () => {
    const { clusters } = JSON.parse(await skep(['status', '--json']));
    return clusters[0].update?.starting.length > 0 && clusters;
  });
  cutPower();
  save('views.json', views);
  save('store.json', dump(join(state, 'control-api/control-api.sqlite')));
  const data = 'control-api/{machines/*/*,disks/*}/data/**/owner';
  saveFiles(state, ['{runner,control-api}.json', 'control-api/disks/*/*.json', data], 'state');
  await recordMessages();
  for (const name of ['lab', 'swarm'])
    await skep(['down', ...(release === FORMAT_1 ? [name] : ['--cluster', name, '--delete-disks']), '--yes']);
}

/**
 * Saves the longest message of each kind, for each kind of node. The release's own schemas tell the kinds
 * apart.
 */
async function recordMessages(): Promise<void> {
  const contract = await import(join(checkout, 'contract/src/index.ts'));
  const texts = new Set(readFileSync(join(work, 'json'), 'utf8').split('\n'));
  const values = [...texts]
    .filter((text) => text.startsWith('{'))
    .sort((a, b) => a.length - b.length)
    .map((text) => JSON.parse(text));
  const messages = ['JoinRequest', 'Report', 'ReportAnswer', 'LeaseRequest'].map((kind) => {
    const own = values.filter((value) => contract[kind].safeParse(value).success);
    const groupOf = ({ machine, commands }: typeof contract) =>
      machine?.slot.split('-')[0] ?? commands?.map(({ kind }: typeof contract) => kind).join();
    return [kind, [...Map.groupBy(own, groupOf).values()].map((each) => each.at(-1))];
  });
  save('messages.json', Object.fromEntries(messages));
}

/**
 * No local runner has restores, so the release's control API runs in its own test bench. One node does not
 * stop.
 */
async function recordRestore(): Promise<void> {
  const { Lab, params } = await import(join(checkout, 'test/bug-search/spec-changes/lab.ts'));
  const lab = await Lab.open('kubernetes');
  const { launcher, store } = lab.world;
  await lab.api.applySpec({ params, body: { groups: { db: { count: 3, command: 'serve' } } } });
  await lab.pass(10);
  const nodes = [1, 2, 3].map((number) => ({ slot: `db-${number}`, from: `snap-${number}` }));
  for (const { slot, from } of nodes)
    launcher.sources.push({
      id: from,
      isSnapshot: true,
      cluster: 'lab',
      slot,
      takenAtMs: 5_000,
      sizeGiB: 10,
    });
  const stop = launcher.stop.bind(launcher);
  launcher.stop = (machine: { slot: string }) =>
    machine.slot === 'db-2' ? Promise.reject(new Error('cut off')) : stop(machine);
  lab.isCutOff = (slot: string) => slot === 'db-2';
  await lab.api.restoreNodes({ params, body: { nodes } });
  await lab.pass(20);
  save('restoring.json', { rows: await store.list(''), volumes: [...launcher.volumes] });
  await lab.close();
}

/** Uses what needs the format 3: `members` with an open step, the other new fields, and a revoked `viewer`. */
async function recordQuorum(): Promise<void> {
  const spec = (count: number) => {
    const db = {
      count,
      command: 'exec sleep 1d',
      minReady: '1s',
      preStop: 'true',
      leader: '[ $SKEP_SLOT = db-1 ]',
      members: { join: '[ $SKEP_MEMBER = db-3 ] || sleep 1h', leave: 'true', within: '1h' },
    };
    return write(join(work, 'quorum.yaml'), { name: 'quorum', groups: { db } });
  };
  await skep(['up', spec(2)]);
  await skep(['up', spec(3), '--yes']);
  const secret = (await skep(['tokens', 'create', 'ci', '--role', 'operator'])).trim();
  await skep(['tokens', 'revoke', 'viewer']);
  // Only the waiting times out.
  await runRelease(release, ['up', spec(4), '--yes', '--timeout', '5s'], state, env);
  const [view] = JSON.parse(await skep(['status', '--json'])).clusters;
  const tokens = JSON.parse(await skep(['tokens', 'list', '--json']));
  const audit = JSON.parse(await skep(['audit', '--json']));
  cutPower();
  const store = dump(join(state, 'control-api/control-api.sqlite'));
  await skep(['down', '--delete-disks', '--yes']);
  save('quorum/store.json', store);
  save('quorum/views.json', { view, secret, tokens, audit });
}

/** A study that changes a program's version, with the action that the release has for that. */
async function recordStudy(): Promise<void> {
  const change = { env: { VERSION: '2' } };
  const update =
    release === FORMAT_1
      ? {
          timeline: [{ at: '1s', upgrade: { nodes: 'app', ...change } }],
          for: '3s',
          vary: { 'timeline.0.upgrade.env.VERSION': ['2', '3'] },
        }
      : { update: { groups: { app: change } }, rollback: 'never', repeats: 2 };
  const app = {
    count: 2,
    command: `while sleep 0.5; do echo '{"metrics": {"up": 1}}'; done`,
    minReady: '1s',
  };
  const scenario = {
    name: 'versions',
    cluster: { groups: { app } },
    ...update,
    expect: { metrics: [{ metric: 'app.up', atLeast: 1 }] },
  };
  await skep([
    'run',
    write(join(work, 'versions.yaml'), scenario),
    '--runner',
    'process',
    '--out',
    join(work, 'runs'),
  ]);
  const [study] = globSync('**/study.json', { cwd: join(work, 'runs') });
  const files = ['{study.json,summary.json,scenario.yaml}', `runs/*/{${bundleFiles}}`];
  saveFiles(join(work, 'runs', dirname(study!)), files, 'study');
}

/** A hunt that finds its bug: the program does not start again after a crash. */
async function recordHunt(): Promise<void> {
  const app = {
    count: 1,
    command:
      'mkdir $SKEP_DATA/lock || exit 1; trap "rmdir $SKEP_DATA/lock" TERM; echo ready; sleep 1d & wait $!',
    ready: { log: 'ready' },
  };
  const scenario = {
    name: 'lock',
    cluster: { groups: { app } },
    hunt: { nodes: 'app', faults: ['crash'] },
    recovery: '2s',
  };
  const [file, out] = [write(join(work, 'lock.yaml'), scenario), join(work, 'hunts')];
  const { stdout, stderr } = await runRelease(release, ['hunt', file, '--out', out], state, env);
  const [report] = globSync('**/finding.md', { cwd: out });
  if (report === undefined) throw new Error(`The hunt has found nothing: ${stdout}${stderr}`);
  saveFiles(work, ['lock.found-1.yaml'], 'hunt');
  saveFiles(join(out, dirname(report)), [`{${bundleFiles},finding.md}`], 'hunt/bundle');
}

/** The queue of a control API, with a finished study and an open one. */
async function recordJobs(): Promise<void> {
  await skep(['up', write(join(work, 'idle.yaml'), { name: 'idle', bootstrap: 1, peers: 0 })]);
  for (const [id, duration] of Object.entries({ finished: '1s', open: '5m' })) {
    const scenario = { name: id, cluster: { groups: { app: { command: 'exec sleep 1d' } } }, for: duration };
    await request(state, '/v1/studies', { id, scenario: JSON.stringify(scenario), repeats: 2 });
  }
  await until('the studies', async () => (await request(state, '/v1/studies/finished')).state === 'finished');
  await until('the open run', async () => (await request(state, '/v1/studies/open')).state === 'running');
  const files = [
    'jobs/*.json',
    'results/*/{study.json,scenario.yaml}',
    `results/finished/runs/*/{${bundleFiles}}`,
  ];
  saveFiles(join(state, 'control-api/studies'), files, 'queue');
  await request(state, '/v1/studies/open', undefined, 'DELETE');
  await until(
    'the cancellation',
    async () => (await request(state, '/v1/studies/open')).state === 'cancelled',
  );
  await skep(['down', '--yes']);
}

/** The resume file and the reputation of a node that has downloaded a file, and an index with that torrent. */
async function recordEngine(): Promise<void> {
  const { createNodeHost } = await import(join(checkout, 'host/src/node/index.ts'));
  const { createNode } = await import(join(checkout, 'p2p-core/src/index.ts'));
  const { createMetainfo } = await import(join(checkout, 'p2p-core/src/metainfo/index.ts'));
  const { openIndexStore } = await import(join(checkout, 'p2p-core/src/search/index.ts'));
  const host = createNodeHost();
  const folder = join(work, 'engine');
  const path = write(join(work, 'seed/field notes.txt'), 'notes\n'.repeat(10_000));
  const metainfo = await createMetainfo(host, path);
  const options = { listen: { host: '127.0.0.1', port: 0 }, dht: false };
  const seed = await createNode({ host }, options);
  const leech = await createNode({ host }, { ...options, dataDirectory: folder });
  const isSeeding = (status: { state: string }) => status.state === 'seeding';
  const seeding = await seed.add({ metainfo, contentRoot: dirname(path), mode: 'seed' });
  await seeding.waitFor(isSeeding);
  const download = await leech.add({ metainfo, contentRoot: work, mode: 'download', peers: [seed.listen] });
  await download.waitFor(isSeeding);
  for (const node of [leech, seed]) await node.close();
  const index = await openIndexStore(host, join(folder, 'index.sqlite'));
  await index.add([metainfo.info]);
  await index.close();
  await host.close();
  saveFiles(folder, ['torrents/*', 'reputation', 'index.sqlite'], 'engine');
}

async function recordSeedbox(): Promise<void> {
  const folder = join(work, 'downloads');
  const path = write(join(folder, 'notes.txt'), 'notes\n');
  await skep([
    'ui',
    '--no-open',
    '--no-dht',
    '--no-lsd',
    '--host',
    '127.0.0.1',
    '--folder',
    folder,
    '--ratio',
    '2',
  ]);
  const downloads = (body?: object) => request(join(state, 'ui'), '/v1/downloads', body);
  await downloads({ kind: 'path', path });
  await until('the seedbox', async () => JSON.stringify(await downloads()).includes('seeding'));
  await skep(['ui', '--stop']);
  saveFiles(
    join(state, 'ui/control-api'),
    ['seedbox/settings.json', 'seedbox/torrents/*/{entry.json,saved.torrent}'],
    '.',
  );
  save('seedbox/store.json', dump(join(state, 'ui/control-api/control-api.sqlite')));
}

function recordStack(): void {
  const output = join(work, 'assembly');
  const context = JSON.stringify({ 'aws:cdk:bundling-stacks': [] });
  execFileSync(process.execPath, ['infra/bin/skep.ts'], {
    cwd: checkout,
    env: { ...process.env, CDK_OUTDIR: output, CDK_CONTEXT_JSON: context, CDK_VALIDATION: 'false' },
  });
  save('stack.json', lastingResources(readJson(globSync(`${output}/*.template.json`)[0]!)));
}

const parts: Record<string, () => unknown> = {
  names: () => save('names.txt', `${documentedNames(checkout).join('\n')}\n`),
  stack: recordStack,
  cluster: recordCluster,
  study: recordStudy,
  hunt: recordHunt,
  jobs: recordJobs,
  engine: recordEngine,
  seedbox: recordSeedbox,
  restore: recordRestore,
  quorum: recordQuorum,
};

if (chosenParts.length === 0) rmSync(fixture(release), { recursive: true, force: true });
for (const name of chosenParts.length > 0 ? chosenParts : Object.keys(parts)) {
  rmSync(work, { recursive: true, force: true });
  await parts[name]!();
}
rmSync(work, { recursive: true, force: true });
