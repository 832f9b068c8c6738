/** Tests what `skep get` and `skep torrent create` can choose. A web server stands in for the swarm. */
import { randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { startCli } from 'skep/testing';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { matcherOf } from '../../cli/src/operations/torrent/file-patterns.ts';
import { serveFolder } from '../../p2p-core/src/testing/web-server.ts';

const files = [
  'album/01 [live].flac',
  'album/art/cover.jpg',
  'album/art/.secret.key',
  'album/notes.txt',
  'disk.iso',
];
const local = ['--host', '127.0.0.1', '--no-dht', '--no-lsd'];
let scratch = '';
let web: Awaited<ReturnType<typeof serveFolder>>;

beforeEach(async () => {
  scratch = mkdtempSync(join(tmpdir(), 'skep-get-'));
  mkdirSync(join(scratch, 'here'));
  for (const path of files) {
    mkdirSync(dirname(join(scratch, 'www', path)), { recursive: true });
    writeFileSync(join(scratch, 'www', path), randomBytes(50_000));
  }
  web = await serveFolder(join(scratch, 'www'), {
    intercept: ({ url }, response) =>
      url === '/link?key=1' &&
      Boolean(response.writeHead(302, { location: `magnet:?xt=urn:btih:${'ab'.repeat(20)}` }).end()),
  });
});

afterEach(async () => {
  await web.stop();
  rmSync(scratch, { recursive: true });
});

const run = (...args: string[]) =>
  startCli(args, join(scratch, 'state'), {}, ['env', '-C', join(scratch, 'here')]).finished;
const json = async (...args: string[]) => JSON.parse((await run(...args, '--json')).stdout);

/** Returns the torrent's URL. */
async function publish(name: string, ...options: string[]): Promise<string> {
  const { code } = await run('torrent', 'create', `../www/${name}`, '-o', '../www/', '--force', ...options);
  expect(code).toBe(0);
  return `${web.url}${name}.torrent`;
}

function expectHere(paths: readonly string[]): void {
  const here = join(scratch, 'here');
  const found = readdirSync(here, { recursive: true }).map(String);
  expect(
    found.filter((path) => !path.startsWith('.skep-parts') && statSync(join(here, path)).isFile()).sort(),
  ).toEqual(paths.toSorted());
  for (const path of paths)
    expect(readFileSync(join(here, path))).toEqual(readFileSync(join(scratch, 'www', path)));
}

it('downloads several torrents by URL into the current folder', async () => {
  const album = await publish('album', '--web-seed', web.url, '--format', 'v2');
  const disk = await publish('disk.iso', '--web-seed', `${web.url}disk.iso`);
  const result = await json('get', album, disk, disk, ...local);
  expect(result).toMatchObject({ ok: true, downloads: [{ bytes: 200_000 }, { bytes: 50_000 }] });
  expectHere(files);
});

it('finishes the other downloads when one fails, and says why', async () => {
  const album = await publish('album', '--web-seed', `${web.url}wrong/`);
  const disk = await publish('disk.iso', '--web-seed', web.url);
  const { code, stdout, stderr } = await run(
    'get',
    album,
    `${web.url}gone?passkey`,
    disk,
    '--timeout',
    '3',
    ...local,
  );
  expect(code).not.toBe(0);
  expect(stderr).toMatch(/^(?!.*passkey).*skep: argument 2: .*404/s);
  expect(stdout).toMatch(/^\S+disk\.iso: 48\.8 KiB verified[^\n]*\n$/);
  expect(stderr).toMatch(/skep: album: Not complete after 3 s.*The web seed lacks album\//);
});

it('does not call a torrent verified if its file changed while the others still ran', async () => {
  const album = await publish('album');
  const disk = await publish('disk.iso', '--web-seed', web.url);
  const result = json('get', disk, album, '--timeout', '12', ...local);
  const copy = join(scratch, 'here/disk.iso');
  const original = readFileSync(join(scratch, 'www/disk.iso'));
  await vi.waitUntil(() => existsSync(copy) && readFileSync(copy).equals(original), 10_000);
  // An earlier change would only make Skep download the piece again.
  await sleep(2_000);
  writeFileSync(copy, randomBytes(50_000));
  const [{ verified }] = (await result).downloads;
  expect(verified).toBe(readFileSync(copy).equals(original));
});

it('downloads only the selected files, and lists the files if none matches', async () => {
  const album = await publish('album', '--web-seed', web.url);
  const wrong = await run('get', album, '--file', '*.mp3', ...local);
  expect(wrong).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('Its files are: album/01 [live].flac'),
  });
  const { stdout } = await run('get', album, '--file', '*.jpg', '--file', 'album/01 [live].flac', ...local);
  expect(stdout).toMatch(/97\.7 KiB verified .*; 97\.7 KiB not selected/);
  expectHere(['album/01 [live].flac', 'album/art/cover.jpg']);
  const again = await run('get', album, '--file', '*.jpg', '--no-web-seeds', '--timeout', '20', ...local);
  expect(again.stdout).toContain('already complete');
  expect((await run('get', album, ...local)).code).toBe(0);
  expect(readdirSync(join(scratch, 'here'))).toEqual(['album']);
});

it('follows a redirect to a magnet link, and explains a wrong URL without its secrets', async () => {
  expect(await json('torrent', 'show', `${web.url}link?key=1`)).toMatchObject({ infoHash: 'ab'.repeat(20) });
  expect((await run('get', `${web.url}nothing`)).stderr).toMatch(/HTTP status 404/);
  await web.stop();
  expect((await run('get', `${web.url}passkey`)).stderr).toMatch(/^(?!.*passkey).*127\.0\.0\.1/s);
});

it('creates no hidden name in the current folder, unless that folder is named', async () => {
  writeFileSync(join(scratch, 'www/.profile'), 'evil');
  const torrent = await publish('.profile', '--web-seed', web.url);
  expect((await run('get', torrent, ...local)).stderr).toMatch(/hidden name \.profile/);
  expectHere([]);
  await run('get', torrent, '-o', '.', ...local);
  expectHere(['.profile']);
});

it('excludes a path as the shell or `show` writes it, and warns about a pattern that matches nothing', async () => {
  const patterns = ['../www/album/art', 'album/notes.txt', 'typo'].flatMap((pattern) => [
    '--exclude',
    pattern,
  ]);
  const created = await json(
    'torrent',
    'create',
    '../www/album',
    ...patterns,
    '--web-seed',
    'http://bob:secret@h/',
  );
  expect(created).toMatchObject({
    lengthBytes: 50_000,
    warnings: [expect.stringContaining("'typo' matches no file")],
  });
  expect(created.magnet).not.toContain('secret');
});

it('creates a torrent with tiers, a source and only the chosen files', async () => {
  const options = ['--tracker', 'udp://a:1,http://b/announce?x=1,2', '--tracker', 'udp://c:3'];
  options.push('--include', 'art', '--include', '*.txt', '--exclude', '*.key');
  const shown = await json('torrent', 'show', await publish('album', ...options));
  expect(shown).toMatchObject({
    trackers: [['udp://a:1', 'http://b/announce?x=1,2'], ['udp://c:3']],
    files: [{ path: 'album/art/cover.jpg' }, { path: 'album/notes.txt' }],
  });
  const other = await json('torrent', 'show', await publish('album', ...options, '--source', 'club'));
  expect(other.infoHash).not.toBe(shown.infoHash);
  expect(readFileSync(join(scratch, 'www/album.torrent'), 'latin1')).toContain('6:source4:club');
});

it.each([
  ['*.jpg', 'a/b/c.jpg', true],
  ['*.jpg', 'a/cxjpg', false],
  ['.git', 'a/.git/config', true],
  ['b/', 'a/b/c', true],
  ['b/c', 'a/b/c', false],
  ['/b', 'a/b', false],
  ['./a/**/d', 'a/.b/c/d', true],
  ['*.{mkv,srt}', 'x.srt', true],
])('the pattern %s against %s gives %s', (pattern, path, expected) => {
  expect(matcherOf([pattern])(path)).toBe(expected);
});

it('a download does not need Response or Headers, which are slow to load', async () => {
  const url = await publish('disk.iso', '--web-seed', web.url, '--tracker', `${web.url}announce`);
  const NODE_OPTIONS = '--import=data:text/javascript,delete(globalThis.Response);delete(globalThis.Headers)';
  const args = ['get', url, '-o', join(scratch, 'here'), ...local, '--timeout', '30'];
  const { stderr } = await startCli(args, join(scratch, 'state'), { NODE_OPTIONS }).finished;
  expect(stderr).not.toContain('is not defined');
  expectHere(['disk.iso']);
});
