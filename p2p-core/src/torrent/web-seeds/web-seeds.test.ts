import { cpSync, createReadStream, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Host } from '@skep/host';
import { expect, onTestFinished, test } from 'vitest';
import { type Metainfo, parseInfo } from '../../metainfo/index.ts';
import { digests, isDone, LocalSwarm } from '../../testing/local-swarm.ts';
import { serveFolder } from '../../testing/web-server.ts';
import { decodeBencode, dictOf, encodeBencode } from '../../wire/bencode.ts';
import type { Torrent } from '../torrent.ts';
import { fileUrl } from './web-seed-stream.ts';

const swarm = new LocalSwarm();
const files = { 'a #1?.bin': 700_001, 'sub/ü': 1, 'sub/empty': 0, z: 300_002 };
const folder = (name: string) => join(swarm.scratch, name);

async function serve(intercept?: NonNullable<Parameters<typeof serveFolder>[1]>['intercept'], name = 'seed') {
  const server = await serveFolder(folder(name), intercept && { intercept });
  onTestFinished(server.stop);
  return server;
}

async function start(metainfo: Metainfo, webSeeds: string[], host?: Host) {
  const node = await swarm.makeNode({ webSeeds: true }, host);
  return node.add({ metainfo: { ...metainfo, webSeeds }, contentRoot: folder('leech'), mode: 'download' });
}

async function expectCopy(metainfo: Metainfo, torrent: Torrent) {
  await torrent.waitFor(isDone);
  expect(await digests(metainfo, folder('leech'))).toEqual(await digests(metainfo, folder('seed')));
}

const failureOf = async (torrent: Torrent) =>
  (await torrent.waitFor(({ webSeeds }) => webSeeds[0]?.state === 'failed')).webSeeds[0];

test.each(['v1', 'hybrid', 'v2'] as const)(
  'a %s torrent downloads from a web server alone',
  async (format) => {
    const metainfo = await swarm.makeContent(files, 'content', 65_536, { format });
    const { url, requests } = await serve();
    const torrent = await start(metainfo, [url]);
    await expectCopy(metainfo, torrent);
    expect(torrent.status()).toMatchObject({ downloadedBytes: 1_000_004, webSeeds: [{ state: 'working' }] });
    expect(requests.filter((path) => /pad|empty/.test(path))).toEqual([]);
  },
);

test.each([
  ['http://h/x.iso', 'a.iso', 'http://h/x.iso'],
  ['http://h/pub/', 'a b.iso', 'http://h/pub/a%20b.iso'],
  ['http://h/pub', 'name/a', 'http://h/pub/name/a'],
  ['http://h/pub/?key=1#top', 'name/\udcff', 'http://h/pub/name/%FF?key=1'],
])('the web seed %s has %s at %s', (url, path, expected) => {
  expect(fileUrl(url, path)).toBe(expected);
});

test('two servers that each lack a file complete the download together', async () => {
  const metainfo = await swarm.makeContent({ a: 65_536, b: 100_000 });
  for (const name of ['a', 'b']) {
    cpSync(folder('seed'), folder(name), { recursive: true });
    rmSync(folder(`${name}/content/${name}`));
  }
  const urls = [(await serve(undefined, 'a')).url, (await serve(undefined, 'b')).url];
  await expectCopy(metainfo, await start(metainfo, urls));
});

test('a web seed may redirect, need a password, ignore ranges and fail once', {
  tags: ['slow'],
}, async () => {
  const metainfo = await swarm.makeContent(files);
  const mirror = await serve((request, response) => {
    expect(request.headers.authorization).toBeUndefined();
    createReadStream(folder(`seed${decodeURIComponent(request.url!)}`)).pipe(response);
    return true;
  });
  const { url, requests } = await serve((request, response) => {
    const isKnown = request.headers.authorization === `Basic ${btoa('ann:p@ss')}` && requests.length > 1;
    response.writeHead(isKnown ? 302 : 503, { location: mirror.url + request.url!.slice(1) }).end();
    return true;
  });
  await expectCopy(metainfo, await start(metainfo, [url.replace('//', '//ann:p%40ss@')]));
});

test('requests and their redirects come from the outgoing address, so that they cannot bypass a VPN', {
  tags: ['needs-loopback-range'],
}, async () => {
  const metainfo = await swarm.makeContent(files);
  const sources = new Set<string | undefined>();
  const { url } = await serve(({ url, socket }, response) => {
    sources.add(socket.remoteAddress);
    return url!.startsWith('/old/') && !!response.writeHead(302, { location: url!.slice(4) }).end();
  });
  const host = swarm.makeHost({ outgoingHost: '127.9.8.7' });
  await expectCopy(metainfo, await start(metainfo, [`${url.replace('127.0.0.1', 'localhost')}old/`], host));
  expect([...sources]).toEqual(['127.9.8.7']);
});

test('a web seed gets no request if the outgoing address is gone', { tags: ['slow'] }, async () => {
  const { url, requests } = await serve();
  const host = swarm.makeHost({ outgoingHost: '192.0.2.1' });
  await failureOf(await start(await swarm.makeContent(files), [url], host));
  expect(requests).toEqual([]);
});

test('a web seed with other content is dropped, and a peer at the same address still serves', {
  tags: ['slow'],
}, async () => {
  const metainfo = await swarm.makeContent({ a: 200_000 });
  cpSync(folder('seed'), folder('old'), { recursive: true });
  writeFileSync(folder('old/content/a'), new Uint8Array(200_000));
  const torrent = await start(metainfo, [(await serve(undefined, 'old')).url]);
  expect((await failureOf(torrent))!.message).toMatch(/differ from the torrent/);
  const seed = await swarm.makeNode();
  await swarm.seed(seed, metainfo);
  torrent.addPeers([seed.listen]);
  await expectCopy(metainfo, torrent);
});

test.each([
  ['other bytes', 65_536, /another version of content\/b/],
  ['fewer bytes', 100, /lacks the end of content\/b/],
])('a web seed with %s in one file delivers the others', { tags: ['slow'] }, async (_, length, message) => {
  const metainfo = await swarm.makeContent({ a: 2 ** 22, b: 65_536, c: 2 ** 22 });
  writeFileSync(folder('seed/content/b'), new Uint8Array(length));
  const torrent = await start(metainfo, [(await serve()).url]);
  await failureOf(torrent);
  const status = await torrent.waitFor(({ bytes }) => bytes.have === 2 ** 23);
  expect(status.webSeeds[0]!.message).toMatch(message);
});

test('a web seed is asked for the original name of a file that Skep has shortened', async () => {
  const made = await swarm.makeContent({ a: 1_000 });
  const name = `${'é'.repeat(200)}.bin`;
  const fields = Object.fromEntries(dictOf(decodeBencode(made.info.infoBytes).value)!);
  const infoBytes = encodeBencode({ ...fields, files: [{ length: 1_000, path: ['..', name] }] });
  const { url, requests } = await serve(
    (_, response) => !!response.end(readFileSync(folder('seed/content/a'))),
  );
  const torrent = await start({ ...made, info: parseInfo(swarm.makeHost().compute, infoBytes) }, [url]);
  await torrent.waitFor(isDone);
  expect(requests.map(decodeURIComponent)).toEqual([`/content/${name}`]);
});

test('a ban of one web seed spares another on the same server', { tags: ['slow'] }, async () => {
  const metainfo = await swarm.makeContent({ a: 200_000 });
  cpSync(folder('seed'), folder('old'), { recursive: true });
  writeFileSync(folder('old/content/a'), new Uint8Array(200_000));
  let isUp = false;
  const { url } = await serve(
    (request, response) => !isUp && request.url!.startsWith('/seed') && !!response.writeHead(503).end(),
    '.',
  );
  const torrent = await start(metainfo, [`${url}old/`, `${url}seed/`]);
  await failureOf(torrent);
  isUp = true;
  await expectCopy(metainfo, torrent);
});

test('a web seed may answer with less than the requested range', async () => {
  const metainfo = await swarm.makeContent({ a: 200_000 });
  const { url } = await serve(({ headers }) => {
    headers.range = headers.range!.replace(/(\d+)-.*/, (_, first) => `${first}-${Number(first) + 9_999}`);
    return false;
  });
  await expectCopy(metainfo, await start(metainfo, [url]));
});

test('a torrent cannot send a query to a local program, and its status hides the URL', {
  tags: ['slow'],
}, async () => {
  const { url, requests } = await serve();
  const failure = await failureOf(await start(await swarm.makeContent(files), [`${url}admin?reboot=1`]));
  expect(failure).toMatchObject({ url: url.slice(0, -1), message: expect.stringMatching(/has a query/) });
  expect(requests).toEqual([]);
});

test('a node uses no web seeds by default', async () => {
  const metainfo = { ...(await swarm.makeContent(files)), webSeeds: [(await serve()).url] };
  const torrent = await (await swarm.makeNode()).add({
    metainfo,
    contentRoot: folder('leech'),
    mode: 'download',
  });
  const status = await torrent.waitFor(({ state }) => state === 'downloading');
  expect(status.webSeeds).toEqual([]);
});
