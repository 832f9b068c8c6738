/**
 * Tests our DHT with libtorrent's on real sockets. Each joins through the other and finds the other's peers.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { fromHex, toHex } from '@skep/host/bytes';
import { createNodeHost } from '@skep/host/node';
import {
  createDht,
  type Dht,
  type DhtItem,
  type ItemKey,
  type StoreResult,
  type SurveyAnswer,
  signItem,
  targetOf,
} from '@skep/p2p-core/discovery/dht';
import { encodeBencode } from '@skep/p2p-core/wire';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { LibtorrentDht } from './libtorrent-dht.ts';

function firstPeer(dht: Dht, infoHash: Uint8Array): Promise<{ host: string; port: number }> {
  return new Promise((resolve) => {
    const cancel = dht.findPeers(
      infoHash,
      ([peer]) => {
        cancel();
        resolve(peer!);
      },
      undefined,
      { wantedPeers: 1, firstDelayMs: 100, maxDelayMs: 1_000 },
    );
  });
}

/** Repeats a lookup until the routing table has at least `nodes` entries. */
function waitForNodes(dht: Dht, nodes: number): Promise<void> {
  return new Promise((resolve) => {
    const cancel = dht.findPeers(
      new Uint8Array(20).fill(0x33),
      () => {},
      () => {
        if (dht.stats().nodes < nodes) return;
        cancel();
        resolve();
      },
      { wantedPeers: 1, firstDelayMs: 50, maxDelayMs: 100 },
    );
  });
}

describe('DHT with libtorrent', () => {
  const host = createNodeHost();
  const nodes: Dht[] = [];
  let libtorrent: LibtorrentDht;
  let libtorrentPort = 0;
  const start = async (
    bootstrap: readonly { host: string; port: number }[],
    ip = '127.0.0.1',
  ): Promise<Dht> => {
    const dht = await createDht({ host }, { local: { host: ip, port: 0 }, bootstrap });
    nodes.push(dht);
    return dht;
  };

  beforeAll(async () => {
    const first = await start([]);
    for (let index = 0; index < 3; index++) await start([first.local]);
    libtorrent = new LibtorrentDht(`127.0.0.1:${first.local.port}`);
    libtorrentPort = await libtorrent.listening;
  });

  afterAll(async () => {
    for (const node of nodes) node.close();
    await libtorrent.close();
    await host.close();
  });

  it('libtorrent finds a peer that Skep announced', async () => {
    nodes[2]!.announce(new Uint8Array(20).fill(0x11), 4111);
    expect(await libtorrent.find('11'.repeat(20))).toContainEqual(['127.0.0.1', 4111]);
  });

  it('Skep finds a peer that libtorrent announced', async () => {
    libtorrent.announce('22'.repeat(20));
    const peer = await firstPeer(nodes[3]!, new Uint8Array(20).fill(0x22));
    expect(peer).toEqual({ host: '127.0.0.1', port: libtorrentPort });
  });

  it('libtorrent reads a sample of the infohashes that Skep stores', async () => {
    nodes[1]!.announce(new Uint8Array(20).fill(0x44), 4444);
    expect(await libtorrent.sample(nodes[1]!.local.port)).toContain('44'.repeat(20));
  });

  it('Skep reads a sample of the infohashes that libtorrent stores', async () => {
    const address = { host: '127.0.0.1', port: libtorrentPort };
    const target = new Uint8Array(20).fill(0x55);
    const dht = await start([address]);
    await new Promise((resolve) => dht.announce(target, 4555, resolve));
    const answer = await new Promise<SurveyAnswer | undefined>((resolve) =>
      dht.survey(address, { method: 'sample_infohashes', target }, resolve),
    );
    expect(answer?.infoHashes).toContainEqual(target);
    expect(answer?.intervalMs).toBe(600_000);
  });

  const salt = new TextEncoder().encode('salt');
  const get = (key: ItemKey) =>
    new Promise<DhtItem | undefined>((resolve) => nodes[2]!.getItem(key, resolve));

  it('Skep stores and reads the items that libtorrent puts', async () => {
    expect(await libtorrent.put('plain')).toBeGreaterThan(0);
    const value = encodeBencode('plain');
    expect(await get({ target: targetOf(host.compute, { value }) })).toEqual({ value });
    await libtorrent.put('first', 'salt');
    await libtorrent.put('second', 'salt');
    const publicKey = fromHex('77ff84905a91936367c01360803104f92432fcd904a43511876df5cdf3e7e548')!;
    expect(await get({ publicKey, salt })).toMatchObject({ value: encodeBencode('second'), seq: 2 });
  });

  it('libtorrent stores and reads the items that Skep puts', async () => {
    await waitForNodes(nodes[1]!, nodes.length);
    const plain = { value: encodeBencode('fixed') };
    const signed = signItem(new Uint8Array(32).fill(5), { value: encodeBencode('signed'), salt, seq: 7 });
    for (const item of [plain, signed]) {
      const result = await new Promise<StoreResult>((resolve) => nodes[1]!.putItem(item, resolve));
      // All other Skep nodes, and libtorrent.
      expect(result).toEqual({ accepted: nodes.length, errors: [] });
    }
    await libtorrent.get(toHex(targetOf(host.compute, plain)), '', 'fixed');
    await libtorrent.get(toHex(signed.publicKey), 'salt', 'signed');
  });

  it("Skep reads libtorrent's filters, and counts a seed", async () => {
    const lone = new LibtorrentDht('');
    onTestFinished(() => lone.close());
    const bootstrap = [{ host: '127.0.0.1', port: await lone.listening }];
    const dht = await createDht({ host }, { local: { host: '0.0.0.0', port: 0 }, bootstrap, readOnly: true });
    onTestFinished(() => dht.close());
    const infoHash = new Uint8Array(20).fill(0x66);
    await new Promise((resolve) => dht.announce(infoHash, 4666, resolve, () => true));
    expect(await new Promise((resolve) => dht.scrape(infoHash, resolve))).toEqual({ seeds: 1, leeches: 0 });
  });

  it("both find each other's peers over IPv6", async () => {
    const first = await start([], '::1');
    const second = await start([first.local], '::1');
    const other = new LibtorrentDht(`[::1]:${first.local.port}`, '[::1]:0');
    onTestFinished(() => other.close());
    const port = await other.listening;
    second.announce(new Uint8Array(20).fill(0x77), 4777);
    expect(await other.find('77'.repeat(20))).toContainEqual(['::1', 4777]);
    other.announce('88'.repeat(20));
    const newcomer = await start([{ host: '::1', port }], '::1');
    expect(await firstPeer(newcomer, new Uint8Array(20).fill(0x88))).toEqual({ host: '::1', port });
    await waitForNodes(newcomer, 3);
  });

  // Only public addresses have bound ids, so this test needs a network namespace.
  it("both accept each other's bound ids", { tags: ['needs-namespaces'] }, async () => {
    const program = join(import.meta.dirname, 'bound-ids.ts');
    const env = { ...process.env, SKEP_OFFLINE: '0' };
    const { stdout } = await promisify(execFile)('unshare', ['-rn', process.execPath, program], { env });
    const expected = {
      acceptsBoundId: true,
      acceptsOtherId: false,
      hasBoundId: true,
      reportsOurAddress: true,
    };
    expect(JSON.parse(stdout)).toEqual([expected, expected]);
  });

  it('a new node joins with libtorrent as its only bootstrap node', async () => {
    const newcomer = await start([{ host: '127.0.0.1', port: libtorrentPort }]);
    expect(await firstPeer(newcomer, new Uint8Array(20).fill(0x11))).toEqual({
      host: '127.0.0.1',
      port: 4111,
    });
    await waitForNodes(newcomer, 4);
  });
});
