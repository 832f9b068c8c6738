/** Uses the page of `skep ui` in a real browser. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli, startCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { behindProxy, linkIn, savedFiles, startBrowser, Tab } from './browser.ts';

it('downloads a pasted magnet link, and saves the file through the browser, behind a reverse proxy', {
  timeout: 120_000,
}, async () => {
  const directory = mkdtempSync(join(tmpdir(), 'skep-ui-page-'));
  const [state, saved, folder] = ['state', 'saved', 'downloads'].map((name) => join(directory, name)) as [
    string,
    string,
    string,
  ];
  const content = randomBytes(2_000_000);
  mkdirSync(saved);
  writeFileSync(join(directory, 'film.bin'), content);
  const offline = ['--host', '127.0.0.1', '--no-dht', '--no-lsd'];
  const seed = startCli(['seed', join(directory, 'film.bin'), ...offline, '--json'], state);
  const browser = await startBrowser({ downloads: saved });
  onTestFinished(async () => {
    seed.child.kill();
    await Promise.all([browser.close(), runCli(['ui', '--stop'], state), seed.finished]);
    rmSync(directory, { recursive: true, force: true });
  });
  await runCli(['ui', '--no-open', '--folder', folder, ...offline], state);
  const { stdout } = await runCli(['dashboard'], join(state, 'ui'));
  const { link, strays } = await behindProxy(linkIn(stdout));
  const tab = await Tab.open(browser, link);
  await tab.sees('.result', 'No files yet');
  expect(await tab.texts('.top nav')).toEqual([]);

  await tab.fill('.add input', 'film\n');
  await tab.sees('.problem', 'Enter a magnet link');
  await tab.fill('.add input', `${JSON.parse(await seed.line()).magnet}\n`);
  await tab.sees('.torrents tr', /film\.bin 100 %.*complete/);
  expect(readFileSync(join(folder, 'film.bin'))).toEqual(content);
  await tab.sees('.detail tr', /film\.bin 100 %/);
  await tab.click('Save a copy');
  await vi.waitFor(() => expect(savedFiles(saved)).toEqual([content]), { timeout: 30_000 });
  await tab.confirm('Close');

  rmSync(join(folder, 'film.bin'));
  await tab.sees('.torrents tr', 'waits for its files');
  await tab.click('Download again');
  await tab.sees('.torrents tr', /100 %.*complete/);
  expect(readFileSync(join(folder, 'film.bin'))).toEqual(content);

  await tab.fill('.add input', '~/no-such-skep-file\n');
  await tab.sees('.problem', join(homedir(), 'no-such-skep-file'));

  await tab.click('Settings');
  await tab.fill('[name=up]', '500000');
  await tab.confirm('Apply');
  await tab.sees('.about', 'Sends at most 488 KiB/s');
  await tab.page.setViewport({ width: 390, height: 800 });
  expect([...(await tab.flaws()), ...tab.problems]).toEqual([]);

  const docs = await Tab.open(browser, new URL('docs', link).href);
  await (await docs.page.waitForSelector('.opblock-get .opblock-summary-control'))!.click();
  await docs.click('Try it out');
  await docs.click('Execute');
  await docs.sees('.request-url', '/skep/');
  expect(strays).toEqual([]);

  await runCli(['ui', '--stop'], state);
  await tab.sees('.lost', 'The connection is lost.');
});
