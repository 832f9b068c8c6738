/** Runs the `skep torrent dht` commands against real nodes on loopback. */
import { chmod, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { formatAddress } from '@skep/host';
import { fromHex, toHex } from '@skep/host/bytes';
import { createNodeHost } from '@skep/host/node';
import { createNode } from '@skep/p2p-core';
import { createMetainfo } from '@skep/p2p-core/metainfo';
import { runCli } from 'skep/testing';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';

const host = createNodeHost();
const scratch = await mkdtemp(join(tmpdir(), 'skep-dht-'));
const lookUp = (...args: string[]) => skep('torrent', 'dht', 'lookup', ...args);
const skep = (...args: string[]) => runCli(args, scratch, { SKEP_OFFLINE: '1' });
const infoHash = 'ab'.repeat(20);

afterAll(async () => {
  await host.close();
  await rm(scratch, { recursive: true, force: true });
});

describe('skep torrent dht lookup', () => {
  it('lists the announced peers, and none for an unknown torrent', async () => {
    const listen = { host: '127.0.0.1', port: 0 };
    const router = await createNode({ host }, { listen });
    onTestFinished(() => router.close());
    const peer = await createNode({ host }, { listen, dht: { bootstrap: [router.listen] } });
    onTestFinished(() => peer.close());
    await new Promise<void>((resolve) =>
      peer.dht!.announce(fromHex(infoHash)!, 7001, (accepted) => accepted > 0 && resolve()),
    );
    const through = ['--dht-bootstrap', `127.0.0.1:${router.listen.port}`];

    const known = await lookUp(`magnet:?xt=urn:btih:${infoHash}`, ...through, '--json');
    expect(JSON.parse(known.stdout)).toEqual({ infoHash, peers: ['127.0.0.1:7001'], isFinished: true });
    expect((await lookUp(infoHash, '--count', ...through)).stdout).toBe('About 0 seeds and 1 leeching\n');
    expect(await lookUp('cd'.repeat(20), ...through)).toMatchObject({
      code: 0,
      stdout: '',
      stderr: expect.stringContaining('knows no peers'),
    });
  });

  it.each([
    [infoHash, 2, 'Name a node with --dht-bootstrap'],
    [`${infoHash} --dht-bootstrap 127.0.0.1:9 --timeout 1`, 4, 'No DHT node answered at 127.0.0.1:9'],
  ])('explains why %s fails', async (args, code, message) => {
    expect(await lookUp(...args.split(' '))).toMatchObject({
      code,
      stderr: expect.stringContaining(message),
    });
  });
});

async function startRouter(ip = '127.0.0.1') {
  const router = await createNode({ host }, { listen: { host: ip, port: 0 } });
  onTestFinished(() => router.close());
  const address = formatAddress(router.listen);
  return {
    router,
    address,
    dht: (...args: string[]) => skep('torrent', 'dht', ...args, '--dht-bootstrap', address),
  };
}

describe('skep torrent dht', () => {
  it('pings a node, and stores and reads a text, over IPv6', async () => {
    const { router, address, dht } = await startRouter('::1');
    const pong = JSON.parse((await skep('torrent', 'dht', 'ping', address, '--json')).stdout);
    expect(pong).toMatchObject({ address, id: toHex(router.dht!.nodeId) });
    const target = 'e5f96f6f38320f0f33959cb4d3d656452117aadb';
    expect((await dht('get', target)).code).toBe(3);
    expect((await dht('put', 'Hello World!')).stdout).toBe(`${target}\n`);
    expect((await dht('get', target)).stdout).toBe('Hello World!\n');
  });

  it('updates a signed item with a key that only its owner can read', async () => {
    const { dht } = await startRouter();
    const key = join(scratch, 'key');
    const put = (...args: string[]) => dht('put', ...args, '--key', key, '--salt', 'news');
    const first = await put('one');
    expect((await stat(key)).mode & 0o777).toBe(0o600);
    expect(first.stdout + first.stderr).not.toContain((await readFile(key, 'utf8')).trim());
    await put('two');
    const read = await dht('get', first.stdout.trim(), '--salt', 'news', '--json');
    expect(JSON.parse(read.stdout)).toMatchObject({ text: 'two', seq: 2 });
    expect(await put('old', '--seq', '1')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('newer'),
    });
    // libtorrent would confirm this put and keep its own value.
    expect(await put('other', '--seq', '2')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('already has version 2'),
    });
    await put('two\n\tlines\u001b', '--seq', '1700000000000000');
    expect((await dht('get', first.stdout.trim(), '--salt', 'news')).stdout).toBe('two\n\tlines\ufffd\n');
    await chmod(key, 0o644);
    expect(await put('three')).toMatchObject({ code: 7, stderr: expect.stringContaining('chmod 600') });
  });

  it('publishes a torrent, which skep get downloads by its key after the bootstrap node has died', async () => {
    const { router, address, dht } = await startRouter();
    await writeFile(join(scratch, 'news.txt'), 'second edition');
    const metainfo = await createMetainfo(host, join(scratch, 'news.txt'));
    const listen = { host: '127.0.0.1', port: 0 };
    const seed = await createNode({ host }, { listen, dht: { bootstrap: [router.listen] } });
    onTestFinished(() => seed.close());
    await seed.add({ metainfo, contentRoot: scratch, mode: 'seed' });
    await expect.poll(() => router.dht!.stats().nodes).toBe(1);
    const publish = (torrent: string) =>
      dht('put', torrent, '--torrent', '--key', join(scratch, 'torrent-key'));
    const link = (await publish(infoHash)).stdout.trim();
    await publish(toHex(metainfo.info.infoHash));
    const text = await dht('put', 'news.torrent', '--key', join(scratch, 'torrent-key'));
    expect(text).toMatchObject({ code: 2, stderr: expect.stringContaining('Add --torrent') });
    await router.close();

    const got = await skep('get', link, '-o', join(scratch, 'got'), '--dht-bootstrap', address, '--no-lsd');
    expect(got).toMatchObject({ code: 0 });
    expect(await readFile(join(scratch, 'got/news.txt'), 'utf8')).toBe('second edition');
  });

  it.each([
    ['torrent dht get abc', 2, 'Name the item'],
    ['torrent dht put text --salt a', 2, 'Add --key'],
    [`torrent dht put ${'ab'.repeat(32)} --torrent --key unused`, 2, 'only to a v1 infohash'],
    ['torrent dht put text --key /dev/stdin', 7, 'is not a key'],
    [`torrent show magnet:?xs=urn:btpk:${'ab'.repeat(32)}`, 6, 'skep torrent dht get'],
    [`get ${infoHash} --transport utp --peer [::1]:7010`, 2, 'Add --host ::'],
    ['torrent dht ping 8.8.8.8:53', 2, 'SKEP_OFFLINE blocks'],
    ['get magnet:?xs=urn:btpk:abc -o .', 6, 'This link is damaged'],
  ])('explains why %s fails', async (args, code, message) => {
    expect(await skep(...args.split(' '))).toMatchObject({ code, stderr: expect.stringContaining(message) });
  });
});
