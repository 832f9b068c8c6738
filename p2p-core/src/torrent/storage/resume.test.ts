import { createHash } from 'node:crypto';
import { type Compute, type Files, HostError } from '@skep/host';
import { expect, test } from 'vitest';
import { ResumeFiles, type ResumeSnapshot } from './resume.ts';

/** In-memory files that a test can truncate or corrupt. */
class MemoryFiles {
  readonly files = new Map<string, Uint8Array>();
  read = async (path: string) => {
    const bytes = this.files.get(path);
    if (bytes === undefined) throw new HostError('not-found', `${path} does not exist`);
    return bytes;
  };
  writeAtomic = async (path: string, bytes: Uint8Array) => void this.files.set(path, bytes);
  remove = async (path: string) => void this.files.delete(path);
}

const sha1 = (bytes: Uint8Array) => new Uint8Array(createHash('sha1').update(bytes).digest());
const compute: Compute = { hash: (_, bytes) => sha1(bytes), hmacSha256: sha1, parallelism: 1 };
const infoBytes = new TextEncoder().encode('d4:name1:xe');

function open(disk: MemoryFiles) {
  const files = disk as unknown as Files;
  return new ResumeFiles({ files, compute }, { directory: '/state', infoHash: sha1(infoBytes) });
}

const snapshot: ResumeSnapshot = {
  have: Uint8Array.of(0b1010_0000),
  uploadedBytes: 5,
  downloadedBytes: 7,
  peers: [
    { host: '10.0.0.1', port: 6881 },
    { host: '2001:db8::1', port: 7 },
  ],
  files: new Map([
    ['set/a', { kind: 'synced', identity: '12:15:1700000000000000125:9' }],
    ['set/b', { kind: 'stale', inode: '13' }],
    ['set/c', { kind: 'missing' }],
  ]),
  isVerified: true,
  isClosed: true,
  hasDiskFailed: false,
};

test('loads a saved snapshot', async () => {
  const disk = new MemoryFiles();
  expect(await open(disk).load()).toBeUndefined();
  await open(disk).save(snapshot);
  expect(await open(disk).load()).toEqual(snapshot);
});

test('ignores a corrupt or truncated snapshot', async () => {
  const disk = new MemoryFiles();
  await open(disk).save(snapshot);
  const [path, whole] = [...disk.files][0]!;
  for (let at = 0; at < whole.length; at++) {
    disk.files.set(path, whole.subarray(0, at));
    expect(await open(disk).load()).toBeUndefined();
    const corrupted = whole.slice();
    corrupted[at]! ^= 1;
    disk.files.set(path, corrupted);
    expect(await open(disk).load()).toBeUndefined();
  }
});

test('loads metadata only if its hash matches', async () => {
  const disk = new MemoryFiles();
  await open(disk).saveInfo(infoBytes);
  expect(await open(disk).loadInfo()).toEqual(infoBytes);
  disk.files.set([...disk.files.keys()][0]!, infoBytes.slice(1));
  expect(await open(disk).loadInfo()).toBeUndefined();
});

test('remove deletes all state files', async () => {
  const disk = new MemoryFiles();
  const state = open(disk);
  await state.saveInfo(infoBytes);
  await state.save(snapshot);
  await state.remove();
  expect(disk.files.size).toBe(0);
});
