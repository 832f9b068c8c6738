import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { packTar } from 'modern-tar';
import { expect, it, onTestFinished } from 'vitest';
import { unpack } from './unpack.ts';

const file = (name: string) => ({ header: { name, size: 4 }, body: 'text' });

it.each([
  ['a path that leaves the folder', [file('../escaped')], undefined],
  [
    'a file behind a link',
    [{ header: { name: 'up', type: 'symlink', linkname: '..', size: 0 } as const }, file('up/escaped')],
    undefined,
  ],
  ['another pack than the expected one', [file('app')], '0'.repeat(64)],
])('refuses %s', async (_, entries, id) => {
  const folder = mkdtempSync(join(tmpdir(), 'skep-unpack-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const bytes = gzipSync(await packTar(entries));
  const sha256 = id ?? createHash('sha256').update(bytes).digest('hex');
  await expect(unpack(new Blob([bytes]).stream(), sha256, join(folder, 'files'))).rejects.toThrow();
  expect(readdirSync(folder)).toEqual(['files']);
});
