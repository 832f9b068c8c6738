/** The link that `skep run` and `skep hunt` print in a terminal. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import type { Browser } from 'puppeteer-core';
import { shim } from 'skep/testing';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { studyBench } from '../../cli/src/testing/study-bench.ts';
import { expectNothingLeft } from '../cli/leftovers.ts';
import { linkIn, startBrowser, Tab } from './browser.ts';

const SECRET = 'the-password-in-env';
const CTRL_C = '\x03';
/** Until the browser has drawn this line, its text has no space after the time. */
const FAULT_LINE = /\d app-2 was paused/;
/** A run fails when the test creates the file `lose-RUN`, so the page has all the time that it needs. */
const program = (folder: string) => `while sleep 0.2; do
  lost=0; [ -e "${folder}/lose-$RUN" ] && lost=3
  echo '{"metrics": {"lost": '$lost'}}'
done`;
const scenario = {
  name: 'apps',
  for: '3m',
  failFast: true,
  cluster: { groups: { app: { count: 2, command: 'sh app.sh', env: { PASSWORD: SECRET, RUN: 'r1' } } } },
  timeline: [{ at: '2s', fault: { kind: 'pause', nodes: 'app-2', for: '1s' } }],
  expect: { metrics: [{ metric: 'app.lost', atMost: 0, holds: 'always' }] },
};

let browser: Browser;
beforeAll(async () => {
  browser = await startBrowser();
});
afterAll(() => browser.close());

/** Starts the command in a terminal, and opens its link. */
async function follow(args: string, changes = {}, { bench = studyBench(), target = 'study.yaml' } = {}) {
  const { root, at, file, read, skep } = bench;
  writeFileSync(file, JSON.stringify({ ...scenario, ...changes }));
  writeFileSync(at('app.sh'), program(root));
  mkdirSync(at('tmp'), { recursive: true });
  const command = `echo $$ >pid; exec '${process.execPath}' '${shim}' ${args} ${target} --runner process`;
  const env = { ...process.env, SKEP_STATE: at('state'), TMPDIR: at('tmp') };
  const terminal = spawn('script', ['-qec', command, '/dev/null'], { cwd: root, env });
  const closed = once(terminal, 'close');
  onTestFinished(() => void terminal.kill());
  let said = '';
  terminal.stdout.on('data', (text) => (said += text));
  await expect.poll(() => said, { timeout: 60_000 }).toMatch(/Watch the \w+: \S+\s/);
  const tab = await Tab.open(browser, linkIn(said));
  onTestFinished(() => tab.page.close());
  return {
    tab,
    bench,
    closed,
    skep,
    said: () => said,
    fail: (run: number) => writeFileSync(at(`lose-r${run}`), ''),
    interrupt: () => terminal.stdin.write(CTRL_C),
    kill: () => process.kill(Number(read('pid')), 'SIGKILL'),
    expectNoLeftovers: () => expectNothingLeft(at('tmp'), 60_000),
  };
}

async function reportIn({ page }: Tab): Promise<string> {
  const frame = await page.waitForSelector('iframe');
  return frame!.evaluate((each) => each.srcdoc);
}

describe('the link', { timeout: 240_000 }, () => {
  it('follows a failing run to its verdict, and keeps the report and the replay', async () => {
    const { tab, closed, fail } = await follow('run');
    const liveFault = await tab.sees('.side li:has(time)', FAULT_LINE);
    fail(1);
    expect(await closed).toEqual([1, null]);
    await tab.sees('h1', 'The run apps failed.');
    await tab.sees('.verdict', /app.lost.* 3 /);
    expect(await reportIn(tab)).toContain('app.lost');
    // A click on a link to a file would replace the report with the browser's error page.
    expect(await reportIn(tab)).not.toMatch(/<a [^>]*href/);
    await tab.click('Replay');
    // The replay has the times of the bundle, and so those of the terminal and the report.
    await tab.sees('.side li:has(time)', liveFault);
    expect(tab.problems).toEqual([]);
  });

  it('follows a study with two jobs, and gives away no secret', async () => {
    const { tab, closed, fail, said } = await follow('run --jobs 2', {
      vary: { 'cluster.groups.app.env.RUN': ['r1', 'r2'] },
      repeats: 1,
    });
    await tab.sees('.verdict', '2 running');
    await tab.click('Watch');
    await tab.sees('h1', 'All 2 programs run.');
    await tab.click('All runs');
    fail(1);
    await tab.sees('tr', /seed 1 failed/);
    expect(await tab.flaws()).toEqual([]);

    const link = new URL(linkIn(said()));
    const headers = { authorization: `Bearer ${new URLSearchParams(link.hash.slice(1)).get('token')}` };
    const ask = (path: string, init = {}) => fetch(new URL(`v1/${path}`, link), { headers, ...init });
    for (const path of ['clusters/2', 'runs/1', 'runs/1/events', 'runs/1/report', 'runs/1/logs/app-1']) {
      const response = await ask(path);
      expect(response.status, path).toBe(200);
      expect(await response.text()).not.toContain(SECRET);
      expect((await ask(path, { headers: {} })).status).toBe(401);
    }
    expect((await ask('clusters/2', { method: 'DELETE' })).status).toBe(403);
    for (const path of ['runs/1/scenario.yaml', 'runs/1/logs/..%2Fscenario.yaml', 'viewer-token'])
      expect((await ask(path)).status, path).toBe(404);

    await tab.click('Report');
    expect(await reportIn(tab)).toContain('app.lost');
    fail(2);
    await closed;
    await tab.sees('h1', 'The study apps failed.');
    await tab.sees('.verdict', 'app.lost');
    expect(await reportIn(tab)).not.toContain(SECRET);
    expect(said().match(/#token=/g)).toHaveLength(1);
    expect(tab.problems).toEqual([]);
  });

  it('lists the runs that a study reuses', async () => {
    const changes = { vary: { 'cluster.groups.app.env.RUN': ['r1', 'r2'] }, repeats: 1 };
    const first = await follow('run --jobs 1', changes);
    first.fail(1);
    await first.tab.sees('tr', /seed 1 failed/);
    first.interrupt();
    await first.closed;
    const [, target] = /at a time, in (\S+)/.exec(first.said())!;
    const { tab, fail, closed } = await follow('run', changes, { bench: first.bench, target });
    await tab.sees('.verdict', /1\srun has ended, 1 running/);
    await tab.click('Report');
    expect(await reportIn(tab)).toContain('app.lost');
    fail(2);
    await closed;
  });

  it('shows the faults and the finding of a hunt', async () => {
    const hunt = { nodes: 'app', faults: ['pause'], longest: '3s' };
    const { tab, closed, fail, interrupt } = await follow('hunt --jobs 1', {
      hunt,
      recovery: '1s',
      for: undefined,
      timeline: undefined,
    });
    await tab.sees('tr', /running.*pause/);
    fail(1);
    await tab.sees('p', /Finding:.*app.lost/);
    interrupt();
    await closed;
    await tab.sees('h1', 'The hunt apps found a failure.');
    expect(await reportIn(tab)).toContain('app.lost');
  });

  it('shows the verdict, the past faults and the past metrics of a kept cluster', async () => {
    const { tab, closed, fail, said, skep } = await follow('run --keep');
    onTestFinished(async () => void (await skep('down')));
    const fault = await tab.sees('.side li:has(time)', FAULT_LINE);
    fail(1);
    await closed;
    await tab.sees('h1', 'The run apps failed.');
    await tab.page.goto(linkIn(said().split('is still running')[1]!));
    await tab.sees('h1', 'The run failed.');
    await tab.sees('.side li:has(time)', fault);
    await tab.page.evaluate(() => {
      location.hash += '&metric=lost&t=1.9';
    });
    await tab.sees('.overlay text', /app-1\s*lost 0/);
  });

  it.each([
    ['interrupt', 'is inconclusive'],
    ['kill', 'has no verdict'],
  ] as const)('needs only its token, and leaves no process after: %s', async (end, words) => {
    const command = await follow('run');
    await command.tab.page.goto('about:blank');
    await command.tab.page.goto(linkIn(command.said()).split('&')[0]!);
    await command.tab.sees('h1', 'All 2 programs run.');
    command[end]();
    await command.closed;
    await command.tab.sees('h1', words);
    await command.expectNoLeftovers();
  });
});
