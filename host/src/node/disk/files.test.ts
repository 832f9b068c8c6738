import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { createNodeHost } from '../index.ts';
import { statOf } from './files.ts';

const directory = mkdtempSync(join(tmpdir(), 'skep-files-'));
const host = createNodeHost();
afterAll(async () => {
  await host.close();
  rmSync(directory, { recursive: true });
});

it('stat sets hidesWrites on an in-memory file system', { tags: ['needs-linux'] }, async () => {
  expect(await host.files.stat('/dev/shm')).toMatchObject({ hidesWrites: true });
  expect(await host.files.stat('/proc')).not.toHaveProperty('hidesWrites');
});

describe('makeDirectory', () => {
  it('creates parents and tolerates concurrent calls', async () => {
    const paths = ['a/b/c', 'a/b/d', 'a/b/c', 'a'].map((path) => join(directory, path));
    await Promise.all(paths.map((path) => host.files.makeDirectory(path)));
    for (const path of paths) expect((await host.files.stat(path))?.kind).toBe('directory');
  });

  it('rejects if a file occupies the path', async () => {
    writeFileSync(join(directory, 'file'), '');
    await expect(host.files.makeDirectory(join(directory, 'file'))).rejects.toMatchObject({ code: 'exists' });
    await expect(host.files.makeDirectory(join(directory, 'file/below'))).rejects.toThrow();
  });

  it('fails instead of hanging under /proc', { tags: ['needs-linux'] }, async () => {
    await expect(host.files.makeDirectory('/proc/skep/below')).rejects.toMatchObject({ name: 'HostError' });
  });
});

it('explains a name that is too long', async () => {
  await expect(
    host.files.createExclusive(join(directory, 'a'.repeat(300)), new Uint8Array()),
  ).rejects.toThrow('use a shorter one');
});

it('a file with a whole-second time in the future has a stable identity', () => {
  const stats = Object.assign(statSync(directory, { bigint: true }), { ctimeNs: 10n ** 19n });
  expect(statOf(stats, '1').identity).toBe(statOf(stats, '1').identity);
});
