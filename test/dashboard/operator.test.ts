/** What an operator of a cluster of programs sees in the dashboard, compared with the commands. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Browser } from 'puppeteer-core';
import { runCli } from 'skep/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { linkIn, startBrowser, Tab } from './browser.ts';

const directory = mkdtempSync(join(tmpdir(), 'skep-operator-'));
const skep = (...args: string[]) => runCli(args, join(directory, 'state'));
const COUNTING = 'seq -f "old %g" 300; while sleep 0.2; do echo tick $((i += 1)); done';
let browser: Browser;
let link: string;
let tab: Tab;

function up(command: string) {
  const file = join(directory, 'store.json');
  const db = { count: 3, command, minReady: '1s' };
  writeFileSync(file, JSON.stringify({ name: 'store', groups: { db } }));
  return skep('up', file);
}

beforeAll(async () => {
  await up(COUNTING);
  link = linkIn((await skep('dashboard')).stdout);
  browser = await startBrowser();
  tab = await Tab.open(browser, link);
}, 240_000);

afterAll(async () => {
  await browser?.close();
  await skep('down', '--delete-disks', '--yes');
  rmSync(directory, { recursive: true, force: true });
});

describe('an operator’s page', { timeout: 240_000 }, () => {
  it('has a log that fills the window, stays where the reader is, and can be searched', async () => {
    await tab.click('db-1');
    await tab.click('Fill the window');
    await tab.sees('dialog .log', /skep: program-started .* tick/);
    const { width, height } = (await (await tab.page.$('dialog .log'))!.boundingBox())!;
    expect(Math.min(width / 1440, height / 900)).toBeGreaterThan(0.7);
    await tab.page.$eval('dialog .log', (log) => log.scrollTo(0, 100));
    await tab.sees('dialog button', 'Go to the end');
    const held = await tab.texts('dialog .log');
    await sleep(2_500);
    expect(await tab.page.$eval('dialog .log', (log) => log.scrollTop)).toBe(100);
    await tab.click('Go to the end');
    await expect.poll(() => tab.texts('dialog .log')).not.toEqual(held);
    await tab.fill('dialog [type=search]', 'OLD 299\n');
    await tab.sees('dialog .log', /^[\d:.]+ old 299$/);
    expect(await tab.flaws()).toEqual([]);
    await tab.confirm('Close');
  });

  it('offers the actions of the role, with the warnings of the commands', async () => {
    const { token } = JSON.parse(
      (await skep('tokens', 'create', 'bob', '--role', 'operator', '--json')).stdout,
    );
    const own = await Tab.open(browser, `${new URL(link).origin}/#token=${token}`, { isPrivate: true });
    await own.click('db-3');
    await own.sees('.card button', 'Stop');
    expect(await own.texts('.toolbar button, .card .btn')).toEqual(['Stop', 'Restart in turn', 'Redeploy']);
    await own.click('Stop');
    await own.confirm('Stop it');
    await own.click('db-2');
    await own.click('Stop');
    const warning = await own.sees('.warning', 'With db-2, 2 of 3 nodes of db are down.');
    await own.confirm('Leave it');
    await own.page.close();

    for (const action of ['Kill', 'Remove', 'Redeploy']) {
      await tab.page.evaluate(() => (location.hash = 'node=db-2'));
      await tab.sees('.card h2', 'db-2');
      await tab.click(action);
      if (action === 'Redeploy') await tab.page.click('[name=force]');
      await tab.sees('.warning', warning);
      await tab.confirm('Leave it');
    }
    expect((await skep('fault', '{kind: pause, nodes: db-2, for: 1s}')).stderr).toContain(warning);
    expect((await skep('nodes', 'stop', 'db-2')).stderr).toContain(warning);
    await skep('nodes', 'start', 'db');
  });

  it('redeploys a node in a rolling update', async () => {
    await tab.click('Redeploy');
    await tab.confirm('Redeploy it');
    await tab.sees('.mark text', 'Rolling update 1 is complete');
  });

  it('quotes the line that explains a failed update, as the command does', async () => {
    const { stderr } = await up('echo "no flag -x"; echo Usage:; seq -f "  --flag-%g" 12; exit 2');
    const quote = 'Its log has the line “no flag -x”.';
    expect(stderr).toContain(quote);
    await tab.sees('h1', 'Rolling update 2 has failed.');
    await tab.sees('.background', quote);
    await tab.sees('.side > :first-child', quote);
    await tab.sees('.mark text', 'Rolling update 2 has failed');
    await tab.click('Log of db-');
    await tab.sees('dialog .log', 'no flag -x');
    await tab.confirm('Close');
  });

  it('says that it has lost its server, and comes back with it', async () => {
    await tab.click('Experiments');
    await skep('down', '--delete-disks', '--yes');
    await tab.sees('.lost', 'The connection is lost.');
    await up(COUNTING);
    await tab.click('Cluster');
    await tab.sees('h1', 'All 3 programs run.');
    expect([...(await tab.texts('.lost')), ...tab.problems]).toEqual([]);
  });
});
