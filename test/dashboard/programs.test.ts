/** A cluster of programs in the dashboard and the terminal, live and as the replay of a run. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser } from 'puppeteer-core';
import { runCli } from 'skep/testing';
import { afterAll, expect, it } from 'vitest';
import { isFirefox, linkIn, startBrowser, Tab } from './browser.ts';

const RING_WORDS =
  /download|leech|seeder|torrent|copies|files|the data|elect|lease|heal|redeployment|DHT|\bring|\blead/i;
const directory = mkdtempSync(join(tmpdir(), 'skep-programs-'));
const skep = async (...args: string[]) => (await runCli(args, join(directory, 'state'))).stdout;
const linkTo = async (name: string) => linkIn(await skep('dashboard', '--cluster', name));
let browser: Browser | undefined;

const command = `echo '{"event":"hello"}'; echo '{"metrics":{"delayMs":1'$SKEP_INDEX',"open":7,"isFirst":'$((1 - SKEP_INDEX))'}}'
echo I am $SKEP_SLOT; exec bash -c 'while sleep 0.2; do echo hi >/dev/udp/app-1/9; done 2>/dev/null'`;
const cluster = { groups: { app: { count: 2, command } } };

afterAll(async () => {
  await browser?.close();
  for (const name of ['lab', 'store']) await skep('down', '--delete-disks', '--yes', '-c', name);
  await skep('down');
  rmSync(directory, { recursive: true, force: true });
});

it('shows the metrics and events of programs, and no downloads', { timeout: 240_000 }, async () => {
  writeFileSync(join(directory, 'lab.json'), JSON.stringify({ name: 'lab', ...cluster }));
  await skep('up', join(directory, 'lab.json'));
  const link = await linkTo('lab');
  browser = await startBrowser();
  const tab = await Tab.open(browser, link);
  async function seesPrograms() {
    await tab.sees('.figure', '10 ms to 11 ms on 2 nodes');
    await tab.sees('.feed li', 'app-2 reports: hello');
    await tab.click('app-2');
    await tab.sees('.facts', /Group app .*delayMs 11 ms open 7/);
    expect(await tab.page.$$('.reading')).toHaveLength(2);
    await tab.sees('.background', 'isFirst is 1 on app-1.');
    await tab.sees('.link title', /app-1 and app-2: [1-9].*\/s/);
    await tab.sees('.rows rect title', 'app-1: isFirst');
    await tab.sees('.log', 'I am app-2');
    expect((await tab.texts('body'))[0]).not.toMatch(RING_WORDS);
    for (const [width, value] of [
      [390, 'dark'],
      [1440, 'light'],
    ] as const) {
      await tab.page.setViewport({ width, height: 900 });
      if (!isFirefox) await tab.page.emulateMediaFeatures([{ name: 'prefers-color-scheme', value }]);
      await expect
        .poll(async () => [...(await tab.flaws()), ...tab.problems], { timeout: 20_000 })
        .toEqual([]);
    }
  }
  await seesPrograms();
  const table = await skep('nodes');
  expect(table).toMatch(/^app-2 .* app +ready +1 +\d+% of .* delayMs 11 ms, open 7, isFirst 0, sentBytes /m);
  expect(table + (await skep('status')).replace(/^dashboard.*/m, '')).not.toMatch(RING_WORDS);
  expect(await skep('events')).not.toMatch(RING_WORDS);
  await tab.click('Stop');
  await tab.click('Stop it');
  await tab.sees('h1', 'app-2 is stopped on request.');
  await tab.click('app-2');
  await tab.sees('.card', 'It stays down until someone starts it.');
  await tab.click('Start');
  await tab.sees('h1', 'All 2 programs run.');
  await tab.click('Kill');
  await tab.sees('dialog', 'It stays down until you restart it.');
  await tab.click('Kill it');
  await tab.sees('h1', 'app-2 is down by a fault.');
  await skep('fault', '{kind: restart, nodes: app-2, disk: keep}');
  await tab.sees('h1', 'All 2 programs run.');
  await tab.sees('.link title', /[1-9].*\/s/);
  await skep('fault', '{kind: partition, nodes: app-2, for: 5m}');
  await tab.sees('h1', 'app-2 is cut off.');
  await tab.sees('.rows rect title', 'app-2: cut off');
  await tab.sees('.overlay text', 'cut off, delayMs');
  const overflowing = await tab.page.$eval('.overlay svg', (svg) => {
    const frame = svg.getBoundingClientRect();
    const labels = [...svg.querySelectorAll('text')].filter((label) => {
      const { left, right } = label.getBoundingClientRect();
      return left < frame.left || right > frame.right;
    });
    return labels.map((label) => label.textContent);
  });
  expect(overflowing).toEqual([]);
  await skep('fault', '{kind: degrade, nodes: app, with: app, lossRate: 100%, for: 5m}');
  await tab.sees('h1', 'app-1 and app-2 are cut off.');
  await tab.sees('.rows rect title', 'app-1: cut off from each other');
  await tab.sees('.feed li', 'app-1, app-2 were cut off from each other');

  const scenario = {
    name: 'apps',
    cluster,
    for: '10s',
    timeline: [{ at: '3s', fault: { kind: 'partition', nodes: 'app-2', for: '7s' } }],
    expect: { metrics: [{ metric: 'app.open', atLeast: 8, holds: 'atEnd' }] },
  };
  await fetch(new URL('/v1/studies', link), {
    method: 'POST',
    headers: {
      authorization: `Bearer ${readFileSync(join(directory, 'state/admin-token'), 'utf8').trim()}`,
      'content-type': 'application/json',
    },
    body: JSON.stringify({ scenario: JSON.stringify(scenario), runner: 'process' }),
  });
  await tab.click('Experiments');
  await tab.sees('.verdict', 'The run failed.');
  await tab.click('Seed 1');
  await tab.sees('.which', 'Replay: apps');
  const goTo = (seconds: number) =>
    tab.page.evaluate((t) => (location.hash = `${location.hash.replace(/&?t=[\d.]+/, '')}&t=${t}`), seconds);
  await tab.click('Pause');
  await goTo(2.9);
  await seesPrograms();
  await tab.page.select('.deck select:not(.speed)', 'open');
  await tab.sees('.figure', '7 on 2 nodes');
  await goTo(600);
  await tab.sees('h1', 'The expectation “app.open” is broken.');
  await goTo(9.5);
  await tab.page.waitForSelector('.link.cut');
});

it('shows a running update, and the node that is not ready', { timeout: 240_000 }, async () => {
  await skep('down', '--delete-disks', '--yes', '-c', 'lab');
  const file = join(directory, 'store.json');
  const up = (prefix: string) => {
    const db = {
      count: 3,
      command: `${prefix} exec sleep 1d`,
      ready: { command: 'test ! -e $SKEP_DATA/sick', within: '1h' },
      minReady: '1s',
    };
    writeFileSync(file, JSON.stringify({ name: 'store', groups: { db } }));
    return skep('up', file);
  };
  browser ??= await startBrowser();
  await up('');
  const tab = await Tab.open(browser, await linkTo('store'));
  const updated = up('[ $SKEP_SLOT = db-2 ] && touch $SKEP_DATA/sick;');
  await tab.sees('h2', /Rolling update \d is running/);
  await tab.sees('[aria-label="Rolling update"]', /1 of 3 nodes are updated. db-2@1 .*exit code 1/);
  await tab.sees('h1', 'db-2');
  expect((await tab.texts('body'))[0]).not.toContain('--outdated');
  await skep('exec', 'db-2', '--', 'sh', '-c', 'rm $SKEP_DATA/sick');
  await updated;
  await tab.sees('h1', 'All 3 programs run.');
});

it('names the disks, and asks before it empties or deletes one', { timeout: 240_000 }, async () => {
  await skep('down', '--delete-disks', '--yes', '-c', 'store');
  const file = join(directory, 'lab.json');
  writeFileSync(
    file,
    JSON.stringify({ name: 'lab', groups: { db: { count: 2, command: 'exec sleep 1d' } } }),
  );
  browser ??= await startBrowser();
  await skep('up', file);
  const tab = await Tab.open(browser, await linkTo('lab'));
  const files = () => skep('exec', 'db-1', 'ls $SKEP_DATA');
  await skep('exec', 'db-1', 'touch $SKEP_DATA/precious');
  await tab.click('db-1');
  await tab.click('Restart');
  await (await tab.page.waitForSelector('select[name=disk]'))!.select('lose');
  await tab.click('Restart it');
  await tab.sees('dialog', /deletes all data on the disk of db-1 \(/);
  expect(await files()).toBe('precious\n');
  await tab.confirm('Empty it');
  await expect.poll(files, { timeout: 60_000, interval: 500 }).toBe('');

  for (const [choice, left] of [
    ['keep', 2],
    ['delete', 0],
  ] as const) {
    await skep('up', file);
    const own = await Tab.open(browser, await linkTo('lab'));
    await own.click('More');
    await own.click('Delete the cluster');
    await own.sees('dialog', /disks of db-1 \(.*db-2 \(/);
    if (choice === 'delete') await own.page.select('select[name=disks]', choice);
    await own.fill('input[name=name]', 'lab');
    await own.confirm('Delete it');
    await expect.poll(() => skep('status'), { timeout: 60_000, interval: 500 }).toContain('No clusters.');
    expect(JSON.parse(await skep('disks', '--json'))).toHaveLength(left);
  }
});
