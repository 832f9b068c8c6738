import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { isDone, LocalSwarm } from '../../testing/local-swarm.ts';
import { shareToReread } from './rechecks.ts';

const swarm = new LocalSwarm();

/** Starts a node whose files have a new identity at every look. Each look takes `stepMs` on its clock. */
async function nodeWithChangingFiles(stepMs: number) {
  const host = swarm.makeHost();
  const stat = host.files.stat.bind(host.files);
  let looks = 0;
  vi.spyOn(host.clock, 'now').mockImplementation(() => looks * stepMs);
  vi.spyOn(host.files, 'stat').mockImplementation(async (path) => {
    const found = await stat(path);
    return found && { ...found, identity: `${found.identity}:${looks++}` };
  });
  return { node: await swarm.makeNode({}, host), looks: () => looks };
}

test('a seed starts although the times of a file keep changing', async () => {
  const { node } = await nodeWithChangingFiles(500);
  const torrent = await swarm.seed(node, await swarm.makeContent({ a: 100 }));
  expect(torrent.status().progress).toBe(1);
});

test.each([
  ['first', 'seed'],
  ['final', 'copy'],
])('the %s check of a download names a file that keeps changing', async (_, folder) => {
  const metainfo = await swarm.makeContent({ a: 100 });
  const seeder = await swarm.makeNode();
  await swarm.seed(seeder, metainfo);
  const { node } = await nodeWithChangingFiles(500);
  const contentRoot = join(swarm.scratch, folder);
  const torrent = await node.add({ metainfo, contentRoot, mode: 'download', peers: [seeder.listen] });
  await expect(torrent.waitFor(isDone)).rejects.toThrow('keeps changing content/a');
});

test('a torrent can stop while a file keeps changing', async () => {
  const metainfo = await swarm.makeContent({ a: 100 });
  const { node, looks } = await nodeWithChangingFiles(0);
  const torrent = await node.add({ metainfo, contentRoot: join(swarm.scratch, 'seed'), mode: 'seed' });
  await expect.poll(looks, { timeout: 10_000 }).toBeGreaterThan(5);
  await torrent.stop();
  expect(torrent.status().state).toBe('stopped');
});

test('a slightly slower download rereads only slightly more', () => {
  const rereadMs = 1_340;
  for (let tookMs = 0; tookMs < 20_000; tookMs += 100) {
    const addedMs = rereadMs * (shareToReread(rereadMs, tookMs + 100) - shareToReread(rereadMs, tookMs));
    expect(addedMs).toBeGreaterThanOrEqual(0);
    expect(addedMs).toBeLessThan(31);
  }
  expect([shareToReread(rereadMs, 2_000), shareToReread(rereadMs, 13_400), shareToReread(250, 0)]).toEqual([
    0, 1, 1,
  ]);
});
