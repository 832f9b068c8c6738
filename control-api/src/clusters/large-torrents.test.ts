/** Tests .torrent files that are too large for one row. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { commitLimits, type Write } from '../ports/store.ts';
import { crashAtCommit } from '../testing/dying-store.ts';
import { ADMIN_TOKEN, createWorld, type FakeAgent, type World } from '../testing/world.ts';

const params = { cluster: 'bees' };
/** With a 20-byte hash per piece, the .torrent file is about 3 MB in base64: 13 rows in two commits. */
const PIECES = 120_000;

let world: World;
beforeEach(async () => {
  world = await createWorld(1, { joinTimeoutMs: 1e9 });
  await world.client(ADMIN_TOKEN).createCluster({ body: { name: 'bees', bootstrap: 1, peers: 2 } });
});
afterEach(async () => {
  await Promise.all([world.api.stop(), world.advance(2_000)]);
});

const metainfo = Buffer.concat([
  Buffer.from(
    `d4:infod6:lengthi${PIECES * 16_384}e4:name5:large12:piece lengthi16384e6:pieces${PIECES * 20}:`,
  ),
  Buffer.from(hashes()),
  Buffer.from('ee'),
]).toString('base64');
const body = { metainfo, seeds: [{ slot: 'peer-1', contentRoot: '/content' }] };
const add = () => world.client(ADMIN_TOKEN).addTorrent({ params, body });
const partRows = async () =>
  (await world.store.list('cluster/')).filter(({ key }) => key.includes('/metainfoParts/'));
const held = async (agent: FakeAgent) => {
  agent.revision = '';
  const { commands } = await agent.report();
  return commands!.find(({ kind }) => kind === 'hold-torrent') as { metainfo?: string } | undefined;
};

it('sends the complete .torrent file only to the seed', { tags: ['slow'] }, async () => {
  const [seed, leech] = await Promise.all(
    ['peer-1', 'peer-2'].map(async (slot) => (await world.agent(slot)).serve()),
  );
  expect(metainfo.length).toBeGreaterThan(commitLimits.valueBytes * 4);
  await add();
  expect((await held(seed!))?.metainfo).toBe(metainfo);
  expect(await held(leech!)).not.toHaveProperty('metainfo');
  await world.restart();
  expect((await held(seed!))?.metainfo).toBe(metainfo);
  await expect(add()).rejects.toMatchObject({ problem: { code: 'torrent-exists' } });
  expect((await held(seed!))?.metainfo).toBe(metainfo);
});

it('rate-limits sending the .torrent file while still accepting reports', { tags: ['slow'] }, async () => {
  const seed = await (await world.agent('peer-1')).serve();
  await add();
  const askOften = async () => {
    let answers = 0;
    for (let ask = 0; ask < 40; ask++) {
      seed.revision = '';
      if ((await seed.report()).commands !== undefined) answers += 1;
    }
    return answers;
  };
  expect(await askOften()).toBeLessThan(25);
  await world.advance(20_000);
  expect(await askOften()).toBeGreaterThan(10);
});

it('also rate-limits the .torrent file of a leech in a mix of clients', { tags: ['slow'] }, async () => {
  Object.assign(world.launcher, { abilities: { runsPrograms: true, loopback: true } });
  const admin = world.client(ADMIN_TOKEN);
  await admin.createCluster({
    body: { name: 'mix', bootstrap: 1, peers: 3, groups: { aria2: { count: 3, client: 'aria2' } } },
  });
  const leech = await (await world.agent('peer-3')).serve();
  await admin.addTorrent({ params: { cluster: 'mix' }, body });
  let answers = 0;
  for (let ask = 0; ask < 25; ask++) {
    leech.revision = '';
    if ((await leech.report()).commands !== undefined) answers += 1;
  }
  expect(answers).toBeLessThan(25);
});

it.each([
  [1, false],
  [1, true],
  [2, false],
  [2, true],
  [3, false],
  [3, true],
])(
  'adds the torrent atomically despite a crash at commit %i (committed: %s)',
  { tags: ['slow'] },
  async (at, made) => {
    const counts = (writes: readonly Write[]) =>
      writes.some(({ key }) => /\/(metainfoParts|torrents)\//.test(key));
    const death = crashAtCommit(world.store, { at, counts, made });
    await add().catch(() => undefined);
    await world.until(() => death.dead());
    death.revive();
    await world.restart();
    const torrents = await world.client(ADMIN_TOKEN).listTorrents({ params });
    expect(torrents).toHaveLength(at === 3 && made ? 1 : 0);
    if (torrents.length === 0) await add();
    const [{ infoHash } = { infoHash: '' }] = await world.client(ADMIN_TOKEN).listTorrents({ params });
    const seed = await (await world.agent('peer-1')).serve();
    expect((await held(seed))?.metainfo).toBe(metainfo);
    await world.client(ADMIN_TOKEN).removeTorrent({ params: { ...params, infoHash } });
    expect(await partRows()).toEqual([]);
  },
);

it('rejects a torrent whose list of seeds does not fit in a row', async () => {
  const contentRoot = `/${'x'.repeat(4_000)}`;
  const seeds = Array.from({ length: 100 }, () => ({ slot: 'peer-1', contentRoot }));
  await expect(
    world.client(ADMIN_TOKEN).addTorrent({ params, body: { ...body, seeds } }),
  ).rejects.toMatchObject({ problem: { code: 'too-large' } });
  expect(await world.client(ADMIN_TOKEN).listTorrents({ params })).toEqual([]);
});

/** Arbitrary piece hashes. These tests never verify content. */
function hashes(): Uint8Array {
  return new Uint8Array(PIECES * 20).map((_, index) => (index * 7) % 251);
}
