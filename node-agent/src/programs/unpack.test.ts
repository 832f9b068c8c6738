import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { create, WriteEntry } from 'tar';
import { expect, it, onTestFinished } from 'vitest';
import { unpack } from './unpack.ts';

const file = (path: string) => new WriteEntry({ path }, 'text');

it.each([
  ['a path that leaves the folder', [file('../escaped')], undefined],
  [
    'a file behind a link',
    [new WriteEntry({ path: 'up', type: 'SymbolicLink', linkpath: '..' }), file('up/escaped')],
    undefined,
  ],
  ['another pack than the expected one', [file('app')], '0'.repeat(64)],
])('refuses %s', async (_, entries, id) => {
  const folder = mkdtempSync(join(tmpdir(), 'skep-unpack-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const bytes = await buffer(create({ gzip: true, preservePaths: true }, entries));
  const sha256 = id ?? createHash('sha256').update(bytes).digest('hex');
  await expect(unpack(new Blob([bytes]).stream(), sha256, join(folder, 'files'))).rejects.toThrow();
  expect(readdirSync(folder)).toEqual(['files']);
});
