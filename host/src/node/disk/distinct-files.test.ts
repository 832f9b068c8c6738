import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkDistinct } from './distinct-files.ts';

test('without inodes, two spellings are one file unless both are listed', { tags: ['needs-linux'] }, async ({
  onTestFinished,
}) => {
  const root = mkdtempSync(join(tmpdir(), 'skep-distinct-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const check = (...paths: string[]) =>
    checkDistinct(
      root,
      paths.map((path) => ({ path, expectedId: '' })),
    );
  mkdirSync(join(root, 'd'));
  writeFileSync(join(root, 'd/README'), '');
  await expect(check('d/README', 'd/readme')).rejects.toThrow('are the same file');
  await expect(check('d/README', 'D/README')).rejects.toThrow('are the same file');
  writeFileSync(join(root, 'd/readme'), '');
  await check('d/README', 'd/readme');
});
