/** Checks in a real browser that the dashboard keeps and obeys what a user types or drops. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser } from 'puppeteer-core';
import { runCli } from 'skep/testing';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { isFirefox, linkIn, startBrowser, Tab } from './browser.ts';

vi.setConfig({ testTimeout: 180_000 });

const directory = mkdtempSync(join(tmpdir(), 'skep-forms-'));
const skep = (...args: string[]) => runCli(args, join(directory, 'state'));
const scenario = (repeats: number) =>
  `name: tiny
cluster: { bootstrap: 1, peers: 2 }
content: [{ name: a, bytes: 1 MiB }]
repeats: ${repeats}
expect: { downloads: { within: 1m } }`;
let browser: Browser;
let tab: Tab;

function fileWith(name: string, content: string): string {
  const path = join(directory, name);
  writeFileSync(path, content);
  return path;
}

beforeAll(async () => {
  const spec = { name: 'lab', bootstrap: 1, index: 0, peers: 1, grace: '20s' };
  await skep('up', fileWith('lab.json', JSON.stringify(spec)));
  const { stdout } = await skep('dashboard');
  browser = await startBrowser();
  tab = await Tab.open(browser, linkIn(stdout));
  await tab.sees('h1', 'All 2 nodes are well');
}, 180_000);

beforeEach(() => tab.page.keyboard.press('Escape'));
afterEach(() => expect(tab.problems).toEqual([]));

afterAll(async () => {
  await browser?.close();
  await skep('down', '-c', 'lab');
  rmSync(directory, { recursive: true, force: true });
});

it('takes the repeats from the text, unless the user has set the field', async () => {
  async function runsOf(opener: string, text: string, field?: string): Promise<string> {
    const count = (await tab.texts('.list small')).length;
    await tab.click(opener);
    await tab.fill('textarea', text);
    if (field) await tab.fill('[name=repeats]', field);
    await tab.confirm('Run it');
    await expect.poll(() => tab.texts('.list small')).toHaveLength(count + 1);
    return (await tab.texts('.list small'))[0]!;
  }
  await tab.click('Experiments');
  expect(await runsOf('Write your own', scenario(2))).toMatch(/^2 runs/);
  expect(await runsOf('Change and run', scenario(3))).toMatch(/^3 runs/);
  expect(await runsOf('Change and run', scenario(4), '1')).toMatch(/^1 run/);
});

it('keeps an edited scenario through Esc and a reload, and can restore the original', async () => {
  await tab.click('Experiments');
  await tab.click('Write your own');
  const original = await tab.valueIn('textarea');
  expect(original).toContain('my-study');
  await tab.fill('textarea', scenario(0));
  await tab.page.keyboard.press('Escape');
  await tab.click('leader-dies');
  expect(await tab.valueIn('textarea')).toContain('name: leader-dies');
  await tab.page.reload();
  await tab.click('Write your own');
  expect(await tab.valueIn('textarea')).toBe(scenario(0));
  await expect(tab.confirm('Run it')).rejects.toThrow('scenario:4:');
  expect(await tab.texts('.line-numbers')).toEqual(['1 2 3 4 5']);
  expect(await tab.flaws()).toEqual([]);

  await tab.click('Restore the original');
  expect(await tab.valueIn('textarea')).toBe(original);
  await tab.click('Bring back my changes');
  expect(await tab.valueIn('textarea')).toBe(scenario(0));
});

// Only Chromium lets a test drop files.
it.skipIf(isFirefox)('adds the good files of a drop, and names each bad one', async () => {
  mkdirSync(join(directory, 'photos'));
  const files = [
    fileWith('empty.bin', ''),
    fileWith('first.bin', 'one'),
    fileWith('broken.torrent', 'no torrent'),
    join(directory, 'photos'),
    fileWith('last.bin', 'two'),
  ];
  await tab.click('Files');
  await tab.sees('.result', 'The cluster has no files');
  const devTools = await tab.page.createCDPSession();
  const data = { files, items: [], dragOperationsMask: 1 };
  for (const type of ['dragEnter', 'dragOver', 'drop'] as const)
    await devTools.send('Input.dispatchDragEvent', { type, x: 700, y: 400, data });
  await expect.poll(() => tab.texts('.torrents .name')).toEqual(['first.bin', 'last.bin']);
  await tab.sees('.problem', /empty\.bin.* empty.*broken\.torrent.*photos.* folder/);
});

it('takes limits in the units of the command', async () => {
  await tab.click('Files');
  await tab.fill('.add input', `${fileWith('waggle.bin', 'three')}\n`);
  await tab.sees('dialog', 'waggle.bin');
  await tab.confirm('Share');
  await tab.sees('figcaption', 'waggle.bin');
  await tab.click('Limit');
  await tab.fill('[name=down]', '500k');
  await tab.fill('[name=up]', '2');
  await expect(tab.confirm('Apply')).rejects.toThrow('The minimum is 2K');
  await tab.fill('[name=up]', '2 MB');
  await tab.confirm('Apply');
  await tab.click('Limit');
  expect([await tab.valueIn('[name=down]'), await tab.valueIn('[name=up]')]).toEqual(['500 KiB/s', '2 MB/s']);
});

it('offers an index node for the search, and marks a result that was removed', async () => {
  await tab.sees('.search', 'no index node');
  expect(await tab.texts('.search button')).toEqual(['Add an index node']);
  await tab.click('Add an index node');
  await vi.waitFor(
    async () => {
      await tab.fill('[name=q]', 'waggle\n');
      expect(await tab.texts('.search li')).toEqual([expect.stringContaining('waggle.bin')]);
    },
    { timeout: 90_000, interval: 500 },
  );
  expect(await tab.texts('.search li')).not.toEqual([expect.stringContaining('removed')]);
  await tab.click('Remove');
  await tab.confirm('Remove it');
  await tab.sees('.search li', /waggle\.bin.*removed from this cluster/);
});
