import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNodeHost, type NodeHost } from '@skep/host/node';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { VoteStore } from './vote-store.ts';

const self = { slot: 'bootstrap/1', generation: 2 };
const record = { term: 7, votedFor: { slot: 'b', generation: 1 } };
let host: NodeHost;
let stateDirectory: string;
let path: string;

beforeEach(async () => {
  host = createNodeHost();
  stateDirectory = await mkdtemp(join(tmpdir(), 'skep-votes-'));
  path = join(stateDirectory, 'ring', 'vote-bootstrap%2F1-2');
});
afterEach(async () => {
  await host.close();
  await rm(stateDirectory, { recursive: true });
});

const load = () => new VoteStore(host, { stateDirectory, self }).load();

describe('the vote record', () => {
  it('is undefined before the first vote, then holds the most recent vote', async () => {
    expect(await load()).toBe(undefined);
    const store = new VoteStore(host, { stateDirectory, self });
    await Promise.all([store.save({ term: 3, votedFor: undefined }), store.save(record)]);
    expect(await load()).toEqual(record);
    expect(await new VoteStore(host, { stateDirectory, self: { ...self, generation: 3 } }).load()).toBe(
      undefined,
    );
  });

  it('is lost if the file is missing after a vote', async () => {
    await new VoteStore(host, { stateDirectory, self }).save(record);
    await rm(path);
    expect(await load()).toBe('lost');
  });

  it('is lost if the file is corrupted, truncated or too large', async () => {
    await new VoteStore(host, { stateDirectory, self }).save(record);
    const good = await readFile(path);
    for (let index = 0; index < good.length; index += 1) {
      const torn = Uint8Array.from(good);
      torn[index]! ^= 0x10;
      await writeFile(path, torn);
      expect(await load(), `byte ${index}`).toBe('lost');
    }
    for (const length of [0, 1, 31, 32, good.length - 1]) {
      await writeFile(path, good.subarray(0, length));
      expect(await load(), `${length} bytes`).toBe('lost');
    }
    await writeFile(path, new Uint8Array(5_000));
    expect(await load()).toBe('lost');
  });

  it('counts the starts of each generation', async () => {
    const start = (generation = 2) =>
      new VoteStore(host, { stateDirectory, self: { ...self, generation } }).countStart();
    expect([await start(), await start(), await start(3), await start()]).toEqual([1, 2, 1, 3]);
    await writeFile(`${path}.starts`, 'damaged');
    expect(await start()).toBe(1);
  });

  it('can be saved again after a failed write', async () => {
    const store = new VoteStore(host, { stateDirectory: join(stateDirectory, 'file'), self });
    await writeFile(join(stateDirectory, 'file'), 'in the way');
    await expect(store.save(record)).rejects.toThrow();
    await rm(join(stateDirectory, 'file'));
    await store.save(record);
    expect(await store.load()).toEqual(record);
  });
});
