/** Runs `skep torrent search --dht` against a real node on loopback. */
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNodeHost } from '@skep/host/node';
import { createNode } from '@skep/p2p-core';
import { createMetainfo } from '@skep/p2p-core/metainfo';
import { runCli } from 'skep/testing';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';

const host = createNodeHost();
const scratch = await mkdtemp(join(tmpdir(), 'skep-dht-search-'));
const temporary = join(scratch, 'tmp');
await mkdir(temporary);
const skep = (...args: string[]) =>
  runCli(args, join(scratch, 'state'), { SKEP_OFFLINE: '1', TMPDIR: temporary });

afterAll(async () => {
  await host.close();
  await rm(scratch, { recursive: true, force: true });
});

describe('skep torrent search --dht', () => {
  it('finds more than a page of torrents, with magnets that skep get can download', async () => {
    const node = await createNode({ host }, { listen: { host: '127.0.0.1', port: 0 } });
    onTestFinished(() => node.close());
    const names = Array.from({ length: 21 }, (_, index) => `LectureNotes-${10 + index}.txt`);
    for (const name of [...names, 'other.txt']) {
      await writeFile(join(scratch, name), name);
      const metainfo = await createMetainfo(host, join(scratch, name));
      const torrent = await node.add({ metainfo, contentRoot: scratch, mode: 'seed' });
      await torrent.waitFor(({ state }) => state === 'seeding');
    }
    const search = await skep(
      'torrent',
      'search',
      'notes',
      '--dht-bootstrap',
      `127.0.0.1:${node.listen.port}`,
      '--json',
    );
    expect(search.stderr).toContain('slower than an index node and sees fewer torrents');
    const answer = JSON.parse(search.stdout);
    expect(answer).toMatchObject({ results: names.map((name) => ({ name })), dht: { torrents: 22 } });
    expect((await readdir(temporary)).join()).not.toContain('skep-search');
    await skep('get', answer.results[0].magnet, '-o', join(scratch, 'out'), '--no-lsd');
    expect(await readFile(join(scratch, 'out', names[0]!), 'utf8')).toBe(names[0]);
  }, 60_000);

  it.each([
    ['--dht notes', 2, 'Name a node with --dht-bootstrap'],
    ['--dht ?!', 2, 'The search has no words'],
    ['--dht notes --cluster lab', 2, 'cannot be used with'],
    ['--dht notes --dht-bootstrap 127.0.0.1:9 --timeout 1', 4, 'No DHT node answered at 127.0.0.1:9'],
  ])('explains why %s fails', async (args, code, message) => {
    expect(await skep('torrent', 'search', ...args.split(' '))).toMatchObject({
      code,
      stderr: expect.stringContaining(message),
    });
  });
});
