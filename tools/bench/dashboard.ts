/** Measures the dashboard's budgets in Chromium, with 1,000 nodes that report every 4 s, and then with 200 peers. */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { gzipSync } from 'node:zlib';
import { buildDashboard } from '@skep/dashboard';
import { startBrowser, Tab } from '../../test/dashboard/browser.ts';
import { measureFrames, metricsOf, ROUND_MS, startLargeCluster } from '../../test/dashboard/large-cluster.ts';
import { measurePictures } from './dashboard/pictures.ts';

const { values } = parseArgs({ options: { minutes: { type: 'string', default: '1' } } });
const minutes = Number(values.minutes);
if (!Number.isInteger(minutes)) throw new Error(`--minutes takes a whole number, not ${values.minutes}`);

const cluster = await startLargeCluster();
const browser = await startBrowser({ hasMotion: true });
try {
  console.log(`size: ${(gzipSync(await buildDashboard()).length / 1_000).toFixed(1)} kB`);
  const firstPicturesMs: number[] = [];
  for (let round = 0; round < 5; round++) {
    // A private tab has its own process, and no cache or session.
    const { page } = await Tab.open(browser, await cluster.link(), { isPrivate: true });
    const drawn = await page.waitForFunction(
      () => document.querySelector('.picture canvas') && performance.now(),
    );
    firstPicturesMs.push(Math.round((await drawn.jsonValue())!));
    await page.browserContext().close();
  }
  console.log(`first picture: ${firstPicturesMs.join(', ')} ms (budget: 1,000)`);

  const tab = await Tab.open(browser, await cluster.link());
  await tab.sees('h1', 'nodes are well');
  for (const [name, ms] of Object.entries(await measureFrames(tab)))
    console.log(`${name.replace('Ms', '')}: ${ms.toFixed(1)} ms of script per frame (budget: 8)`);

  const metric = await metricsOf(tab.page);
  let peakBytes = 0;
  for (let minute = 1; minute <= minutes; minute++) {
    for (let round = 0; round < 60_000 / ROUND_MS; round++) {
      await Promise.all([cluster.reportAll(), sleep(ROUND_MS)]);
      peakBytes = Math.max(peakBytes, await metric('JSHeapUsedSize'));
    }
    if (minute % 5 === 0 || minute === minutes)
      console.log(`heap until minute ${minute}: at most ${Math.round(peakBytes / 1e6)} MB (budget: 150)`);
  }
  // The figures mean nothing if the page has stopped following the cluster.
  const problems = [...tab.problems, ...(await tab.texts('.lost'))];
  if (problems.length > 0) throw new Error(problems.join('\n'));
  await tab.page.close();
  await measurePictures(browser);
} finally {
  await browser.close();
  await cluster.close();
}
