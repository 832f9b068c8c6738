/** Runs the library's examples as a user would. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';

const root = join(import.meta.dirname, '../..');
const examplesOf = (page: string) =>
  [...readFileSync(join(root, page), 'utf8').matchAll(/```ts\n([\s\S]*?)```/g)].map(([, code]) => code!);
const examples = examplesOf('p2p-core/README.md');
const files = { 'data.bin': 300_000, 'album/cover.jpg': 70_000, 'album/song.flac': 200_000 };
const results = [
  { file: 'data.bin', output: '300000 bytes, verified' },
  { file: 'album/cover.jpg', output: '70000 bytes of pictures' },
];

it.each(examples.map((code, at) => ({ code, at })))('example $at copies its file', async ({ code, at }) => {
  const { file, output } = results[at]!;
  const cwd = mkdtempSync(join(tmpdir(), 'skep-library-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'));
  mkdirSync(join(cwd, 'album'));
  for (const [path, length] of Object.entries(files)) writeFileSync(join(cwd, path), randomBytes(length));
  writeFileSync(join(cwd, 'example.mts'), code);
  const { stdout } = await promisify(execFile)(process.execPath, ['example.mts'], { cwd });
  expect(stdout.trim()).toBe(output);
  expect(readdirSync(dirname(join(cwd, 'copy', file)))).toHaveLength(1);
  expect(readFileSync(join(cwd, 'copy', file))).toEqual(readFileSync(join(cwd, file)));
});
