import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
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
async function contentOf(folder: string, dockerfile?: string) {
  const { pack } = await packBuildFolder(folder, dockerfile);
  const entries = await unpackTar(gunzipSync(packed.get(pack)!));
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
  const names = Object.keys(content).filter((name) => name !== '.dockerignore');
  expect(names.sort()).toEqual(['Dockerfile', ...expected]);
});

it('keeps only the execute bit, and leaves out all results', async () => {
  const results = ['old/runs/first/events.ndjson', 'old/runs/first/samples.ndjson', 'app.found-1.yaml'];
  const study = { 'elsewhere/study.json': '{"versions": {"skep": "1"}}', 'elsewhere/report.html': '' };
  const own = { 'start.sh': '', 'runs/study.json': '{}' };
  const folder = folderWith({ ...own, ...study, ...Object.fromEntries(results.map((path) => [path, ''])) });
  chmodSync(join(folder, 'start.sh'), 0o700);
  expect(await contentOf(folder)).toEqual({
    Dockerfile: 0o644,
    'start.sh': 0o755,
    runs: 0o755,
    'runs/study.json': 0o644,
  });
});

it('prefers the rules beside the Dockerfile, which may lie outside the context', async () => {
  const files = { 'app/a': '', 'app/b': '', 'app/.dockerignore': 'a', 'Dockerfile.dockerignore': 'b\n.*' };
  const folder = folderWith(files);
  const content = await contentOf(join(folder, 'app'), join(folder, 'Dockerfile'));
  expect(Object.keys(content)).toEqual(['a', '.skep.Dockerfile']);
});

it('names the largest folders of a context that is too large', async () => {
  const large = ['web/node_modules/a', 'web/node_modules/b', 'target/a', 'target/b', 'target/c'];
  const folder = folderWith(Object.fromEntries([...large, 'web/index.js'].map((path) => [path, ''])));
  for (const path of large) truncateSync(join(folder, path), 60 * 2 ** 20);
  await expect(packBuildFolder(folder)).rejects.toThrow(
    /largest are target \(180.*\), web\/node_modules \(120/,
  );
});

it('changes its hash only with the content that the build gets', async () => {
  const folder = folderWith({ 'app.py': 'one', '.dockerignore': 'notes' });
  const hash = async () => (await packBuildFolder(folder)).pack;
  const first = await hash();
  utimesSync(join(folder, 'app.py'), 1, 1);
  writeFileSync(join(folder, 'notes'), 'new');
  expect(await hash()).toBe(first);
  writeFileSync(join(folder, 'app.py'), 'two');
  expect(await hash()).not.toBe(first);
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
