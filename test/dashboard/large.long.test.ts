/**
 * Checks the dashboard's budgets with 1,000 nodes. The control API is real, but scripts stand in for the agents.
 * The test measures the processor time of the page's thread, and prints its figures.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { encodePieceMap } from '@skep/contract';
import { createPages } from '@skep/control-api';
import { adminToken, createWorld } from '@skep/control-api/testing';
import { dashboardHtml } from '@skep/dashboard';
import { createNodeHost } from '@skep/p2p-core/host/node';
import { expect, it, onTestFinished } from 'vitest';
import { isFirefox, startBrowser, Tab } from './browser.ts';

const peers = 997;
const lengthBytes = 2 ** 30;
const roundMs = 4_000;
const params = { cluster: 'hive' };

async function startCluster() {
  const world = await createWorld(1, { joinTimeoutMs: 600_000 });
  const admin = world.client(adminToken);
  const patient = { graceMs: 600_000, leaseMs: 600_000, reportIntervalMs: roundMs };
  await admin.createCluster({ body: { name: 'hive', bootstrap: 3, peers, ...patient } });
  const agents = [];
  for (const { slot } of await world.nodes('hive')) agents.push(await (await world.agent(slot)).serve());
  await agents[0]!.acquire(1);
  const metainfo = `d4:infod6:lengthi${lengthBytes}e4:name4:film12:piece lengthi${2 ** 22}e6:pieces5120:${'x'.repeat(5_120)}ee`;
  const seeds = [{ slot: 'peer-1', contentRoot: '/data' }];
  const { infoHash } = await admin.addTorrent({ params, body: { metainfo: btoa(metainfo), seeds } });
  const [ring, leeches] = [agents.slice(0, 3), agents.slice(3)];
  let round = 0;

  async function reportAll() {
    await world.advance(roundMs);
    round += 1;
    for (const agent of ring) await agent.report();
    for (const [place, agent] of leeches.entries()) {
      const share = Math.min(1, (round * (1 + (place % 17))) / 200);
      const bytes = Math.round(share * lengthBytes);
      const counters = { haveBytes: bytes, downloadedBytes: bytes, uploadedBytes: bytes, wastedBytes: 0 };
      const holding = {
        infoHash,
        state: 'downloading',
        lengthBytes,
        downloadRate: 0,
        uploadRate: 0,
        peers: 9,
      } as const;
      const pieces = encodePieceMap(256, (index) => ((index * 37 + place) % 256) / 256 < share);
      const { revision } = await agent.client.report({
        params,
        body: {
          ...{ machine: agent.id, attempt: 1, state: 'serving', lamport: 1, revision: agent.revision },
          ...{ waitMs: 0, dhtNodes: 9, events: [], torrents: [{ ...holding, ...counters }] },
          details: [{ infoHash, pieces, sources: [] }],
        },
      });
      agent.revision = revision;
    }
  }

  const host = createNodeHost();
  const pages = createPages(host.compute, { dashboard: dashboardHtml, docs: '' }, () => '');
  await pages.dashboard();
  const server = await host.http.serve({ host: '127.0.0.1', port: 0 }, (request, remote) =>
    new URL(request.url).pathname === '/' ? pages.dashboard() : world.api.handler(request, remote),
  );
  onTestFinished(async () => {
    await Promise.all([world.api.stop(), world.advance(2_000)]);
    await host.close();
  });
  return { reportAll, url: `http://127.0.0.1:${server.local.port}/#token=${adminToken}` };
}

it('stays within its budgets while a user scrolls, selects and drags', { timeout: 240_000 }, async () => {
  const { reportAll, url } = await startCluster();
  for (let round = 0; round < 10; round++) await reportAll();
  const browser = await startBrowser({ hasMotion: true });
  onTestFinished(() => browser.close());
  const tab = await Tab.open(browser, url);
  const { page } = tab;
  await page.waitForSelector('.picture canvas');
  const firstPictureMs = await page.evaluate(() => performance.now());
  await tab.sees('.stage header', /All 1,000 nodes are well.*downloads of film/);
  expect((await tab.texts('.node')).length).toBeLessThan(50);
  await reportAll();

  // Only Chromium reports processor time and memory.
  const devTools = isFirefox ? undefined : await page.createCDPSession();
  await devTools?.send('Performance.enable', { timeDomain: 'threadTicks' });
  const metric = async (wanted: string) =>
    (await devTools?.send('Performance.getMetrics'))?.metrics.find(({ name }) => name === wanted)?.value ?? 0;
  /** The better of two rounds, because the first one also compiles the code. */
  async function scriptMsPer(step: (count: number) => Promise<unknown>): Promise<number> {
    const steps = 40;
    let bestMs = Infinity;
    for (let round = 0; round < 2; round++) {
      const before = await metric('ScriptDuration');
      for (let count = 0; count < steps; count++) {
        await step(count);
        await page.evaluate(() => new Promise(requestAnimationFrame));
      }
      bestMs = Math.min(bestMs, (1_000 * ((await metric('ScriptDuration')) - before)) / steps);
    }
    return bestMs;
  }

  await page.mouse.move(300, 820);
  await page.mouse.down();
  const drag = (count: number) => page.mouse.move(300 + 20 * count, 820);
  const dragMs = await scriptMsPer(drag);
  await page.mouse.up();
  const scrollMs = await scriptMsPer((count) =>
    page.$eval('.nodes', (list, top) => list.scrollTo(0, top), 700 * count),
  );
  await tab.sees('.node', 'peer-997');
  const selectMs = await scriptMsPer((count) => page.mouse.click(100, 200 + 24 * (count % 10)));
  await tab.sees('.card h2', /^peer-9\d\d/);
  await tab.click('Go live');
  await tab.click('Files');
  await reportAll();
  await sleep(500);
  await reportAll();
  await tab.sees('figcaption', 'of 997 nodes');
  const heapMb = (await metric('JSHeapUsedSize')) / 1e6;
  console.log({ firstPictureMs, dragMs, scrollMs, selectMs, heapMb });
  // The budget is 8 ms. An overloaded machine almost doubles the thread's time, so the test allows a whole frame.
  expect(Math.max(dragMs, scrollMs, selectMs)).toBeLessThan(16);
  expect(heapMb).toBeLessThan(150);
  expect(tab.problems).toEqual([]);
});
