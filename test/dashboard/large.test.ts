/** Uses the dashboard with 1,000 nodes. `npm run bench -- dashboard` has the exact figures for its budgets. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Browser } from 'puppeteer-core';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { startBrowser, Tab } from './browser.ts';
import { measureFrames, metricsOf, startLargeCluster } from './large-cluster.ts';

let cluster: Awaited<ReturnType<typeof startLargeCluster>>;
let browser: Browser;
let tab: Tab;

beforeAll(async () => {
  cluster = await startLargeCluster();
  browser = await startBrowser({ hasMotion: true });
  tab = await Tab.open(browser, await cluster.link());
}, 180_000);

afterEach(() => expect(tab.problems).toEqual([]));

afterAll(async () => {
  await browser?.close();
  await cluster?.close();
});

it('draws few rows and uses little memory while a user scrolls, selects and drags', {
  timeout: 180_000,
}, async () => {
  await tab.sees('.stage header', /All 1,000 nodes are well.*downloads of film/);
  expect((await tab.texts('.node')).length).toBeLessThan(50);
  await tab.click('Swarm');
  await tab.sees('h1', 'too large for this picture');
  await tab.click('Ring');
  await cluster.reportAll();
  // The times depend on the machine, so only the benchmark compares them with their budget.
  await measureFrames(tab);
  expect((await tab.texts('.node')).length).toBeLessThan(50);
  await tab.click('Files');
  await cluster.reportAll();
  await sleep(500);
  await cluster.reportAll();
  await tab.click('Show the pieces');
  await tab.sees('h1', 'too large for this picture');
  await tab.click('Ring');
  expect(await (await metricsOf(tab.page))('JSHeapUsedSize')).toBeLessThan(150e6);
});

// No script stands in for the new machine, so the replacement stays open.
it('redeploys a node, and cancels the replacement', { timeout: 180_000 }, async () => {
  const redeployments = () => cluster.admin.listRedeployments({ params: { cluster: 'hive' } });
  await tab.click('Cluster');
  await tab.click('peer-1');
  await tab.click('Redeploy');
  await tab.page.click('[name=force]');
  await tab.confirm('Redeploy it');
  await tab.sees('.card h2', 'Healing peer-1');
  await tab.click('Cancel the replacement');
  await tab.confirm('Cancel it');
  await tab.sees('.card h2', 'Did not replace peer-1');
  expect(await redeployments()).toMatchObject([{ slot: 'peer-1', state: 'cancelled' }]);
});

it('offers no actions on the cluster of a run', async () => {
  await cluster.admin.createCluster({ body: { name: 'run-abc-1', bootstrap: 1, peers: 1 } });
  await tab.sees('.which option', 'run-abc-1');
  await tab.page.select('.which', 'run-abc-1');
  await tab.click('bootstrap-1');
  await tab.sees('.card h2', 'bootstrap-1');
  expect(await tab.texts('.toolbar button, .card .row button')).toEqual(['Space-time diagram', 'Log']);
});
