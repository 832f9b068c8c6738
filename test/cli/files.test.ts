/** Moves files through `skep ui` and through a cluster of real processes, and compares their bytes. */
import { execFileSync } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ApiClient, createApiClient, type FileList } from '@skep/contract';
import { runCli, startCli } from 'skep/testing';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';

vi.setConfig({ testTimeout: 120_000 });

const slowly = { timeout: 60_000, interval: 100 };
const bytes = randomBytes(4_000_000);
let root = '';
const at = (path: string) => join(root, path);

async function skep(...args: string[]) {
  const env = { HOME: root, DISPLAY: ':0', PATH: `${at('bin')}:${process.env.PATH}` };
  const { code, stdout, stderr } = await runCli([...args, '--json'], at('state'), env);
  expect(code, stderr).toBe(0);
  return JSON.parse(stdout);
}

function connect(state: string) {
  const { url, pid } = JSON.parse(readFileSync(at(`${state}/control-api.json`), 'utf8'));
  const token = readFileSync(at(`${state}/admin-token`), 'utf8').trim();
  return { url, pid, api: createApiClient({ baseUrl: url, token, fetch }) };
}

async function upload(api: ApiClient, name: string) {
  const params = { upload: randomBytes(8).toString('hex') };
  for (let offset = 0; offset < bytes.length; offset += 3 * 2 ** 20) {
    const data = bytes.subarray(offset, offset + 3 * 2 ** 20).toString('base64');
    await api.uploadPart({ params, body: { name, offset, data } });
  }
  return { kind: 'upload', ...params } as const;
}

/** Waits for the file list, and downloads each file without a token. */
async function fetchAll(url: string, list: () => Promise<FileList>) {
  await expect.poll(async () => (await list()).files, slowly).not.toEqual([]);
  const found: Record<string, Buffer> = {};
  for (const file of (await list()).files) {
    const response = await fetch(url + file.url);
    expect(response.headers.get('content-length')).toBe(String(file.lengthBytes));
    expect(response.headers.get('content-disposition')).toMatch(/^attachment; filename\*=UTF-8''[\w.%]+$/);
    found[file.path] = Buffer.from(await response.arrayBuffer());
    expect((await fetch(url + file.url.replace(/\.\d+\./, '.7.'))).status).toBe(403);
  }
  return found;
}

const digests = (files: Record<string, Buffer>) =>
  Object.entries(files).map(([path, data]) => [path, hash('sha256', data)]);
const album = {
  'album/a.bin': bytes.subarray(0, 70_001),
  'album/empty': Buffer.of(),
  'album/é "b".bin': bytes.subarray(5, 900_000),
};

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'skep-files-'));
  for (const folder of ['album', 'bin']) mkdirSync(at(folder));
  for (const [path, data] of Object.entries(album)) writeFileSync(at(path), data);
  for (const name of ['xdg-open', 'open'])
    writeFileSync(at(`bin/${name}`), '#!/bin/sh\necho "$@" > "$HOME/opened"\n', { mode: 0o755 });
});

afterEach(async () => {
  if (existsSync(at('state/ui/control-api.json'))) await skep('ui', '--stop');
  if (existsSync(at('state/control-api.json'))) await skep('down');
  rmSync(root, { recursive: true });
});

it('skep ui continues a download after --stop, and serves its files', async () => {
  const network = ['--host', '127.0.0.1', '--no-dht', '--no-lsd'];
  const seed = startCli(['seed', at('album'), ...network, '--json'], at('state'));
  onTestFinished(async () => {
    seed.child.kill('SIGINT');
    await seed.finished;
  });
  const { page } = await skep('ui', ...network, '--download-limit', '32K');
  const first = connect('state/ui');
  const { magnet } = JSON.parse(await seed.line());
  // As under `nohup`, the seed has no terminal. It must survive a hangup to finish the download below.
  seed.child.kill('SIGHUP');
  const { infoHash } = await first.api.addDownload({ body: { kind: 'magnet', magnet } });
  await expect.poll(() => readFileSync(at('opened'), 'utf8').trim(), slowly).toBe(at('state/ui/open.html'));
  expect(statSync(at('state/ui/open.html')).mode & 0o777).toBe(0o600);
  expect(page).toContain(first.url);
  await expect.poll(async () => (await first.api.listDownloads({}))[0]!.haveBytes, slowly).toBeGreaterThan(0);
  expect((await first.api.listDownloadFiles({ params: { infoHash } })).files).toEqual([]);
  await expect(first.api.createCluster({ body: { name: 'bees' } })).rejects.toThrow('skep up');
  await expect(first.api.createRun({ body: { scenario: 'name: a' } })).rejects.toMatchObject({ status: 409 });

  expect(await skep('ui', '--stop')).toEqual({ stopped: true });
  await expect(fetch(first.url)).rejects.toThrow();
  expect((await skep('ui', ...network, '--no-open')).settings.downloadBytesPerSecond).toBe(32_768);
  const { api, url, pid } = connect('state/ui');
  await skep('ui', '--no-open', '--download-limit', '0');
  expect(connect('state/ui').pid).toBe(pid);
  expect(digests(await fetchAll(url, () => api.listDownloadFiles({ params: { infoHash } })))).toEqual(
    digests(album),
  );
  expect(readFileSync(at('Downloads/album/a.bin'))).toEqual(album['album/a.bin']);

  const { token } = await api.createToken({ body: { name: 'alice', role: 'admin' } });
  const alice = createApiClient({ baseUrl: url, token, fetch });
  const signed = url + (await alice.listDownloadFiles({ params: { infoHash } })).files[0]!.url;
  expect((await (await fetch(signed)).arrayBuffer()).byteLength).toBeGreaterThan(0);
  await api.revokeToken({ params: { tokenName: 'alice' } });
  expect((await fetch(signed)).status).toBe(403);

  await api.addDownload({ body: await upload(api, 'up.bin') });
  expect(readFileSync(at('Downloads/up.bin'))).toEqual(bytes);
  expect(readdirSync(at('state/ui/control-api/uploads'))).toEqual([]);
});

it('skep share puts a folder, an uploaded file and a magnet link on every peer', async () => {
  await skep('up', '--bootstrap', '1', '--peers', '3');
  type Copies = { copies: { node: string; path: string }[] };
  const expectCopies = ({ copies }: Copies, files: Record<string, Buffer>) => {
    expect(copies.map(({ node }) => node)).toEqual(['peer-1', 'peer-2', 'peer-3']);
    expect(new Set(copies.map(({ path }) => path)).size).toBe(3);
    for (const { path } of copies)
      for (const [name, data] of Object.entries(files))
        expect(readFileSync(join(path, '..', name))).toEqual(data);
  };
  const shared = await skep('share', at('album'));
  expectCopies(shared, album);
  writeFileSync(join(shared.copies[1].path, 'a.bin'), 'oops', { flag: 'r+' });
  rmSync(join(shared.copies[2].path, 'empty'));
  mkdirSync(at('album/drafts'));
  const again = await runCli(['share', at('album')], at('state'));
  expectCopies(shared, album);
  expect(again.stderr).toContain('Empty folders were left out: album/drafts.');
  expect(again.stdout).toContain('3 copies of album are verified');
  expect(again.stdout).toContain(shared.copies[2].path);
  expect(again.stdout).toContain(shared.magnet);

  // A command with another state folder cannot know that the control API is on this computer, so it uploads.
  writeFileSync(at('up.bin'), bytes);
  const remote = ['--api', connect('state').url, '--token-file', at('state/admin-token'), '--json'];
  const uploaded = await runCli(['share', at('up.bin'), ...remote], at('elsewhere'));
  expectCopies(JSON.parse(uploaded.stdout), { 'up.bin': bytes });

  writeFileSync(at('far.bin'), bytes.subarray(9));
  const seed = startCli(
    ['seed', at('far.bin'), '--host', '127.0.0.1', '--no-dht', '--no-lsd', '--json'],
    at('state'),
  );
  onTestFinished(() => void seed.child.kill('SIGINT'));
  expectCopies(await skep('share', JSON.parse(await seed.line()).magnet), { 'far.bin': bytes.subarray(9) });

  const unknown = `magnet:?xt=urn:btih:${'a'.repeat(40)}`;
  const stalled = await runCli(['share', unknown, '--timeout', '1'], at('state'));
  expect(stalled).toMatchObject({ code: 8, stdout: '', stderr: expect.stringContaining('peer-1') });
});

it('imports files into a cluster, survives the death of the first peer, and copies them out', async () => {
  await skep('up', '--bootstrap', '1', '--peers', '2');
  const { api, url } = connect('state');
  const cluster = (await api.listClusters({}))[0]!.name;
  const holdings = async (infoHash: string) =>
    (await api.listNodes({ params: { cluster } }))
      .flatMap((node) => node.torrents)
      .filter((held) => held.infoHash === infoHash);
  const allReach = (infoHash: string, view: object) =>
    expect.poll(() => holdings(infoHash), slowly).toMatchObject([view, view]);
  await expect(api.listDownloads({})).rejects.toThrow('skep ui');

  const one = await api.importTorrent({ params: { cluster }, body: await upload(api, 'up.bin') });
  const params = { cluster, infoHash: one.infoHash };
  await api.setTorrentSettings({ params, body: { downloadBytesPerSecond: 50_000 } });
  await expect.poll(async () => (await holdings(one.infoHash))[0]?.haveBytes, slowly).toBeGreaterThan(0);
  await api.killNode({ params: { cluster, slot: 'peer-1' } });
  await api.setTorrentSettings({ params, body: {} });
  const two = await api.importTorrent({
    params: { cluster },
    body: { kind: 'path', path: `${at('album')}/` },
  });
  await allReach(one.infoHash, { state: 'seeding', sha256: hash('sha256', bytes) });
  await allReach(two.infoHash, { state: 'seeding' });
  await api.setTorrentSettings({ params, body: { stopped: true } });
  await allReach(one.infoHash, { state: 'stopped', haveBytes: bytes.length, peers: 0 });
  await api.setTorrentSettings({ params, body: {} });
  await allReach(one.infoHash, { state: 'seeding' });

  // Without the original, the copy must come from the peers.
  rmSync(at('album'), { recursive: true });
  const copy = () => api.copyTorrent({ params: { cluster, infoHash: two.infoHash } });
  const content = at('state/control-api/gateway/content');
  await expect.poll(() => copy().then(() => readdirSync(content)), slowly).toContain(two.infoHash);
  expect(digests(await fetchAll(url, copy))).toEqual(digests(album));

  await api.removeTorrent({ params });
  await expect.poll(() => readdirSync(content), slowly).toEqual([two.infoHash]);
  await skep('down');
  expect(readdirSync(content)).toEqual([]);
});

it('a search from another computer advises skep fetch, which copies all files and replaces none', async () => {
  // One answer of the control API lists 1,000 files.
  mkdirSync(at('album/many'));
  for (let index = 0; index < 1_001; index++) writeFileSync(at(`album/many/${index}`), String(index));
  await skep('up', '--bootstrap', '1', '--index', '1', '--peers', '1');
  const { magnet } = await skep('share', at('album'));
  renameSync(at('album'), at('original'));
  const remote = ['--api', connect('state').url, '--token-file', at('state/admin-token')];
  const search = async () =>
    (await runCli(['torrent', 'search', 'album', ...remote], at('elsewhere'))).stderr;
  await expect.poll(search, slowly).toContain(`skep fetch ${remote.join(' ')} 'MAGNET' -o DIR`);

  const fetchAs = (torrent: string) =>
    runCli(['fetch', ...remote, torrent, '-o', at('back')], at('elsewhere'));
  const { code, stderr } = await fetchAs(magnet);
  expect(code, stderr).toBe(0);
  execFileSync('diff', ['--recursive', at('original'), at('back/album')]);
  expect(await fetchAs('album')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('already exists'),
  });
  expect(await fetchAs('film')).toMatchObject({ code: 3, stderr: expect.stringContaining('It has album.') });
  expect(readdirSync(at('back'))).toEqual(['album']);
});
