import { copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { createNodeHost } from '@skep/host/node';
import fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { type IndexStore, openIndexStore } from './store.ts';
import { decodeRows, encodeRows, infoNamed, rowOf } from './testing/index.ts';
import { parseQuery } from './words.ts';

const HOUR_MS = 3_600_000;
const startCursor = { store: '', after: 0 };
const named = (...names: string[]) => names.map((name) => infoNamed(name));
const found = (store: IndexStore, query: string) => store.search(query).rows.map(({ name }) => name);

async function start(...names: string[]) {
  const host = createNodeHost();
  const directory = mkdtempSync(join(tmpdir(), 'skep-store-'));
  onTestFinished(() => host.close().then(() => rmSync(directory, { recursive: true })));
  const hours = { now: 0, skew: 0 };
  const clock = {
    ...host.clock,
    now: () => hours.now * HOUR_MS,
    wallTime: () => (hours.now + hours.skew) * HOUR_MS,
  };
  const open = (name = 'index', options = {}) =>
    openIndexStore({ ...host, clock }, join(directory, name), options);
  const store = await open();
  await store.add(named(...names));
  return { store, open, hours, directory };
}

it('finds names by their words, and by a prefix of the last word', async () => {
  const queries = {
    'BigBuckBunny_1080p.mp4': ['bunny big', 'bigbuckbunny', 'BuckBun', 'buck 10', 'BigBuckBunny_1080p.mp4'],
    'Amélie (2001)': ['AMELIE', 'amé'],
    Οδύσσεια: ['ΟΔΥΣ'],
    Straße: ['STRASSE', 'STRAẞE'],
    ışık: ['IŞIK'],
    "The Queen's Flight": ['queens flight', 'queen’s flight', 'queen flight', "QUEEN'S"],
    'A.Drones.Life': ["drone's life", "life drone's"],
    'L’OiseauBleu': ['loiseaubleu', 'oiseaubleu', "l'oiseau bleu"],
    HTMLParser: ['html parser'],
    'Война и мир': ['ВОЙНА ми'],
    千与千寻: ['千寻'],
    'this OR that': ['OR', '"that', '-this:*'],
  };
  const { store } = await start(...Object.keys(queries));
  for (const [name, list] of Object.entries(queries))
    for (const query of list) expect(found(store, query), query).toEqual([name]);
  for (const query of ['bun big', 'unny', 'big OR html']) expect(found(store, query)).toEqual([]);
  for (const query of ['', '*', 'a b c d e f g h i', 'a'.repeat(257)])
    expect(() => store.search(query)).toThrow(/The search/);
});

it('any name survives the wire, and a search for it finds it', async () => {
  const { store } = await start();
  const names = fc.sample(fc.oneof(fc.string({ unit: 'grapheme' }), fc.string()), { numRuns: 300, seed: 1 });
  const infos = names.map((name, at) => infoNamed(`${at} ${name}`));
  await store.add(infos);
  for (const row of infos.map(rowOf)) {
    expect(decodeRows(encodeRows([row]))).toEqual([row]);
    if (/ .*\p{L}/u.test(row.name)) expect(found(store, row.name)).toContain(row.name);
  }
});

it('limits file names, and removes control characters from the rows of other nodes', () => {
  const row = rowOf(infoNamed('x', { files: Array.from({ length: 900 }, (_, at) => `file-${at}`) }));
  expect([row.fileCount, row.fileNames.join('\n').length]).toEqual([900, 4096]);
  const hostile = { ...row, name: '\x1b[2Ja\u202egpj.exe', fileNames: ['\x9bb\r'] };
  expect(decodeRows(encodeRows([hostile]))).toMatchObject([{ name: '_[2Ja_gpj.exe', fileNames: ['_b_'] }]);
});

it('returns pages of 20, newest first, and a renewal does not move a row up', async () => {
  const names = Array.from({ length: 40 }, (_, at) => `film ${at}`);
  const { store, hours } = await start(...names);
  hours.now = 6;
  await store.add(named('film 0'));
  const first = store.search('film');
  const second = store.search('film', first.before);
  expect([...first.rows, ...second.rows].map(({ name }) => name)).toEqual(names.reverse());
  expect([second.rows.length, second.before]).toEqual([20, undefined]);
});

it('ignores private torrents, duplicates and renewals within 3 hours', async () => {
  const { store, hours } = await start();
  await Promise.all(
    [named('a', 'a'), named('a'), [infoNamed('b', { isPrivate: true })]].map((infos) => store.add(infos)),
  );
  for (const [now, last] of [
    [2.9, 1],
    [3, 2],
  ] as const) {
    hours.now = now;
    await store.add(named('a'));
    expect([store.rowCount, store.changes(startCursor).last]).toEqual([1, last]);
  }
});

it('hides a blocked torrent, also after a restart, until the block ends', async () => {
  const { store, open } = await start('good film');
  await store.setBlocked([infoNamed('bad film').infoHash]);
  await store.add(named('bad film'));
  await store.close();
  const again = await open();
  expect(found(again, 'film')).toEqual(['good film']);
  await again.setBlocked([]);
  expect(found(again, 'film')).toEqual(['bad film', 'good film']);
});

it('a sweep deletes expired rows and all cursors, including that of a running pull', async () => {
  const { store, hours, open } = await start('live film', 'dead film');
  const cursor = { ...store.cursorOf('partner'), after: 7 };
  await store.saveCursor('partner', cursor);
  hours.now = 23;
  await store.add(named('live film'));
  await store.sweepIfDue();
  expect(store.cursorOf('partner').after).toBe(7);
  hours.now = 24;
  expect(store.changes(startCursor).changes).toMatchObject([{ ageMs: HOUR_MS }]);
  await store.sweepIfDue();
  await store.saveCursor('partner', cursor);
  expect([found(store, 'film'), store.rowCount, store.cursorOf('partner').after]).toEqual([
    ['live film'],
    1,
    0,
  ]);
  await store.close();
  expect(found(await open(), 'film')).toEqual(['live film']);
});

it('a clock that jumps neither expires rows early nor keeps them forever', async () => {
  const { store, hours, open } = await start('film');
  hours.skew = 1_000;
  await store.sweepIfDue();
  await store.close();
  hours.skew = -1_000;
  const again = await open();
  await again.sweepIfDue();
  expect(again.rowCount).toBe(1);
  hours.now = 24;
  await again.sweepIfDue();
  expect(again.rowCount).toBe(0);
});

it('cursors survive a restart, and a restored backup lists all that it has added since', async () => {
  const { store, open, directory } = await start('a');
  await store.close();
  copyFileSync(join(directory, 'index'), join(directory, 'backup'));
  const second = await open();
  await second.add(named('b', 'c'));
  const page = second.changes(startCursor);
  await second.close();
  for (const [file, expected] of [
    ['index', 'def'],
    ['backup', 'adef'],
  ]) {
    const again = await open(file);
    await again.add(named('d', 'e', 'f'));
    const { changes } = again.changes({ store: page.store, after: page.next });
    expect(again.rows(changes.map(({ infoHash }) => infoHash)).map(({ name }) => name)).toEqual([
      ...expected!,
    ]);
  }
});

it.each([
  ['header', 0],
  ['last page', -4096],
])('starts empty if the %s of its file is damaged', async (_, offset) => {
  const { store, open, directory } = await start(...Array.from({ length: 200 }, (_, at) => `old ${at}`));
  await store.close();
  const bytes = readFileSync(join(directory, 'index'));
  bytes.subarray(offset).fill(0xff, 0, 4096);
  writeFileSync(join(directory, 'index'), bytes);
  const again = await open();
  await again.add(named('new'));
  expect([again.rowCount, found(again, 'new')]).toEqual([1, ['new']]);
});

it('keeps a file that fails to open for another reason', async () => {
  const { store, open } = await start('film');
  await expect(open()).rejects.toMatchObject({ code: 'locked' });
  await store.close();
  expect((await open()).rowCount).toBe(1);
});

it.each([1, 16, 17, 19])('finds all %d words that share a long prefix', async (count) => {
  const names = Array.from({ length: count }, (_, at) => `linux${at}`);
  const { store } = await start('linu', 'linux', ...names, 'linuy');
  expect(found(store, 'linux')).toEqual(['linux', ...names].reverse());
});

it('completes only the first words of a prefix that occurs too often to read', async () => {
  const { open } = await start();
  const store = await open('crowded', { maxPrefixMatches: 30 });
  const names = Array.from({ length: 40 }, (_, at) => `linux${100 + at}`);
  await store.add(named('linux', ...names));
  expect(found(store, 'linux')).toEqual(['linux', ...names.slice(0, 17)].reverse());
  expect(found(store, 'linux139')).toEqual(['linux139']);
});

it('limits the words that camel case adds to a query', () => {
  const letters = [...'bcdefghijklmnopq'];
  const query = [...'ABCDEFG'].map((first) => letters.map((letter) => first + letter).join('')).join(' ');
  expect(parseQuery(query).match(/"\w+"/g)!.length).toBeLessThanOrEqual(32);
});

it('opens a large file without reading it, and replaces it after a call has met damage', async () => {
  const { store, open, directory } = await start('precious');
  await store.close();
  const path = join(directory, 'index');
  const file = new DatabaseSync(path);
  const { page, size } = file
    .prepare(
      "SELECT rootpage AS page, page_size AS size FROM sqlite_schema, pragma_page_size WHERE name = 'blocked'",
    )
    .get() as { page: number; size: number };
  file.close();
  writeFileSync(path, readFileSync(path).fill(0xff, (page - 1) * size, page * size));
  const damaged = await open('index', { maxCheckedBytes: 0 });
  expect(damaged.rowCount).toBe(1);
  expect(() => found(damaged, 'precious')).toThrow(expect.objectContaining({ code: 'damaged' }));
  await damaged.close();
  await expect.poll(() => existsSync(`${path}-damaged`)).toBe(true);
  const fresh = await open('index', { maxCheckedBytes: 0 });
  await fresh.add(named('other', 'more'));
  await fresh.close();
  expect((await open()).rowCount).toBe(2);
});
