/** A clone builds itself in the process of a `skep` command, so the build runs in the user's current folder. */
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { currentBuild, root } from '../../tools/current-build.ts';

it('gives the same build in a folder outside the clone', { timeout: 120_000 }, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'skep-build-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const script = `const { buildCommand } = await import(${JSON.stringify(join(root, 'tools/build.ts'))});
    await buildCommand(process.cwd());`;
  await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', script], { cwd: folder });

  const usual = await currentBuild();
  const paths = readdirSync(usual, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(usual, join(entry.parentPath, entry.name)));
  const differs = (path: string) => !readFileSync(join(usual, path)).equals(readFileSync(join(folder, path)));
  expect(paths).toContain('playground/index.html');
  expect(paths.filter(differs)).toEqual([]);
});
