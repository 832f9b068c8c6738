/** Transfers content by uTP (BEP 29) between the `skep` CLI and libtorrent, whose TCP is disabled. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Running, runCli, startCli } from 'skep/testing';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { freePort } from '../setup/free-port.ts';
import type { RunningClient } from './clients/client.ts';
import { libtorrent } from './clients/libtorrent.ts';

const HOST = '127.0.0.1';
const content = randomBytes(3_000_017);
let directory = '';
let skep: Running | undefined;
let client: RunningClient | undefined;
const path = (name: string) => join(directory, name);

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'skep-interop-'));
  mkdirSync(path('copy'));
  writeFileSync(path('content'), content);
});

afterEach(async () => {
  skep?.child.kill('SIGKILL');
  await Promise.all([skep?.finished, client?.stop()]);
  [skep, client] = [undefined, undefined];
  rmSync(directory, { recursive: true });
});

// The second case has Skep's default transport, so Skep must fall back from TCP when it calls.
describe.each([
  ['off', 'utp'],
  ['require', 'both'],
] as const)('with --encryption %s --transport %s', (encryption, transport) => {
  const flags = ['--encryption', encryption, '--transport', transport, '--host', HOST, '--no-lsd', '--json'];
  const expectCopy = () => expect(readFileSync(path('copy/content')).equals(content)).toBe(true);

  async function runLibtorrent(torrent: string, target: string): Promise<number> {
    const port = await freePort(HOST);
    const job = {
      torrent,
      directory: target,
      stateDirectory: directory,
      commandPrefix: [],
      host: HOST,
      port,
    };
    client = await libtorrent.start({
      ...job,
      transport: 'utp',
      ...(encryption === 'require' && { encryption }),
    });
    await client.complete;
    return port;
  }

  test('libtorrent downloads from skep seed', async () => {
    const port = await freePort(HOST);
    skep = startCli(['seed', path('content'), '--port', `${port}`, ...flags], path('state'));
    const { infoHash } = JSON.parse(await skep.line());
    await runLibtorrent(`magnet:?xt=urn:btih:${infoHash}&x.pe=${HOST}:${port}`, path('copy'));
    expectCopy();
  });

  test('skep get downloads from libtorrent', async () => {
    const file = path('content.torrent');
    await runCli(['torrent', 'create', path('content'), '-o', file], path('state'));
    const peer = `${HOST}:${await runLibtorrent(file, directory)}`;
    skep = startCli(['get', file, '-o', path('copy'), '--peer', peer, ...flags], path('state'));
    expect(await skep.finished).toMatchObject({ code: 0 });
    expectCopy();
  });
});
