/** `skep` maps its port at a real miniupnpd, and a peer on the other side of the NAT connects through it. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startCli } from 'skep/testing';
import { expect, onTestFailed, onTestFinished, test } from 'vitest';
import { addresses, type RouterOptions, startRouter } from './clients/router.ts';

const patiently = { timeout: 30_000, interval: 200 };
/** The router does not grant Skep's own port, 6881. */
const otherPorts = ['deny 6881 0.0.0.0/0 0-65535'];
const pcp = ['enable_natpmp=yes', 'enable_upnp=no', ...otherPorts];
const upnp = ['enable_natpmp=no', 'enable_upnp=yes', ...otherPorts];
const quiet = ['--no-dht', '--no-lsd'];

async function startNetwork(options: RouterOptions) {
  const directory = mkdtempSync(join(tmpdir(), 'skep-router-'));
  const router = await startRouter(directory, options);
  onTestFailed(() => console.error(router.log()));
  onTestFinished(() => {
    router.close();
    rmSync(directory, { recursive: true, force: true });
  });
  const content = join(directory, 'content');
  writeFileSync(content, randomBytes(100_000));
  const skep = (side: 'home' | 'internet', args: string[], SKEP_OFFLINE = '0') => {
    const running = startCli(args, join(directory, side), { SKEP_OFFLINE }, router[side]);
    onTestFinished(() => void running.child.kill('SIGKILL'));
    return running;
  };
  await expect.poll(router.log, patiently).toMatch(/listening/i);
  return { directory, router, content, skep };
}

const tracker = [...quiet, '--tracker', `udp://${addresses.internet}:6969`];
const dht = ['--no-lsd', '--dht-bootstrap', `${addresses.internet}:6969`];

test.for<[string, RouterOptions, RegExp, string[]]>([
  ['PCP and a tracker', { settings: pcp }, /PCP MAP: added/, tracker],
  // The rule drops requests of version 2, as some old routers do.
  [
    'NAT-PMP and a tracker',
    { settings: pcp, inputRule: 'udp dport 5351 @th,64,8 2 drop' },
    /NAT-PMP port mapping/,
    tracker,
  ],
  [
    'PCP and a tracker, with only uTP',
    { settings: pcp },
    /PCP MAP: added/,
    [...tracker, '--transport', 'utp'],
  ],
  ['UPnP 2 and the DHT', { settings: upnp }, /AddPortMapping/, dht],
  ['UPnP 1 and a tracker', { settings: [...upnp, 'force_igd_desc_v1=yes'] }, /Connection:1#AddPort/, tracker],
])(
  'a peer outside finds the granted port by %s, and Ctrl-C removes it',
  async ([, options, logged, flags]) => {
    const { directory, router, content, skep } = await startNetwork(options);
    const at = ['--host', addresses.internet, '--port', '6969'];
    // Any torrent makes a DHT node.
    const other = join(directory, 'miniupnpd.conf');
    await skep(
      'internet',
      flags === dht ? ['seed', other, ...at, ...dht] : ['torrent', 'tracker', ...at],
    ).line();
    const seed = skep('home', ['seed', content, '--port', '6881', '--json', ...flags]);
    let stderr = '';
    seed.child.stderr!.on('data', (text) => {
      stderr += text;
    });
    const magnet = `magnet:?xt=urn:btih:${JSON.parse(await seed.line()).infoHash}`;
    await expect.poll(router.countMappings, patiently).toBe(flags.includes('utp') ? 1 : 2);
    await expect.poll(router.log, patiently).toMatch(logged);

    const copy = join(directory, 'copy');
    const get = skep('internet', ['get', magnet, '-o', copy, '--timeout', '40', ...flags]);
    expect(await get.finished).toMatchObject({ code: 0 });
    expect(readFileSync(join(copy, 'content')).equals(readFileSync(content))).toBe(true);

    await expect.poll(() => stderr, patiently).toMatch(/The router forwards its port (?!6881)\d+/);
    seed.child.kill('SIGINT');
    expect((await seed.finished).stderr).not.toContain('did not forward');
    expect(router.countMappings()).toBe(0);
  },
);

test('skep ui renews a short mapping, and removes it when it stops', async () => {
  const { directory, router, skep } = await startNetwork({
    settings: ['min_lifetime=1', 'max_lifetime=4', ...pcp],
  });
  const stop = async () => void (await skep('home', ['ui', '--stop']).finished);
  onTestFinished(stop);
  await skep('home', ['ui', '--no-open', '--folder', directory, ...quiet]).finished;
  await expect.poll(() => router.log().match(/PCP MAP: added/g)?.length, patiently).toBeGreaterThanOrEqual(6);
  expect(router.countMappings()).toBe(2);
  await stop();
  expect(router.countMappings()).toBe(0);
});

test('--no-port-mapping, a loopback --host and SKEP_OFFLINE each prevent the request', async () => {
  const { router, content, skep } = await startNetwork({ settings: pcp });
  const seed = (...flags: string[]) => ['seed', content, ...quiet, ...flags];
  await Promise.all([
    skep('home', seed('--no-port-mapping')).line(),
    skep('home', seed('--host', '127.0.0.1')).line(),
    skep('home', seed(), '1').line(),
  ]);
  // A later seed shows that the others have had time to ask.
  const last = skep('home', seed());
  await expect.poll(router.countMappings, patiently).toBeGreaterThan(1);
  last.child.kill('SIGINT');
  await last.finished;
  expect(router.countMappings()).toBe(0);
});

test('a silent router causes one line', async () => {
  const { content, skep } = await startNetwork({ settings: pcp, inputRule: 'drop' });
  let stderr = '';
  skep('home', ['seed', content, ...quiet]).child.stderr!.on('data', (text) => {
    stderr += text;
  });
  await expect.poll(() => stderr.match(/The router did not forward/g), patiently).toHaveLength(1);
});
