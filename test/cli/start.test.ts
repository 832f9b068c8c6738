/** Tests how cli/bin/skep.js starts `skep get`, in a small clone whose build copies one file. */
import { execFile } from 'node:child_process';
import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { root } from '../../tools/current-build.ts';

const build = `import { cpSync } from 'node:fs';
export async function buildCommand(folder) {
  cpSync('cli/src/get.js', folder + '/transfer.cjs');
  return ['cli/src/get.js'];
}`;
let clone = '';

function writeSource(word: string): void {
  writeFileSync(join(clone, 'cli/src/get.js'), `const say = () => console.log('${word}'); say();`);
}

async function get(cache = 'cache'): Promise<string> {
  const options = { cwd: clone, env: { XDG_CACHE_HOME: join(clone, cache) } };
  const { stdout, stderr } = await promisify(execFile)(process.execPath, ['cli/bin/skep.js', 'get'], options);
  return (stdout + stderr).trim();
}

const cacheFiles = () => globSync(join(clone, 'cache/skep/*/skep-*'));

beforeEach(() => {
  clone = mkdtempSync(join(tmpdir(), 'skep-start-'));
  for (const path of ['cli/bin/skep.js', 'tools/current-build.ts'])
    cpSync(join(root, path), join(clone, path));
  mkdirSync(join(clone, 'cli/src'));
  writeFileSync(join(clone, 'package.json'), '{ "type": "module" }');
  writeFileSync(join(clone, 'tools/build.ts'), build);
  writeSource('one');
});

afterEach(() => rmSync(clone, { recursive: true }));

it('concurrent starts leave one cache, which later starts use', async () => {
  expect(await Promise.all([get(), get(), get()])).toEqual(['one', 'one', 'one']);
  expect(cacheFiles()).toHaveLength(1);
  const path = cacheFiles()[0]!;
  utimesSync(path, 1, 1);
  expect(await get()).toBe('one');
  // A start replaces or removes a cache that it cannot use.
  expect(statSync(path).mtimeMs).toBe(1_000);
});

it('runs a changed source of the same length, which V8 cannot tell from the cached one', async () => {
  expect(await get()).toBe('one');
  writeSource('two');
  expect(await get()).toBe('two');
});

it('ignores a damaged cache, and needs none', async () => {
  await get();
  const path = cacheFiles()[0]!;
  const saved = readFileSync(path, 'latin1');
  expect(saved).toContain('one');
  for (const damaged of [saved.replaceAll('one', 'bad'), saved.slice(0, 100), '']) {
    writeFileSync(path, damaged, 'latin1');
    expect(await get()).toBe('one');
  }
  expect(await get('package.json')).toBe('one');
});
