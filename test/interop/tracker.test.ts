/** Tests the tracker client with a real opentracker. */
import { type ChildProcess, spawn } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { toHex } from '@skep/host/bytes';
import { createNodeHost } from '@skep/host/node';
import { announce, scrape } from '@skep/p2p-core/discovery/tracker';
import { afterAll, afterEach, expect, test } from 'vitest';
import { freePort } from '../setup/free-port.ts';

const host = createNodeHost();
afterAll(() => host.close());

const cleanups: (() => void | Promise<void>)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function startTracker(infoHash: Uint8Array): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'skep-tracker-'));
  cleanups.push(() => rmSync(directory, { recursive: true, force: true }));
  // Debian's build serves only whitelisted torrents, and reads the list as the user `nobody`.
  chmodSync(directory, 0o755);
  writeFileSync(join(directory, 'whitelist'), `${toHex(infoHash)}\n`);
  const port = await freePort();
  const child = spawn(
    'opentracker',
    ['-i', '127.0.0.1', '-p', String(port), '-P', String(port), '-d', directory, '-w', 'whitelist'],
    { cwd: directory, stdio: 'ignore' },
  );
  cleanups.push(() => killAndWait(child));
  const url = `http://127.0.0.1:${port}/announce`;
  for (let attempt = 0; ; attempt++) {
    try {
      await announce(host, url, announceOf(infoHash, 9, 1));
      await announce(host, url, { ...announceOf(infoHash, 9, 1), event: 'stopped' });
      return url;
    } catch (error) {
      if (attempt === 100) throw error;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}

async function killAndWait(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exit = new Promise((resolve) => child.once('exit', resolve));
  child.kill('SIGKILL');
  await exit;
}

const announceOf = (infoHash: Uint8Array, port: number, leftBytes: number) => ({
  infoHash,
  peerId: new Uint8Array(20).fill(port & 0xff),
  port,
  uploadedBytes: 0,
  downloadedBytes: 0,
  leftBytes,
});

test.each(['http', 'udp'])(
  'opentracker returns a seed to a leech over %s until the seed stops',
  async (scheme) => {
    const infoHash = Uint8Array.from({ length: 20 }, (_, index) => 0xff - index * 11);
    const url = (await startTracker(infoHash)).replace('http', scheme);

    const seed = await announce(host, url, { ...announceOf(infoHash, 7001, 0), event: 'started' });
    expect(seed.intervalMs).toBeGreaterThan(0);
    const leech = await announce(host, url, {
      ...announceOf(infoHash, 7002, 5),
      event: 'started',
      peersWanted: 10,
    });
    expect(leech.peers).toContainEqual({ host: '127.0.0.1', port: 7001 });
    expect(leech).toMatchObject({ seeds: 1, leeches: 1 });
    expect(await scrape(host, url, infoHash)).toEqual({ seeds: 1, leeches: 1, downloads: 0 });

    await announce(host, url, { ...announceOf(infoHash, 7001, 0), event: 'stopped' });
    const after = await announce(host, url, announceOf(infoHash, 7002, 5));
    expect(after.peers).not.toContainEqual({ host: '127.0.0.1', port: 7001 });
    expect(after.seeds).toBe(0);
  },
);
