/** Drives the dashboard in Debian's Chromium, or with SKEP_BROWSER=firefox in its Firefox. */

import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type axe from 'axe-core';
import { type Browser, type ElementHandle, launch, type Page } from 'puppeteer-core';

export const isFirefox = process.env.SKEP_BROWSER === 'firefox';
const executablePath = isFirefox ? '/usr/bin/firefox-esr' : join(import.meta.dirname, 'chromium.py');
/** On a busy computer, the playground can need a minute to simulate up to the moment of a link. */
const TIMEOUT = 150_000;

/** Reduced motion saves the processor time of the moving dots. */
export function startBrowser({ hasMotion = false, downloads = '' } = {}): Promise<Browser> {
  return launch(
    isFirefox
      ? {
          browser: 'firefox',
          executablePath,
          extraPrefsFirefox: {
            'ui.prefersReducedMotion': Number(!hasMotion),
            'browser.download.folderList': 2,
            'browser.download.dir': downloads,
          },
        }
      : {
          executablePath,
          args: ['--no-sandbox', '--disable-gpu', ...(hasMotion ? [] : ['--force-prefers-reduced-motion'])],
          ...(downloads && { downloadBehavior: { policy: 'allow', downloadPath: downloads } }),
        },
  );
}

export class Tab {
  readonly page: Page;
  /** Uncaught errors, and requests to other origins. */
  readonly problems: string[] = [];

  private constructor(page: Page) {
    this.page = page;
  }

  /** With `isPrivate`, the tab shares no tokens with the others. */
  static async open(browser: Browser, url: string, { isPrivate = false } = {}): Promise<Tab> {
    const page = await (isPrivate ? await browser.createBrowserContext() : browser).newPage();
    const tab = new Tab(page);
    page.setDefaultTimeout(TIMEOUT);
    page.on('pageerror', (error) => tab.problems.push(String(error)));
    page.on('request', (request) => {
      const isOwn = request.url().startsWith(new URL(url).origin) || /^(data|blob|file):/.test(request.url());
      if (!isOwn) tab.problems.push(`A request left the origin: ${request.url()}`);
    });
    await page.setViewport({ width: 1440, height: 900 });
    await page.goto(url, { waitUntil: 'domcontentloaded' });
    return tab;
  }

  /** The visible text of each matching element, with ordinary spaces. */
  texts(selector: string): Promise<string[]> {
    return this.page.$$eval(selector, (all) =>
      all.map((each) => ((each as HTMLElement).innerText || each.textContent).replace(/\s+/g, ' ').trim()),
    );
  }

  /** Waits until a matching element shows the text, and returns that element's whole text. */
  async sees(selector: string, pattern: RegExp | string): Promise<string> {
    for (const endMs = Date.now() + TIMEOUT; ; await new Promise((next) => setTimeout(next, 200))) {
      const texts = await this.texts(selector);
      const found = texts.find((text) =>
        typeof pattern === 'string' ? text.includes(pattern) : pattern.test(text),
      );
      if (found !== undefined) return found;
      if (Date.now() < endMs) continue;
      const hints = [...(await this.texts('.problem, .notice')), ...this.problems];
      throw new Error(`${selector} does not show ${pattern}, but: ${[...texts, ...hints].join(' | ')}`);
    }
  }

  /** Clicks the button with this name, or else one whose name starts with it. While a dialog is open, only its buttons count. */
  async click(name: string): Promise<void> {
    const found = await this.page.waitForFunction(
      (wanted) => {
        const all = [...(document.querySelector('dialog') ?? document).querySelectorAll('button, a')];
        const nameOf = (each: Element) => each.getAttribute('aria-label') ?? each.textContent;
        return (
          all.find((each) => nameOf(each) === wanted) ?? all.find((each) => nameOf(each).startsWith(wanted))
        );
      },
      { polling: 100 },
      name,
    );
    await (found as ElementHandle<Element>).click();
  }

  /** Clicks a dialog's button, and waits until the dialog has closed. */
  async confirm(name: string): Promise<void> {
    await this.click(name);
    await this.page.waitForFunction(
      () => !document.querySelector('dialog') || document.querySelector('dialog .problem'),
      { polling: 100 },
    );
    const [problem] = await this.texts('dialog .problem');
    if (problem) throw new Error(problem);
  }

  async fill(selector: string, text: string): Promise<void> {
    const field = (await this.page.waitForSelector(selector))!;
    await field.evaluate((input) => (input as HTMLInputElement).select());
    await field.type(text);
  }

  async valueIn(selector: string): Promise<string> {
    const field = (await this.page.waitForSelector(selector))!;
    return field.evaluate((input) => (input as HTMLInputElement).value);
  }

  /** Lists axe's violations, and a page that is wider than its window. */
  async flaws(): Promise<string[]> {
    if (!(await this.page.evaluate(() => 'axe' in window)))
      await this.page.evaluate(
        readFileSync(fileURLToPath(import.meta.resolve('axe-core/axe.min.js')), 'utf8'),
      );
    return this.page.evaluate(async () => {
      const { violations } = await (window as unknown as { axe: typeof axe }).axe.run({
        resultTypes: ['violations'],
      });
      const { scrollWidth, clientWidth } = document.documentElement;
      return [
        ...violations.flatMap(({ id, nodes }) => nodes.map(({ target }) => `${id}: ${target}`)),
        ...(scrollWidth > clientWidth ? [`The page is ${scrollWidth} px wide.`] : []),
      ];
    });
  }
}

/** Serves the page of `link` under /skep/, as a reverse proxy does. `strays` lists the requests for other paths. */
export async function behindProxy(link: string) {
  const { origin, hash } = new URL(link);
  const strays: string[] = [];
  const server = createServer((incoming, outgoing) => {
    const { url = '', method, headers } = incoming;
    if (!url.startsWith('/skep/')) {
      if (url !== '/favicon.ico') strays.push(url);
      return outgoing.writeHead(404).end();
    }
    const forwarded = request(origin + url.slice('/skep'.length), { method, headers }, (answer) =>
      answer.pipe(outgoing.writeHead(answer.statusCode!, answer.headers)),
    );
    return incoming
      .pipe(forwarded)
      .on('error', () => (outgoing.headersSent ? outgoing.destroy() : outgoing.writeHead(502).end()));
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return { link: `http://127.0.0.1:${(server.address() as AddressInfo).port}/skep/${hash}`, strays };
}

/** The content of each file in the browser's download folder. */
export const savedFiles = (folder: string): Buffer[] =>
  readdirSync(folder).map((name) => readFileSync(join(folder, name)));

/** The dashboard's link in the output of `skep dashboard`, or of another command in a terminal. */
export const linkIn = (output: string): string => /http:\S+#token=\S+/.exec(output)![0];
