import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { unpackTar } from 'modern-tar';
import { expect, it, onTestFinished } from 'vitest';
import { packBuildFolder } from './build-folder.ts';
import { packed } from './upload.ts';

function folderWith(files: Record<string, string>): string {
  const folder = mkdtempSync(join(tmpdir(), 'skep-build-folder-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [path, text] of Object.entries({ Dockerfile: 'FROM scratch', ...files })) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
  return folder;
}

/** The modes of the packed entries, by path. */
async function contentOf(folder: string, skipped: string[] = []) {
  const entries = await unpackTar(gunzipSync(packed.get(await packBuildFolder(folder, skipped))!));
  return Object.fromEntries(entries.map(({ header }) => [header.name.replace(/\/$/, ''), header.mode]));
}

it.each([
  ['*\n', []],
  ['# comment\r\nlib\r\n*.log\r\n', ['SECRET.LOG', 'app.py']],
  ['*\n!lib/*.js\n', ['lib', 'lib/a.js']],
  ['lib\n*.*\n!**/b.txt\n', ['lib', 'lib/deep', 'lib/deep/b.txt']],
])('follows the .dockerignore %j', async (rules, expected) => {
  const files = { 'app.py': '', 'secret.log': '', 'SECRET.LOG': '', 'lib/a.js': '', 'lib/deep/b.txt': '' };
  const content = await contentOf(folderWith({ ...files, '.dockerignore': rules }));
  expect(Object.keys(content)).toEqual(['.dockerignore', 'Dockerfile', ...expected]);
});

it('keeps only the execute bit, and leaves out the results', async () => {
  const folder = folderWith({ 'start.sh': '', 'runs/first/run.json': '' });
  chmodSync(join(folder, 'start.sh'), 0o700);
  expect(await contentOf(folder, [join(folder, 'runs')])).toEqual({ Dockerfile: 0o644, 'start.sh': 0o755 });
});

it('changes its hash only with the content that the build gets', async () => {
  const folder = folderWith({ 'app.py': 'one', '.dockerignore': 'notes' });
  const first = await packBuildFolder(folder);
  utimesSync(join(folder, 'app.py'), 1, 1);
  writeFileSync(join(folder, 'notes'), 'new');
  expect(await packBuildFolder(folder)).toBe(first);
  writeFileSync(join(folder, 'app.py'), 'two');
  expect(await packBuildFolder(folder)).not.toBe(first);
});

it.each([
  [{ link: '/etc/passwd' }],
  [{ 'lib/link': '../../other' }],
  [{ 'lib/top': '..', link: 'lib/top/../other' }],
])('refuses the links %j, unless they are ignored', async (links) => {
  const folder = folderWith({ 'lib/a.js': '' });
  symlinkSync('lib/a.js', join(folder, 'inside'));
  for (const [path, target] of Object.entries(links)) symlinkSync(target, join(folder, path));
  await expect(packBuildFolder(folder)).rejects.toThrow(/link leads out of .*\.dockerignore/);
  writeFileSync(join(folder, '.dockerignore'), '**/link');
  expect(await contentOf(folder)).toHaveProperty('inside');
});
