/** Uses the page of `skep ui` in a real browser. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli, startCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { behindProxy, isFirefox, linkIn, savedFiles, startBrowser, Tab } from './browser.ts';

const offline = ['--host', '127.0.0.1', '--no-dht', '--no-lsd'];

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

// Only Chromium lets a test drag.
it.skipIf(isFirefox)(
  'shares a path only after it has shown the files, and ignores a stray drag',
  { timeout: 240_000 },
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'skep-ui-drag-'));
    const [state, folder] = [join(directory, 'state'), join(directory, 'downloads')];
    mkdirSync(join(folder, 'private'), { recursive: true });
    writeFileSync(join(folder, 'private/taxes.pdf'), 'income');
    writeFileSync(join(folder, '.hidden'), 'key');
    const browser = await startBrowser();
    onTestFinished(async () => {
      await Promise.all([browser.close(), runCli(['ui', '--stop'], state)]);
      rmSync(directory, { recursive: true, force: true });
    });
    await runCli(['ui', '--no-open', '--folder', folder, ...offline], state);
    const tab = await Tab.open(browser, linkIn((await runCli(['dashboard'], join(state, 'ui'))).stdout));
    const { page } = tab;
    const requests: string[] = [];
    page.on('request', (request) => {
      if (request.method() !== 'GET') requests.push(new URL(request.url()).pathname);
    });
    const devTools = await page.createCDPSession();
    async function dropFromOutside(text: string, files: string[] = []) {
      const data = { files, items: [{ mimeType: 'text/plain', data: text }], dragOperationsMask: 1 };
      for (const type of ['dragEnter', 'dragOver', 'drop'] as const)
        await devTools.send('Input.dispatchDragEvent', { type, x: 720, y: 450, data });
    }
    await tab.sees('.about', folder);
    requests.length = 0;

    const { x, y } = await page.$eval(
      '.about p',
      (line, path) => {
        const text = [...line.childNodes].find((node) => node.textContent!.endsWith(path)) as Text;
        getSelection()!.setBaseAndExtent(text, text.length - path.length, text, text.length);
        addEventListener('dragend', () => document.body.classList.add('dragged'));
        const { left, top, width, height } = getSelection()!.getRangeAt(0).getClientRects()[0]!;
        return { x: left + width / 2, y: top + height / 2 };
      },
      folder,
    );
    await page.mouse.move(x, y);
    await page.mouse.down();
    await page.mouse.move(x + 20, y + 20, { steps: 10 });
    await page.mouse.up();
    await page.waitForSelector('.dragged');

    await tab.click('Settings');
    await tab.sees('dialog', 'Download folder');
    await dropFromOutside(`magnet:?xt=urn:btih:${'a'.repeat(40)}`);
    await dropFromOutside('', [join(folder, '.hidden')]);
    await tab.confirm('Cancel');
    expect(requests).toEqual([]);

    await dropFromOutside(folder);
    await tab.sees('dialog', /2 files.*downloads\/\.hidden.*downloads\/private\/taxes\.pdf/);
    expect(await tab.flaws()).toEqual([]);
    // A second Enter must not share anything.
    await page.keyboard.press('Enter');
    await page.waitForSelector('dialog', { hidden: true });
    expect(requests).toEqual(['/v1/path-listings']);

    await tab.fill('.add input', `${join(folder, 'private')}\n`);
    await tab.sees('dialog', /1 file.*private\/taxes\.pdf/);
    await tab.confirm('Share');
    await tab.sees('.torrents tr', /private 100 %/);
    expect(await tab.valueIn('.add input')).toBe('');

    // The path of a .torrent file shares nothing of the user's, so it needs no question.
    const torrent = join(directory, 'key.torrent');
    await runCli(['torrent', 'create', join(folder, '.hidden'), '--output', torrent], state);
    await tab.fill('.add input', `${torrent}\n`);
    await tab.sees('.torrents tr', '.hidden');
    expect(tab.problems).toEqual([]);
  },
);
