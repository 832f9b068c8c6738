/** `npm run screenshot` makes the README's picture. It kills the leader of a real cluster, and needs Chromium. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runCli } from 'skep/testing';
import { linkIn, startBrowser, Tab } from './browser.ts';

const PEERS = 19;
const directory = mkdtempSync(join(tmpdir(), 'skep-screenshot-'));
const [state, spec, film] = [
  join(directory, 'state'),
  join(directory, 'spec.json'),
  join(directory, 'lecture-07.mp4'),
];
const rates = { uploadBytesPerSecond: 600_000, downloadBytesPerSecond: 400_000 };
const patience = { graceMs: 20_000, leaseMs: 10_000 };
writeFileSync(
  spec,
  JSON.stringify({
    name: 'lecture',
    bootstrap: 5,
    index: 2,
    peers: PEERS,
    network: {},
    ...rates,
    ...patience,
  }),
);
writeFileSync(film, randomBytes(20_000_000));

const browser = await startBrowser({ hasMotion: true });
try {
  const { stdout, stderr } = await runCli(['up', spec, '--timeout', '180'], state, { SKEP_OFFLINE: '1' });
  if (stdout === '') throw new Error(stderr);
  const tab = await Tab.open(browser, linkIn(stdout));
  await tab.click('Files');
  await tab.fill('.add input', `${film}\n`);
  // The peers join the download in groups, so that their cells differ.
  for (const count of [2, 4, 7, 10, 13, 16, PEERS]) {
    await tab.click('Choose peers');
    await tab.fill('[name=leeches]', Array.from({ length: count }, (_, place) => `peer-${place + 1}`).join());
    await tab.confirm('Apply');
    await sleep(1_500);
  }
  await tab.click('Cluster');
  await sleep(4_000);
  await tab.click('Kill the leader');
  await tab.confirm('Kill it');
  await tab.sees('.card h2', 'Healed');
  await sleep(4_000);
  // Go back to the moment at which the replacement was starting.
  await tab.page.locator('::-p-text(A new machine runs)').click();
  await tab.page.mouse.move(0, 0);
  await tab.click('Range');
  await tab.page.evaluate(() => (document.activeElement as HTMLElement).blur());
  await sleep(1_000);
  await tab.page.screenshot({ path: join(import.meta.dirname, '../../docs/dashboard.png') });
} finally {
  await browser.close();
  await runCli(['down', 'lecture'], state);
  rmSync(directory, { recursive: true, force: true });
}
