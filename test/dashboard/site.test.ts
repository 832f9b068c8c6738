/** Builds the site as the release does, and uses it in a browser. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { extname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { startBrowser, Tab } from './browser.ts';

const root = join(import.meta.dirname, '../..');
const types: Record<string, string> = { '.html': 'text/html', '.js': 'text/javascript', '.css': 'text/css' };
const env = {
  SITE_BASE: '/skep',
  GITHUB_SERVER_URL: 'https://git.example',
  GITHUB_REPOSITORY: 'a/b',
  GITHUB_SHA: 'c',
};

it('the site has search, source links and the playground under a base path', {
  timeout: 600_000,
}, async () => {
  await promisify(execFile)('npm', ['run', 'site'], { cwd: root, env: { ...process.env, ...env } });
  const server = createServer(async ({ url }, response) => {
    const path = url!.replace(/^\/skep/, 'site/dist').replace(/\/$/, '/index.html');
    const body = await readFile(join(root, path)).catch(() => undefined);
    response.writeHead(body ? 200 : 404, { 'content-type': types[extname(path)] ?? 'text/plain' }).end(body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const browser = await startBrowser();
  onTestFinished(() => browser.close());
  const tab = await Tab.open(browser, `http://127.0.0.1:${(server.address() as AddressInfo).port}/skep/`);
  await tab.page.waitForSelector('a[href="https://git.example/a/b/blob/c/LICENSE"]');

  // The button works only once Vue has taken over the page.
  await tab.page.waitForSelector('.VPDocOutlineItem a');
  await tab.page.setViewport({ width: 1_440, height: 900 });
  const rightOf = (selector: string) =>
    tab.page.$eval(selector, (found) => found.getBoundingClientRect().right);
  expect(await rightOf('.VPSidebarItem')).toBeLessThanOrEqual(await rightOf('.VPSidebar'));
  await tab.click('Search');
  await tab.fill('#localsearch-input', 'createMetainfo');
  await tab.page.locator('.result[href*="/metainfo.html#createmetainfo"]').click();
  await tab.sees('h1', '@skep/p2p-core/metainfo');

  await Promise.all([tab.page.waitForNavigation(), tab.click('Playground')]);
  await tab.sees('body', 'How a file spreads');
  expect(tab.problems).toEqual([]);
});
