/** Uses the dashboard in a real browser, on a cluster of real processes. The tests share the cluster, in order. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterEvent, NodeView } from '@skep/contract';
import type { Browser } from 'puppeteer-core';
import { runCli } from 'skep/testing';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { linkIn, savedFiles, startBrowser, Tab } from './browser.ts';

const HOSTILE_NAME = '<img src=x onerror=alert(1)> waggle.bin';
const content = randomBytes(4_000_000);
const patiently = { timeout: 45_000, interval: 1_000 };

let directory: string;
let browser: Browser;
let tab: Tab;
/** The link without its sign-in code. */
let viewerLink: string;

async function skep(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCli(args, join(directory, 'state'));
  if (code !== 0) throw new Error(stderr);
  return stdout;
}

const journal = async (): Promise<ClusterEvent[]> =>
  (await skep('events', '--json'))
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
const nodes = async (): Promise<NodeView[]> => JSON.parse(await skep('nodes', '--json'));

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'skep-dashboard-'));
  mkdirSync(join(directory, 'saved'));
  const spec = { name: 'lab', index: 1, peers: 2, grace: '20s', network: { latency: '0ms' } };
  writeFileSync(join(directory, 'lab.json'), JSON.stringify(spec));
  await skep('up', join(directory, 'lab.json'));
  const link = linkIn(await skep('dashboard', '-c', 'lab'));
  viewerLink = link.replace(/&code=\w+/, '');
  browser = await startBrowser({ downloads: join(directory, 'saved') });
  tab = await Tab.open(browser, link);
  await tab.sees('h1', 'All 6 nodes are well');
}, 120_000);

afterEach(() => expect(tab.problems).toEqual([]));

afterAll(async () => {
  await browser?.close();
  await skep('down', '-c', 'lab').catch(() => undefined);
  rmSync(directory, { recursive: true, force: true });
});

describe('the dashboard', { timeout: 180_000 }, () => {
  it('lets a user kill the leader and follow the healing with the keyboard alone', async () => {
    const { keyboard } = tab.page;
    await keyboard.press('k');
    await tab.sees('dialog h2', /^Kill bootstrap-\d, the leader\?$/);
    // "Leave it" has the focus, so a hasty Enter does no harm.
    expect(await tab.texts(':focus')).toEqual(['Leave it']);
    await keyboard.press('Tab');
    await keyboard.press('Enter');
    await tab.sees('.card h2', /^Healed bootstrap-\d/);
    const newLeader = (await journal()).findLast((event) => event.kind === 'lease-granted')!;
    expect(newLeader.data.term).toBeGreaterThan(1);
    await tab.sees('.stage header', `${newLeader.slot} leads.`);

    const seen = new Set<string>();
    while (!seen.has('The leader was killed, and no other node knows it yet.') && seen.size < 20) {
      await keyboard.press('ArrowLeft');
      seen.add((await tab.texts('h1'))[0]!);
    }
    expect(seen).toContain(`The leader was killed. ${newLeader.slot} leads now.`);
  });

  it('shows the same moment to a viewer in another browser, without actions or a token in the URL', async () => {
    await tab.page.keyboard.press('ArrowRight');
    await sleep(500);
    const url = await tab.page.evaluate(() => location.href);
    expect(url).toMatch(/[#&]t=\d/);
    expect(url).not.toMatch(/token|code/);
    const other = await Tab.open(browser, url, { isPrivate: true });
    await other.fill('[name=token]', `${/token=(\w+)/.exec(viewerLink)![1]}\n`);
    await other.sees('h1', 'The leader was killed');
    const shown = '.stage h1, .clock, .node, .steps li, .feed li';
    expect(await other.texts(shown)).toEqual(await tab.texts(shown));
    await other.click('peer-1');
    expect(await other.texts('.toolbar button, .card .row button')).toEqual([
      'Space-time diagram',
      'Log',
      'Reputation',
    ]);
    await other.page.close();
    await tab.click('Go live');
  });

  it('labels a replay, and goes live before it asks about a fault', async () => {
    await tab.page.keyboard.press('ArrowLeft');
    await tab.sees('.replay', 'Replay');
    await tab.click('Kill the leader');
    await tab.page.waitForSelector('.replay', { hidden: true });
    await tab.confirm('Leave it');
  });

  it('replays the story for the link of the demo, and then goes live', async () => {
    const other = await Tab.open(browser, `${viewerLink}&t=story`);
    await other.page.waitForFunction(() => /[#&]t=\d/.test(location.hash), { polling: 50 });
    await other.page.waitForFunction(() => !/[#&]t=/.test(location.hash), { polling: 100, timeout: 120_000 });
    await other.sees('.card h2', /^Healed bootstrap-\d/);
    await other.page.close();
  });

  it('spreads a dropped file, finds it, saves it, and shows its hostile name as text', async () => {
    await tab.click('Files');
    await tab.sees('.result', 'no files');
    await tab.page.evaluate(
      (name, base64) => {
        const dataTransfer = new DataTransfer();
        dataTransfer.items.add(new File([Uint8Array.from(atob(base64), (each) => each.charCodeAt(0))], name));
        dispatchEvent(Object.assign(new Event('drop'), { dataTransfer }));
      },
      HOSTILE_NAME,
      content.toString('base64'),
    );
    expect(await tab.sees('.torrents tr', '2 of 2 copies')).toContain(HOSTILE_NAME);
    await tab.click('Show the pieces');
    await tab.sees('h1', /^Every peer here has all \d+ pieces/);
    expect(await tab.flaws()).toEqual([]);
    await tab.click('Ring');
    await tab.click('Files');
    await vi.waitFor(async () => {
      await tab.fill('[name=q]', 'waggle\n');
      expect(await tab.texts('.search li')).toEqual([expect.stringContaining(HOSTILE_NAME)]);
    }, patiently);
    await tab.click('Save to this computer');
    await vi.waitFor(() => expect(savedFiles(join(directory, 'saved'))).toEqual([content]), patiently);
    await tab.confirm('Close');
    await tab.click('Stop');
    await vi.waitFor(
      async () => expect((await nodes()).at(-1)!.torrents[0]!.state).toBe('stopped'),
      patiently,
    );
    await tab.click('Resume');
    await tab.click('Cluster');
    await tab.sees('.feed li', `peer-2 has a verified copy of ${HOSTILE_NAME}`);
    expect(await tab.page.$('img')).toBeNull();
    // The page's security policy must allow the picture's script and styles.
    await tab.click('Swarm');
    await tab.sees('h1', 'All downloads are complete.');
    expect(await tab.page.$eval('.swarm p', (title) => getComputedStyle(title).pointerEvents)).toBe('none');
    await tab.click('Ring');
  });

  it('loses and doubles no event when the connection is cut for 10 s', async () => {
    const proxy = await startProxy(Number(new URL(viewerLink).port));
    const other = await Tab.open(browser, viewerLink.replace(/:\d+/, `:${proxy.port}`));
    await other.sees('h1', 'well');
    await other.click('Details');
    proxy.cut();
    await Promise.all([
      skep('kill', 'peer-2'),
      other.sees('.lost', 'The connection is lost.'),
      sleep(10_000),
    ]);
    expect(await other.texts('.feed li')).not.toContainEqual(expect.stringContaining('peer-2 was killed'));
    proxy.restore();
    await other.sees('.feed li', 'peer-2 serves again');
    while (await other.page.$('.older')) await other.click('Show older events');
    await vi.waitFor(
      async () => expect(await other.texts('.feed li')).toHaveLength((await journal()).length),
      patiently,
    );
    expect(await other.texts('.lost')).toEqual([]);
    await other.page.close();
    proxy.close();
  });

  it('adds a node, slows it down, ends that fault, shows its log and removes it', async () => {
    await tab.page.bringToFront();
    await tab.click('More…');
    await tab.click('Add a peer');
    await tab.confirm('Close');
    await tab.sees('.node', 'peer-3 done');
    await tab.click('peer-3');
    await tab.click('Slow down');
    await tab.confirm('Slow it down');
    await tab.sees('h1', 'peer-3 was slowed down.');
    await tab.click('End it');
    await vi.waitFor(
      async () => expect(await skep('fault', 'list')).toMatch(/peer-3 slowed down +cancelled/),
      patiently,
    );
    await tab.click('peer-3');
    await tab.click('Log');
    await tab.sees('.log', 'listening');
    await tab.confirm('Close');
    await tab.click('Remove');
    await tab.confirm('Remove it');
    await tab.sees('.feed li', 'peer-3 was removed.');
    expect((await nodes()).map(({ slot }) => slot)).not.toContain('peer-3');
  });

  it('runs an experiment, and replays one of its runs like a live cluster', async () => {
    await tab.click('Experiments');
    await tab.click('What happens when the ring');
    await tab.fill('[name=repeats]', '2');
    await tab.confirm('Run it');
    await vi.waitFor(() => tab.sees('.verdict', 'All 2 runs passed.'), { timeout: 150_000 });
    await tab.click('Seed 2');
    await tab.sees('.which', 'Replay: leader-dies, seed 2');
    // A replay that keeps playing would show the next headline for less than a second.
    await tab.click('Pause');
    const nextHeadline = async () => {
      await tab.page.keyboard.press('ArrowRight');
      return (await tab.texts('h1'))[0];
    };
    await expect
      .poll(nextHeadline, { interval: 500, timeout: 45_000 })
      .toMatch(/^The leader was killed\. bootstrap-\d leads now\.$/);
    expect(await tab.texts('.toolbar button')).toEqual([]);
    await tab.click('Pieces');
    await tab.sees('.card h2', 'Who has the pieces');
    await tab.click('Ring');
    await tab.page.select('.which', 'lab');
  });

  it.each([390, 1440])('fits into %d px and passes axe, in the other theme', async (width) => {
    await tab.page.setViewport({ width, height: 900 });
    await tab.click('Switch between dark and light');
    for (const [view, part] of Object.entries({ Files: 'figure', Experiments: '.strip', Cluster: '.cell' })) {
      await tab.click(view);
      await tab.page.waitForSelector(part);
      expect(await tab.flaws(), view).toEqual([]);
    }
    await tab.click('peer-1');
    expect(await tab.flaws(), 'a node').toEqual([]);
    await tab.click('Slow down');
    expect(await tab.flaws(), 'a dialog').toEqual([]);
    await tab.confirm('Leave it');
    await tab.page.keyboard.press('Escape');
  });

  it('deletes the cluster only after the user has typed its name, and creates a new one', async () => {
    await tab.click('More…');
    await tab.click('Delete the cluster');
    await tab.fill('[name=name]', 'lap');
    await expect(tab.confirm('Delete it')).rejects.toThrow('Type lab to confirm.');
    await tab.fill('[name=name]', 'lab\n');
    await tab.click('Start one');
    for (const name of ['bootstrap', 'peers']) await tab.fill(`[name=${name}]`, '1');
    await tab.fill('[name=index]', '0');
    await tab.confirm('Start it');
    await tab.sees('h1', 'All 2 nodes are well.');
    expect(await nodes()).toHaveLength(2);
  });

  it('ends the session on the server and in other tabs when the user signs out', async () => {
    const { origin } = new URL(viewerLink);
    const other = await Tab.open(browser, origin);
    await other.sees('.chip', 'Admin');
    const token = await other.page.evaluate(() => localStorage.getItem('skep-session'));
    await other.click('Admin');
    await other.confirm('Sign out');
    await tab.sees('h1', 'Sign in');
    expect(
      (await fetch(`${origin}/v1/session`, { headers: { authorization: `Bearer ${token}` } })).status,
    ).toBe(401);
  });

  it('leaves a control API without clusters that `skep down` can stop', async () => {
    const authorization = `Bearer ${readFileSync(join(directory, 'state/admin-token'), 'utf8').trim()}`;
    await fetch(`${new URL(viewerLink).origin}/v1/clusters/lab`, {
      method: 'DELETE',
      headers: { authorization },
    });
    await vi.waitFor(async () => expect(await skep('status')).toContain('No clusters.'), patiently);
    expect(await skep('down')).toContain('Stopped the control API');
  });
});

/** Forwards TCP connections to a port, until it is cut. */
async function startProxy(target: number) {
  const sockets = new Set<Socket>();
  let isCut = false;
  const server = createServer((client) => {
    if (isCut) return void client.destroy();
    const upstream = connect(target, '127.0.0.1');
    for (const socket of [client, upstream]) sockets.add(socket.on('error', () => undefined));
    client.pipe(upstream).pipe(client);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const cut = () => {
    isCut = true;
    for (const socket of sockets) socket.destroy();
  };
  return {
    port: (server.address() as AddressInfo).port,
    cut,
    restore() {
      isCut = false;
    },
    close() {
      cut();
      server.close();
    },
  };
}
