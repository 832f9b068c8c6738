import { closeSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rename, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { linkBelow, openBelow } from './paths.ts';

test('creates no file outside the root if a link replaces a checked folder', {
  tags: ['needs-linux'],
}, async () => {
  const scratch = await mkdtemp(join(tmpdir(), 'skep-paths-'));
  const [root, outside] = [join(scratch, 'root'), join(scratch, 'outside')];
  await mkdir(root);
  await mkdir(outside);
  const checked = new Map();
  closeSync((await openBelow(root, 'sub/a', 'create', { checked })).fd);
  await rename(join(root, 'sub'), join(root, 'old'));
  await symlink(outside, join(root, 'sub'));
  for (const mode of ['create', 'write'] as const)
    await expect(openBelow(root, 'sub/b', mode, { checked })).rejects.toMatchObject({ code: 'unsafe-path' });
  expect(await readdir(outside)).toEqual([]);
  await rm(scratch, { recursive: true });
});

test('refuses to create a link whose `..` would lead to the wrong place because of a linked folder', async () => {
  const root = await mkdtemp(join(tmpdir(), 'skep-paths-'));
  await mkdir(join(root, 'set/x'), { recursive: true });
  await symlink('..', join(root, 'set/x/y'));
  await expect(linkBelow(root, { path: 'set/x/y/up', target: 'set/a' })).rejects.toMatchObject({
    code: 'unsafe-path',
  });
  await linkBelow(root, { path: 'set/x/y/beside', target: 'set/x/y/a' });
  expect((await readdir(join(root, 'set'))).sort()).toEqual(['beside', 'x']);
  await rm(root, { recursive: true });
});

test("creates no file through a link that leaves the torrent's folder but stays in the root", async () => {
  const root = await mkdtemp(join(tmpdir(), 'skep-paths-'));
  for (const name of ['set', 'mine']) await mkdir(join(root, name));
  await symlink('../mine', join(root, 'set/d'));
  await expect(openBelow(root, 'set/d/a', 'create')).rejects.toMatchObject({ code: 'unsafe-path' });
  expect(await readdir(join(root, 'mine'))).toEqual([]);
  await rm(root, { recursive: true });
});

test('creates a missing folder although a concurrent read does not find it', async () => {
  const root = await mkdtemp(join(tmpdir(), 'skep-paths-'));
  const options = { checked: new Map() };
  const read = openBelow(root, 'sub/a', 'read', options);
  const created = openBelow(root, 'sub/b', 'create', options);
  await expect(read).rejects.toMatchObject({ code: 'not-found' });
  closeSync((await created).fd);
  expect(await readdir(join(root, 'sub'))).toEqual(['b']);
  await rm(root, { recursive: true });
});
