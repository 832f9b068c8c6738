/** A cluster of 1,000 nodes for the dashboard. The control API is real, but scripts stand in for the agents. */
import { encodePieceMap } from '@skep/contract';
import { createPages } from '@skep/control-api';
import { ADMIN_TOKEN, createWorld, VIEWER_TOKEN } from '@skep/control-api/testing';
import { buildDashboard } from '@skep/dashboard';
import { createNodeHost } from '@skep/host/node';
import type { Page } from 'puppeteer-core';
import { isFirefox, type Tab } from './browser.ts';

const PEERS = 997;
const LENGTH_BYTES = 2 ** 30;
export const ROUND_MS = 4_000;
export const STEPS = 40;
const params = { cluster: 'hive' };

export async function startLargeCluster() {
  const world = await createWorld(1, { joinTimeoutMs: 600_000 });
  const admin = world.client(ADMIN_TOKEN);
  const patient = { graceMs: 600_000, leaseMs: 600_000, reportIntervalMs: ROUND_MS };
  await admin.createCluster({ body: { name: 'hive', bootstrap: 3, peers: PEERS, ...patient } });
  const agents = [];
  for (const { slot } of await world.nodes('hive')) agents.push(await (await world.agent(slot)).serve());
  await agents[0]!.acquire(1);
  const metainfo = `d4:infod6:lengthi${LENGTH_BYTES}e4:name4:film12:piece lengthi${2 ** 22}e6:pieces5120:${'x'.repeat(5_120)}ee`;
  const seeds = [{ slot: 'peer-1', contentRoot: '/data' }];
  const { infoHash } = await admin.addTorrent({ params, body: { metainfo: btoa(metainfo), seeds } });
  const [ring, leeches] = [agents.slice(0, 3), agents.slice(3)];
  let round = 0;

  async function reportAll() {
    await world.advance(ROUND_MS);
    round += 1;
    for (const agent of ring) await agent.report();
    for (const [place, agent] of leeches.entries()) {
      const share = Math.min(1, (round * (1 + (place % 17))) / 200);
      const bytes = Math.round(share * LENGTH_BYTES);
      const counters = {
        haveBytes: bytes,
        downloadedBytes: bytes,
        uploadedBytes: round * 1e6,
        wastedBytes: 0,
      };
      const holding = {
        infoHash,
        state: 'downloading',
        lengthBytes: LENGTH_BYTES,
        downloadRate: 0,
        uploadRate: 0,
        peers: 9,
      } as const;
      const pieces = encodePieceMap(256, (index) => ((index * 37 + place) % 256) / 256 < share);
      const { revision } = await agent.client.report({
        params,
        body: {
          machine: agent.id,
          attempt: 1,
          state: 'serving',
          lamport: 1,
          revision: agent.revision,
          waitMs: 0,
          dhtNodes: 9,
          events: [],
          torrents: [{ ...holding, ...counters }],
          details: [{ infoHash, pieces, sources: [] }],
        },
      });
      agent.revision = revision;
    }
  }

  const host = createNodeHost();
  const pages = createPages(host.compute, { dashboard: await buildDashboard(), docs: '' }, () => '');
  const server = await host.http.serve({ host: '127.0.0.1', port: 0 }, (request, remote) =>
    new URL(request.url).pathname === '/' ? pages.dashboard() : world.api.handler(request, remote),
  );
  const origin = `http://127.0.0.1:${server.local.port}`;
  for (let count = 0; count < 10; count++) await reportAll();
  return {
    admin,
    reportAll,
    /** Returns a new link like the one that `skep` prints. */
    link: async () => `${origin}/#token=${VIEWER_TOKEN}&code=${(await admin.createSignInCode({})).code}`,
    async close() {
      await Promise.all([world.api.stop(), world.advance(2_000)]);
      await host.close();
    },
  };
}

/** Returns a reader for Chromium's metrics, with the processor time of the page's thread. Firefox gives only zeros. */
export async function metricsOf(page: Page) {
  const devTools = isFirefox ? undefined : await page.createCDPSession();
  await devTools?.send('Performance.enable', { timeDomain: 'threadTicks' });
  return async (wanted: 'ScriptDuration' | 'JSHeapUsedSize') =>
    (await devTools?.send('Performance.getMetrics'))?.metrics.find(({ name }) => name === wanted)?.value ?? 0;
}

/** Script time per call of `step` and its frame. Takes the better of two rounds, because the first compiles the code. */
export async function scriptMsPer(page: Page, step: (count: number) => Promise<unknown>): Promise<number> {
  const metric = await metricsOf(page);
  let bestMs = Infinity;
  for (let round = 0; round < 2; round++) {
    const before = await metric('ScriptDuration');
    for (let count = 0; count < STEPS; count++) {
      await step(count);
      await page.evaluate(() => new Promise(requestAnimationFrame));
    }
    bestMs = Math.min(bestMs, (1_000 * ((await metric('ScriptDuration')) - before)) / STEPS);
  }
  return bestMs;
}

/** Drags the playhead, scrolls the list and selects nodes. Returns the script time per frame of each. */
export async function measureFrames(tab: Tab) {
  const { page } = tab;
  await page.mouse.move(300, 820);
  await page.mouse.down();
  const drag = (count: number) => page.mouse.move(300 + 20 * count, 820);
  const dragMs = await scriptMsPer(page, drag);
  await page.mouse.up();
  const scrollMs = await scriptMsPer(page, (count) =>
    page.$eval('.nodes', (list, top) => list.scrollTo(0, top), 700 * count),
  );
  await tab.sees('.node', 'peer-997');
  const selectMs = await scriptMsPer(page, (count) => page.mouse.click(100, 200 + 24 * (count % 10)));
  await tab.sees('.card h2', /^peer-9\d\d/);
  await tab.click('Go live');
  return { dragMs, scrollMs, selectMs };
}
