/** The stores and the disks that each release has written. */
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { ClusterSpec, type ClusterView, createApiClient, runnerAbilities } from '@skep/contract';
import { ClusterRecord, createControlApi, type Row, type Store } from '@skep/control-api';
import { ProcessDisks } from '@skep/control-api/disks/process';
import { migrateStore } from '@skep/control-api/migrations';
import { adoptProcessDisks } from '@skep/control-api/migrations/format-1/process-disks';
import { SqliteStore } from '@skep/control-api/stores/sqlite';
import { ADMIN_TOKEN, createVirtualHost, MemoryLauncher } from '@skep/control-api/testing';
import { readDaemonRecord } from 'skep/api/records';
import { readRunner } from 'skep/operations/daemon/daemon';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Lab } from '../bug-search/spec-changes/lab.ts';
import { FORMAT_1, FORMAT_2, FORMAT_3, fixture, releases } from './releases.ts';

const read = (release: string, name: string) => JSON.parse(readFileSync(fixture(release, name), 'utf8'));
type Dump = { userVersion: number; schema: string[]; rows: Row[]; events: Record<string, never>[] };

/** Puts the release's state folder into a temporary one. `edit` may change the dump of its store. */
function restore(release: string, edit: (dump: Dump) => void = () => undefined, name = 'store.json') {
  const state = mkdtempSync(join(tmpdir(), 'skep-fixture-'));
  cpSync(fixture(release, 'state'), state, { recursive: true });
  const dump: Dump = read(release, name);
  edit(dump);
  const path = join(state, 'control-api/control-api.sqlite');
  const database = new DatabaseSync(path);
  database.exec(`BEGIN; ${dump.schema.join(';')}; PRAGMA user_version = ${dump.userVersion}`);
  for (const { key, version, value } of dump.rows)
    database.prepare('INSERT INTO rows VALUES (?, ?, ?)').run(key, version, JSON.stringify(value));
  for (const { cluster, sequence, lamport, event } of dump.events)
    database
      .prepare('INSERT INTO events VALUES (?, ?, ?, ?)')
      .run(cluster!, sequence!, lamport!, JSON.stringify(event));
  database.exec('COMMIT');
  database.close();

  const store = new SqliteStore(path, { isTemporary: true });
  onTestFinished(() => {
    store.close();
    rmSync(state, { recursive: true });
  });
  const { host } = createVirtualHost();
  const launcher = Object.assign(new MemoryLauncher(), { abilities: runnerAbilities.process });
  const machines = join(state, 'control-api/machines');
  const notes: string[] = [];
  return {
    state,
    dump,
    store,
    notes,
    launcher,
    migrate: (through: Store = store) =>
      migrateStore({
        clock: host.clock,
        store: through,
        launcher,
        adoptDisks: adoptProcessDisks(machines),
        onNote: (line) => notes.push(line),
      }),
    values: async () => (await store.list('')).map(({ key, value }) => ({ key, value })),
    /** Each disk with the file that its program has written. */
    disks: async () =>
      (await new ProcessDisks(machines).list()).map(
        ({ cluster, slot, folder }) =>
          `${cluster} ${slot} ${readFileSync(globSync(`${folder}/**/owner`)[0]!, 'utf8').trim()}`,
      ),
    /** A control API that has read the store, but does no work. */
    async open(token = ADMIN_TOKEN) {
      const options = {
        adminToken: ADMIN_TOKEN,
        version: '1.2.3',
        baseUrl: () => 'http://api',
        masterSecret: new Uint8Array(32),
      };
      const { handler } = await createControlApi({ host, store, journal: store, launcher }, options);
      const fetch = async (url: string, init: object) =>
        handler(new Request(url, init), { host: '127.0.0.1', port: 1 });
      return createApiClient({ baseUrl: 'http://api', token, fetch });
    },
  };
}

const allDisks = [1, 2, 3, 4].map((number) => `lab db-${number} db-${number}`);
const rowIn = ({ rows }: Dump, end: string) => Object(rows.find(({ key }) => key.endsWith(end))!.value);

describe.each(releases)('the state folder of %s', (release) => {
  it('has all its clusters, nodes, events, torrents and disks', async () => {
    const { migrate, open, disks, dump } = restore(release);
    await migrate();
    const api = await open();
    const before: ClusterView[] = read(release, 'views.json');
    const after = await api.listClusters({});
    const facts = ({ name, uid, createdAtMs, specVersion, spec, update, nodes }: ClusterView) => ({
      cluster: [name, uid, createdAtMs, specVersion, spec.groups],
      nodes: nodes.map(({ slot, address, group, specVersion: own }) => [
        slot,
        address,
        slot === 'peer-2' && name === 'lab' && group,
        own,
      ]),
      unfinished: update && [update.id, update.pending.length + update.starting.length],
    });
    const withUpdate = { ...after[0]!, update: await api.getUpdate({ params: { cluster: 'lab' } }) };
    expect([withUpdate, after[1]!].map(facts)).toEqual(before.map(facts));
    expect(withUpdate.update.state).toBe(release === FORMAT_1 ? 'cancelled' : 'running');
    for (const { name, uid } of before) {
      const events = dump.events
        .filter(({ cluster }) => cluster === uid)
        .map(({ event }) => Object(event).kind);
      const listed = await api.listEvents({ params: { cluster: name }, query: { limit: 1_000 } });
      expect(listed.map(({ kind }) => kind).sort()).toEqual(events.sort());
    }
    expect(await api.listTorrents({ params: { cluster: 'swarm' } })).toMatchObject([{ name: 'shared.txt' }]);
    expect(await api.listRedeployments({ params: { cluster: 'lab' } })).toContainEqual(
      expect.objectContaining({ id: 'db-1@2', askedBy: 'operator', state: 'complete' }),
    );
    expect(await disks()).toEqual(allDisks);
  });

  it('says how its control API ran', () => {
    const { state } = restore(release);
    expect([readRunner(state), readDaemonRecord(state)]).toEqual([{ name: 'process' }, undefined]);
  });

  it('has the empty store of a seedbox', async () => {
    const { migrate, open, notes } = restore(release, undefined, 'seedbox/store.json');
    await migrate();
    expect([await (await open()).listClusters({}), notes]).toEqual([[], []]);
  });

  it('keeps the fields of a later release when it writes their rows', async () => {
    const { migrate, open, store } = restore(release, (dump) => {
      for (const { key, value } of dump.rows)
        if (key.includes('/about/') || key.includes('/slots/')) Object(value).later = 1;
      rowIn(dump, '/slots/db-1').addresses.later = 2;
    });
    await migrate();
    const api = await open();
    const { uid } = await api.getCluster({ params: { cluster: 'lab' } });
    const key = `cluster/${uid}/slots/db-1`;
    const { version } = (await store.get(key))!;
    await api.deleteCluster({ params: { cluster: 'swarm' } });
    const record = new ClusterRecord(uid);
    record.load(await store.list(ClusterRecord.prefix(uid)));
    await store.commit([
      record.writeOf({ table: 'slots', id: 'db-1', value: { ...record.slots.get('db-1')!, held: true } }),
    ]);
    expect(await store.get(key)).toMatchObject({
      version: version + 1,
      value: { held: true, later: 1, addresses: { later: 2 } },
    });
    const abouts = (await store.list('cluster/')).filter((row) => row.key.includes('/about/'));
    expect(abouts.map(({ value }) => `${Object(value).state} ${Object(value).later}`).sort()).toEqual([
      'active 1',
      'deleting 1',
    ]);
  });

  it.each([
    [
      'damaged',
      (dump: Dump) => delete rowIn(dump, '/slots/db-2').addresses,
      /slots\/db-2 is damaged \(addresses/,
    ],
    [
      'newer',
      (dump: Dump) => Object.assign(rowIn(dump, 'name/swarm'), { format: 9 }),
      /name\/swarm has the format 9/,
    ],
  ])('stays untouched if a row is %s', async (_, edit, message) => {
    const { migrate, open, store, dump, state } = restore(release, edit);
    const files = globSync('**/owner', { cwd: state });
    await expect(migrate().then(() => open())).rejects.toThrow(message);
    expect(await store.list('')).toEqual(dump.rows.toSorted((one, other) => (one.key < other.key ? -1 : 1)));
    expect(globSync('**/owner', { cwd: state })).toEqual(files);
  });
});

it.each([
  [FORMAT_1, true],
  [FORMAT_2, true],
  [FORMAT_3, false],
])(
  'a machine that %s has started still runs, so the control API refuses to start: %s',
  async (release, refuses) => {
    const { migrate, launcher, values } = restore(release);
    const [{ uid }] = read(release, 'views.json');
    const running = [
      { machine: { clusterUid: uid, slot: 'db-2', generation: 1, attempt: 1, token: '' }, name: '' },
    ];
    launcher.list = async (asked) => running.filter(() => asked === uid);
    const before = await values();
    const outcome = await migrate().then(() => 'starts', String);
    expect(outcome).toMatch(refuses ? /runs db-2 of lab. First upgrade to 0.2.0/ : 'starts');
    expect(await values()).toEqual(before);
  },
);

describe.each([FORMAT_2, FORMAT_3])('the store of %s', (release) => {
  it('needs no write', async () => {
    const { migrate, open, values, notes } = restore(release);
    const before = await values();
    await migrate().then(() => open());
    expect([await values(), notes]).toEqual([before, []]);
  });

  it('finishes the restore that the release has begun', async () => {
    const { rows, volumes } = read(release, 'restoring.json');
    const lab = await Lab.open('kubernetes');
    onTestFinished(() => lab.close());
    for (const [id, volume] of volumes) lab.world.launcher.volumes.set(id, volume);
    await lab.restoreStore(rows);
    await lab.pass(120);
    const disks = (await lab.api.listDisks({})).map(
      ({ slot, assignment, state }) => `${slot} ${assignment ?? state}`,
    );
    expect(disks.sort()).toEqual(
      [1, 2, 3].flatMap((number) => [`db-${number} in-use`, `db-${number} replaced`]),
    );
  });
});

describe('format 3', () => {
  const { view, secret, tokens, audit } = read(FORMAT_3, 'quorum/views.json');

  it('has the members of a quorum, with their open step', async () => {
    const { migrate, open } = restore(FORMAT_3, undefined, 'quorum/store.json');
    await migrate();
    const { format, spec, members } = await (await open()).getCluster({ params: { cluster: 'quorum' } });
    expect({ format, spec, members }).toEqual({ format: 3, spec: view.spec, members: view.members });
    expect(members!.db!.change).toContain('db-4');
  });

  it('has its named token, the revocation of `viewer` and the audit record', async () => {
    const { migrate, open } = restore(FORMAT_3, undefined, 'quorum/store.json');
    await migrate();
    expect(await (await open()).listTokens({})).toEqual(tokens);
    expect(await (await open(secret)).listAudit({ query: {} })).toEqual(audit);
  });
});

describe('the migration of format 1', () => {
  it('keeps a copy, gives each node a new machine, and says what it has done', async () => {
    const { migrate, open, store, dump, notes } = restore(FORMAT_1);
    await migrate();
    for (const { key, value } of dump.rows)
      expect((await store.get(`copy/format-1/${key}`))?.value).toEqual(value);
    const generations = (views: ClusterView[], added = 0) =>
      views.flatMap(({ nodes }) => nodes.map(({ generation }) => generation + added));
    expect(generations(await (await open()).listClusters({}))).toEqual(
      generations(read(FORMAT_1, 'views.json'), 1),
    );
    expect(notes.filter((line) => line.startsWith('Migrated'))).toEqual([
      expect.stringContaining('cluster lab to the format 2, with 4 disks.'),
      expect.stringContaining('cluster swarm to the format 2.'),
    ]);
  });

  it('gives the specs and the slots that format 2 has for the same steps', async () => {
    const members = async (release: string) => {
      const { migrate, open } = restore(release);
      await migrate();
      return (await (await open()).listClusters({})).map(({ spec, nodes, orphanMs, shaping }) => ({
        spec: ClusterSpec.parse(spec),
        settings: [orphanMs, shaping],
        nodes: nodes.map(({ slot, role, group, numberInGroup }) => [slot, role, group, numberInGroup]),
      }));
    };
    expect(await members(FORMAT_1)).toEqual(await members(FORMAT_2));
  });

  it('keeps the settings that a single node had got', async () => {
    const { migrate, store, open } = restore(FORMAT_1, (dump) => {
      rowIn(dump, '/slots/db-2').program = { command: 'serve --new', env: { EXTRA: 'yes' } };
    });
    await migrate();
    const { uid, specVersion, nodes } = await (await open()).getCluster({ params: { cluster: 'lab' } });
    const own = nodes.find(({ slot }) => slot === 'db-2')!.specVersion;
    expect(specVersion).toBe(own! + 1);
    expect((await store.get(`cluster/${uid}/earlierSpecs/${own}`))?.value).toMatchObject({
      groups: { db: { command: 'serve --new', env: { VERSION: '1', EXTRA: 'yes' } } },
    });
  });

  it.each(['before', 'after'])(
    'completes if it is killed %s any of its commits',
    { tags: ['slow'] },
    async (moment) => {
      const whole = restore(FORMAT_1);
      await whole.migrate();
      let killed = 0;
      for (let isDone = false; !isDone; killed++) {
        const { store, migrate, values, disks } = restore(FORMAT_1);
        let left = killed;
        const dying: Store = {
          get: (key) => store.get(key),
          list: (prefix) => store.list(prefix),
          async commit(writes) {
            if (left-- > 0) return store.commit(writes);
            if (moment === 'after') await store.commit(writes);
            throw new Error('killed');
          },
        };
        isDone = await migrate(dying).then(
          () => true,
          (error) => (error.message === 'killed' ? false : Promise.reject(error)),
        );
        await migrate();
        expect([await values(), await disks()]).toEqual([await whole.values(), allDisks]);
      }
      expect(killed).toBeGreaterThan(10);
    },
  );

  it('completes if it is killed between the writes to a disk', async () => {
    const { migrate, disks, state, store } = restore(FORMAT_1);
    const nameRow = (await store.get('name/lab'))!;
    await migrate();
    // This is the state after the folders have moved, and before `disk.json` or any row is written.
    for (const path of globSync('**/disk.json', { cwd: state })) rmSync(join(state, path));
    await store.commit([{ key: nameRow.key, expectedVersion: nameRow.version + 1, put: nameRow.value }]);
    expect(await disks()).toEqual([]);
    await migrate();
    expect(await disks()).toEqual(allDisks);
  });
});
