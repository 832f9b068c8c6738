/**
 * Kills a download with SIGKILL several times. Each new process must resume with all verified pieces, and the
 * final content must be correct.
 */

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { createNodeHost } from '@skep/host/node';
import { createNode } from '@skep/p2p-core';
import { createMetainfo, encodeMetainfo } from '@skep/p2p-core/metainfo';
import { afterEach, expect, test } from 'vitest';

const LENGTH = 24_000_000;
const PIECE_LENGTH = 128 * 1024;
const KILLS = 6;

interface Progress {
  readonly initialPieces: number;
  readonly have: number;
  readonly complete?: true;
}

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

/** Runs a leech and kills it once it has `untilHave` pieces. Returns its last progress report. */
async function leech(args: string[], untilHave: number): Promise<Progress> {
  const child = spawn(process.execPath, [join(import.meta.dirname, 'leech.ts'), ...args], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = new Promise((resolve) => child.once('exit', resolve));
  cleanups.push(() => child.kill('SIGKILL'));
  let last: Progress | undefined;
  for await (const line of createInterface({ input: child.stdout })) {
    last = JSON.parse(line) as Progress;
    if (last.have >= untilHave && !last.complete) child.kill('SIGKILL');
  }
  await ended;
  return last!;
}

interface World {
  readonly scratch: string;
  readonly content: Buffer;
  readonly pieceCount: number;
  /** Arguments for `leech`. Only the first run gets the seed's port; later runs must use the resume state. */
  args(isFirst: boolean): string[];
}

/** Starts a seed with random content in a temporary directory. */
async function makeWorld(): Promise<World> {
  const scratch = mkdtempSync(join(tmpdir(), 'skep-crash-'));
  cleanups.push(() => rmSync(scratch, { recursive: true, force: true }));
  mkdirSync(join(scratch, 'seed'));
  const content = randomBytes(LENGTH);
  writeFileSync(join(scratch, 'seed/content.bin'), content);

  const host = createNodeHost();
  cleanups.push(() => host.close());
  const metainfo = await createMetainfo(host, join(scratch, 'seed/content.bin'), {
    pieceLength: PIECE_LENGTH,
  });
  const torrentFile = join(scratch, 'content.torrent');
  writeFileSync(torrentFile, encodeMetainfo(metainfo));
  const seeder = await createNode({ host }, { listen: { host: '127.0.0.1', port: 0 }, dht: false });
  cleanups.push(() => seeder.close());
  const seed = await seeder.add({ metainfo, contentRoot: join(scratch, 'seed'), mode: 'seed' });
  await seed.waitFor(({ state }) => state === 'seeding');
  return {
    scratch,
    content,
    pieceCount: metainfo.info.pieceCount,
    args: (isFirst) => [
      torrentFile,
      join(scratch, 'copy'),
      join(scratch, 'state'),
      isFirst ? String(seeder.listen.port) : '',
      '16000000',
    ],
  };
}

const copyOf = ({ scratch }: World) => join(scratch, 'copy/content.bin');

test('a leech that is killed repeatedly keeps all verified pieces', { timeout: 60_000 }, async () => {
  const world = await makeWorld();
  const { pieceCount, args } = world;
  let before = 0;
  for (let kill = 1; kill <= KILLS; kill++) {
    // The kills are spread out to happen before, while and after the leech saves its resume state.
    const progress = await leech(args(kill === 1), (pieceCount * kill) / (KILLS + 1));
    expect(progress.initialPieces).toBeGreaterThanOrEqual(before);
    before = progress.have;
  }
  const last = await leech(args(false), Number.POSITIVE_INFINITY);
  expect(last).toMatchObject({ have: pieceCount, complete: true });
  expect(last.initialPieces).toBeGreaterThanOrEqual(before);
  expect(readFileSync(copyOf(world)).equals(world.content)).toBe(true);
});

test('a file replaced by an older copy after a kill is completed', { timeout: 60_000 }, async () => {
  const world = await makeWorld();
  // Download 90%, so that the leech saves its resume state more than once.
  await leech(world.args(true), world.pieceCount * 0.9);
  const old = readFileSync(copyOf(world)).fill(0, LENGTH / 3);
  rmSync(copyOf(world));
  writeFileSync(copyOf(world), old);
  expect(await leech(world.args(false), Number.POSITIVE_INFINITY)).toMatchObject({ complete: true });
  expect(readFileSync(copyOf(world)).equals(world.content)).toBe(true);
});

test('a file edited after a kill is kept and not reported as complete', {
  timeout: 60_000,
}, async () => {
  const world = await makeWorld();
  await leech(world.args(true), world.pieceCount * 0.9);
  writeFileSync(copyOf(world), randomBytes(LENGTH / 2), { flag: 'r+' });
  const edited = readFileSync(copyOf(world));
  expect(await leech(world.args(false), Number.POSITIVE_INFINITY)).not.toHaveProperty('complete');
  expect(
    readFileSync(copyOf(world))
      .subarray(0, LENGTH / 2)
      .equals(edited.subarray(0, LENGTH / 2)),
  ).toBe(true);
});
