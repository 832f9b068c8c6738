/**
 * `npm run screenshot` simulates the tutorial's scenario, and makes its plot and the README's moving picture from it. It
 * needs Chromium and ffmpeg. Each frame shows a fixed moment of a replay, so a slow computer gives the same picture.
 */

import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createApiClient } from '@skep/contract';
import type { Browser } from 'puppeteer-core';
import { readDaemonRecord } from 'skep/api/records';
import { runCli } from 'skep/testing';
import { linkIn, startBrowser, Tab } from './browser.ts';

const FRAMES_PER_SECOND = 5;
/** The parts of the replay, in its seconds. The healing is slow, because it is too quick to follow otherwise. */
const scenes = [
  { from: 1, to: 4.2, speed: 2 },
  { from: 4.2, to: 7, speed: 0.7 },
  { from: 7, to: 38, speed: 4 },
];
const docs = join(import.meta.dirname, '../../docs');
const scenario = /```yaml\n(name: cut\n.+?)```/s.exec(readFileSync(join(docs, 'tutorial.md'), 'utf8'))![1]!;
const state = mkdtempSync(join(tmpdir(), 'skep-screenshot-'));

async function skep(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCli(args, state, { SKEP_OFFLINE: '1' });
  if (code !== 0) throw new Error(stderr);
  return stdout;
}

async function plot(): Promise<void> {
  const { url, token } = readDaemonRecord(state)!;
  const api = createApiClient({ baseUrl: url, token, fetch });
  await api.createStudy({ body: { id: 'cut', runner: 'sim', seed: '1', scenario } });
  while ((await api.getStudy({ params: { study: 'cut' } })).state !== 'finished') await sleep(1_000);
  await skep('study', 'report', join(state, 'control-api/studies/results/cut'), '--figures', state);
  copyFileSync(join(state, 'completion.svg'), join(docs, 'cut.svg'));
}

async function film(browser: Browser, link: string): Promise<void> {
  const tab = await Tab.open(browser, `${link}&run=cut-2&t=0`);
  await tab.page.setViewport({ width: 1280, height: 900 });
  await tab.page.waitForSelector('.cell');
  const frames: Uint8Array[] = [];
  for (const { from, to, speed } of scenes) {
    for (let seconds = from; seconds < to; seconds += speed / FRAMES_PER_SECOND) {
      await tab.page.evaluate((t) => {
        location.hash = `run=cut-2&t=${t}`;
      }, seconds);
      await sleep(300);
      frames.push(await tab.page.screenshot());
    }
  }
  const filter = 'split[a][b];[a]palettegen=max_colors=64[palette];[b][palette]paletteuse=dither=none';
  const input = ['-v', 'error', '-framerate', String(FRAMES_PER_SECOND), '-f', 'image2pipe', '-i', '-'];
  execFileSync(
    'ffmpeg',
    [...input, '-lavfi', filter, '-final_delay', '250', '-y', join(docs, 'dashboard.gif')],
    {
      input: Buffer.concat(frames),
    },
  );
}

const browser = await startBrowser({ hasMotion: true });
try {
  await skep('up', '--bootstrap', '1', '--peers', '0');
  const link = linkIn(await skep('dashboard'));
  await plot();
  await film(browser, link);
} finally {
  await browser.close();
  await runCli(['down'], state);
  rmSync(state, { recursive: true, force: true });
}
