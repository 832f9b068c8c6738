/** Uses the playground in a real browser, and compares its runs with those of the simulator in Node. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { Playground } from '@skep/sim';
import type { Browser } from 'puppeteer-core';
import { runCli, startCli } from 'skep/testing';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { decodeChanges, encodeChanges } from '../../playground/app/link.ts';
import { scenarios } from '../../playground/app/scenarios.ts';
import { startBrowser, Tab } from './browser.ts';

vi.setConfig({ testTimeout: 240_000 });

const directory = mkdtempSync(join(tmpdir(), 'skep-playground-'));
const server = startCli(['playground', '--json'], directory);
let browser: Browser;
let url: string;
let tab: Tab;

beforeAll(async () => {
  browser = await startBrowser();
  ({ url } = JSON.parse(await server.line()));
});

afterEach(async () => {
  expect(tab.problems).toEqual([]);
  await tab.page.close();
});

afterAll(async () => {
  await browser?.close();
  server.child.kill('SIGINT');
  expect((await server.finished).code).toBe(0);
  rmSync(directory, { recursive: true });
});

const fields = async () => new URLSearchParams(await tab.page.evaluate(() => location.hash.slice(1)));

/** Stops the run in the tab, and repeats it in Node from the URL alone. */
async function expectSameRunInNode(): Promise<void> {
  await tab.page.keyboard.press('ArrowLeft');
  // The page writes its URL with a delay, and the link that the test has opened already has a time.
  const names = async () => [...(await fields()).keys()];
  await expect.poll(names, { timeout: 45_000 }).toEqual(expect.arrayContaining(['t', 'changes']));
  const [, minutes, seconds, hash] = /(\d+):([\d.]+): (\w+)/.exec(
    await tab.sees('.lesson p', 'Fingerprint'),
  )!;
  const link = await fields();
  const { setup } = scenarios[link.get('scenario')!]!;
  const twin = await Playground.open(setup, link.get('seed') ?? '1', decodeChanges(link.get('changes')!));
  // The page rounds its time to a tenth of a second.
  const shownMs = 60_000 * Number(minutes) + 1_000 * Number(seconds);
  const hashes: string[] = [];
  for (let timeMs = shownMs - 100; timeMs < shownMs + 140; timeMs += 40) {
    await twin.advanceTo(timeMs);
    hashes.push(twin.traceHash);
  }
  expect(hashes).toContain(hash);
}

it('heals a killed leader, reruns a change in the past, and gives the same trace as Node', async () => {
  tab = await Tab.open(browser, `${url}#scenario=election&seed=7&t=8`);
  await tab.sees('h1', 'All 12 nodes are well');
  // Two presses of K kill only one leader.
  await tab.page.evaluate(() => {
    for (const key of 'kk') document.body.dispatchEvent(new KeyboardEvent('keydown', { key, bubbles: true }));
  });
  await tab.sees('.card h2', /^Healed bootstrap-\d/);
  await expectSameRunInNode();
  expect(decodeChanges((await fields()).get('changes')!)).toHaveLength(1);

  // A change before the kill undoes the kill.
  await tab.page.evaluate(() => location.assign(location.hash.replace(/&t=[\d.]+/, '&t=6')));
  await tab.sees('.clock', '0:06');
  await tab.click('peer-2');
  await tab.click('Slow down');
  await tab.fill('[name=loss]', '10');
  await tab.confirm('Slow it down');
  await tab.sees('.clock', /0:1\d/);
  await tab.sees('.feed li', 'peer-2');
  expect((await tab.texts('.feed li')).join()).not.toContain('killed');
  await expectSameRunInNode();
  expect(decodeChanges((await fields()).get('changes')!)).toHaveLength(1);

  const shown = '.stage h1, .clock, .feed li';
  const [link, expected] = [await tab.page.evaluate(() => location.href), await tab.texts(shown)];
  const other = await Tab.open(browser, link, { isPrivate: true });
  await other.sees('.feed li', 'peer-2');
  expect(await other.texts(shown)).toEqual(expected);
  await other.sees('.stage header', 'downloads of film');
  await other.click('Pieces');
  await other.sees('h1', '256 pieces');
  await other.page.close();

  // Back undoes the last change, and so brings back the kill that it had replaced.
  await tab.page.bringToFront();
  await tab.page.evaluate(() => history.back());
  await tab.sees('.clock', '0:06');
  expect(decodeChanges((await fields()).get('changes')!)).toMatchObject([
    { body: expect.stringContaining('crash') },
  ]);
});

it('shows fake identities, and why a peer serves some and makes others wait', async () => {
  tab = await Tab.open(browser, `${url}#scenario=sybils&picture=swarm&t=15`);
  await tab.sees('h1', /^40 fake identities took \d\d % of all upload/);
  await tab.click('peer-1');
  await tab.sees('.served li', /fake of peer-16 seed’s turn/);
  await tab.sees('.reasons p', /^A seed serves peers in turn:.* \d+ fake identities/);
  await vi.waitFor(async () => expect(await tab.flaws()).toEqual([]), { timeout: 20_000 });
});

it('hides the ring in a lesson that is only about BitTorrent', async () => {
  const shown = async () => (await tab.texts('.tabs, .toolbar, .nodes, .feed')).join();
  tab = await Tab.open(browser, `${url}#scenario=rarest&picture=ring&t=8`);
  await tab.sees('.tabs [aria-current=true]', 'Swarm');
  await tab.sees('.feed li', 'film was added');
  expect(await shown()).not.toMatch(/Ring|bootstrap|Kill the leader/);

  await tab.page.select('.which', 'silence');
  await tab.sees('.feed li', 'votes for');
  expect(await shown()).toMatch(/Ring.*Kill the leader/s);
});

it('shows a lookup hop by hop, and lets the viewer choose another', async () => {
  tab = await Tab.open(browser, `${url}#scenario=lookup&t=12`);
  await tab.sees('h1', /^peer-14 found \d peers? in 2 hops/);
  await tab.click('8 fakes');
  await tab.sees('h1', 'peer-14 found no peer in 3 hops');
  await tab.click('Hop 2');
  await tab.sees('h1', 'closes in: hop 2');
  expect(await tab.texts('.picture tr.fake')).toEqual([]);
  await tab.click('Show the result');
  await tab.sees('.background', 'All 8 nodes nearest');
  expect(await tab.texts('.picture tr.fake')).toHaveLength(8);
  await tab.click('peer-1');
  await tab.sees('h1', /^peer-1 /);
  await vi.waitFor(async () => expect(await tab.flaws()).toEqual([]), { timeout: 20_000 });
});

it('loads SQLite for index nodes, and finds a file', async () => {
  tab = await Tab.open(browser, `${url}#scenario=search&t=8`);
  await tab.fill('[name=q]', 'film\n');
  await tab.sees('.search li', 'film');
  await expectSameRunInNode();

  await tab.page.select('.which', 'silence');
  await tab.sees('h1', 'All 12 nodes are well');
  await tab.click('More…');
  await tab.click('Add an index node');
  await tab.confirm('Close');
  await tab.sees('h1', 'All 13 nodes are well');
});

it('runs the code of a link only after a click, and survives errors and an endless loop', async () => {
  const picking = (body: string) => `export default () => ({\n  pickPiece(choice) { ${body} },\n});`;
  const link = new URLSearchParams({ scenario: 'strategy', strategy: picking('return choice.nothing;') });
  tab = await Tab.open(browser, `${url}#${link}`);
  await tab.sees('h1', 'This link contains');
  // The example runs in the code's place, past the time at which the code would fail.
  await tab.sees('.lesson footer', /at 0:[1-9]\d/);
  await tab.click('Run this code');
  await tab.sees('.problem', 'strategy.ts, line 2: There is no field nothing');
  for (const [body, selector, text] of [
    ['const index: number = 0;', '.problem', /line 2: .*leave out types/],
    ['for (;;);', '.problem', 'Look for an endless loop'],
    [
      'return choice.suggested()[0] ?? choice.started()[0] ?? choice.rarest();',
      '.switch',
      /Your code done at 3\d s/,
    ],
  ] as const) {
    await tab.fill('.editor textarea', picking(body));
    await tab.click('Run this code');
    await tab.sees(selector, text);
  }
  await tab.click('Skep’s default');
  await tab.sees('.switch [aria-pressed=true]', /default done at 3\d s/);
  await tab.page.setViewport({ width: 390, height: 700 });
  const picture = (await tab.page.waitForSelector('.stage .tabs'))!;
  expect(await picture.evaluate((tabs) => tabs.getBoundingClientRect().bottom + scrollY)).toBeLessThan(300);
  await vi.waitFor(async () => expect(await tab.flaws()).toEqual([]), { timeout: 20_000 });
});

it('keeps a strategy through a change of lesson and a reload, but never shows it for the code of a link', async () => {
  const code = (piece: string) => ` export default () => ({\npickPiece: (choice) => choice.${piece} });`;
  tab = await Tab.open(browser, `${url}#scenario=strategy`, { isPrivate: true });
  const example = await tab.valueIn('textarea');
  await tab.fill('textarea', code('nothing'));
  await tab.click('Run this code');
  await tab.sees('.problem', 'line 2: There is no field nothing');
  await expect.poll(async () => (await fields()).get('strategy')).toBe(code('nothing'));
  await tab.fill('textarea', code('rarest()'));
  await tab.page.reload();
  expect(await tab.valueIn('textarea')).toBe(code('rarest()'));
  await tab.page.select('.which', 'silence');
  await tab.sees('.lesson h2', 'silence');
  await tab.page.select('.which', 'strategy');
  expect(await tab.valueIn('textarea')).toBe(code('rarest()'));
  expect(await tab.texts('.line-numbers')).toEqual(['1 2']);

  const link = new URLSearchParams({ scenario: 'strategy', strategy: code('started()[0]') });
  await tab.page.evaluate((hash) => location.assign(hash), `#${link}`);
  await tab.sees('h1', 'This link contains');
  expect(await tab.valueIn('textarea')).toBe(code('started()[0]'));
  await tab.click('Back to the example');
  expect(await tab.valueIn('textarea')).toBe(code('rarest()'));
  await tab.click('Restore the original');
  expect(await tab.valueIn('textarea')).toBe(example);
});

it('runs no code that the changes of a link bring', async () => {
  const cluster = {
    name: 'other',
    peers: 1,
    groups: { all: { strategy: 'a.ts' } },
    sources: { 'a.ts': 'for (;;);' },
  };
  const changes = encodeChanges([
    { atMs: 80, method: 'POST', path: '/v1/clusters', body: JSON.stringify(cluster) },
  ]);
  tab = await Tab.open(browser, `${url}#scenario=silence&changes=${changes}`);
  await tab.sees('h1', 'All 12 nodes are well');
});

it('works as one local file of less than 780 kB, and passes axe', async () => {
  expect((await runCli(['playground', '--build', join(directory, 'site')], directory)).code).toBe(0);
  const path = join(directory, 'site/index.html');
  expect(gzipSync(readFileSync(path)).length).toBeLessThan(780_000);
  tab = await Tab.open(browser, `file://${path}#scenario=silence&t=5`);
  await tab.sees('h1', 'All 12 nodes are well');
  for (const width of [390, 1024]) {
    await tab.page.setViewport({ width, height: 900 });
    await vi.waitFor(async () => expect(await tab.flaws(), `${width} px`).toEqual([]), { timeout: 20_000 });
  }
  await tab.page.evaluate(() => location.assign(`${location.hash}&picture=swarm`));
  await tab.page.waitForSelector('.picture.swarm canvas');
  await tab.click('Next lesson');
  await tab.sees('.lesson h2', '5. How a leader is elected');
  await tab.page.evaluate(() => location.assign('#changes=cut'));
  await tab.sees('.problem', 'This link is damaged');
  await tab.click('Start again');
  await tab.sees('.clock', /0:2\d/);
});
