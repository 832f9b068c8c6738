/** Skep and libtorrent find each other on loopback using only local discovery (BEP 14). */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Running, runCli, startCli } from 'skep/testing';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { freePort } from '../setup/free-port.ts';
import type { RunningClient } from './clients/client.ts';
import { libtorrent } from './clients/libtorrent.ts';

const HOST = '127.0.0.1';
let directory = '';
let content = '';
let copy = '';
let seed: Running | undefined;
let client: RunningClient | undefined;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'skep-interop-'));
  content = join(directory, 'content');
  copy = join(directory, 'copy');
  mkdirSync(copy);
  writeFileSync(content, randomBytes(500_000));
});

afterEach(async () => {
  seed?.child.kill('SIGKILL');
  await Promise.all([seed?.finished, client?.stop()]);
  [seed, client] = [undefined, undefined];
  rmSync(directory, { recursive: true });
});

async function startLibtorrent(torrent: string, target: string): Promise<RunningClient> {
  const job = { torrent, directory: target, stateDirectory: directory, commandPrefix: [], host: HOST };
  client = await libtorrent.start({ ...job, port: await freePort(HOST), localDiscovery: true });
  return client;
}

const state = () => join(directory, 'state');
const expectCopy = () => expect(readFileSync(join(copy, 'content')).equals(readFileSync(content))).toBe(true);

test('libtorrent downloads from skep seed', async () => {
  seed = startCli(['seed', content, '--json'], state());
  const { infoHash } = JSON.parse(await seed.line());
  await (await startLibtorrent(`magnet:?xt=urn:btih:${infoHash}`, copy)).complete;
  expectCopy();
});

test('skep get downloads from libtorrent', async () => {
  const file = join(directory, 'content.torrent');
  const made = await runCli(['torrent', 'create', content, '-o', file, '--json'], state());
  await (await startLibtorrent(file, directory)).complete;
  const magnet = `magnet:?xt=urn:btih:${JSON.parse(made.stdout).infoHash}`;
  const { code, stderr } = await runCli(['get', magnet, '-o', copy, '--json'], state());
  expect({ code, stderr }).toMatchObject({ code: 0 });
  expectCopy();
});
