/** Tests when cli/bin/skep.js builds, in a small clone whose build copies one file. */
import { execFileSync } from 'node:child_process';
import { cpSync, globSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { root } from '../../tools/current-build.ts';

const BUILD = `import { cpSync } from 'node:fs';
export async function buildCommand(folder) {
  cpSync('cli/src/say.js', folder + '/skep.mjs');
}`;

it('builds again only after a source has changed', () => {
  const clone = mkdtempSync(join(tmpdir(), 'skep-start-'));
  onTestFinished(() => rmSync(clone, { recursive: true }));
  for (const path of ['cli/bin/skep.js', 'tools/current-build.ts'])
    cpSync(join(root, path), join(clone, path));
  mkdirSync(join(clone, 'cli/src'));
  symlinkSync(join(root, 'node_modules'), join(clone, 'node_modules'));
  writeFileSync(join(clone, 'package.json'), '{ "type": "module" }');
  writeFileSync(join(clone, 'tools/build.ts'), BUILD);
  const source = join(clone, 'cli/src/say.js');
  const env = { XDG_CACHE_HOME: join(clone, 'cache') };
  const start = () =>
    execFileSync(process.execPath, ['cli/bin/skep.js'], { cwd: clone, env, encoding: 'utf8' });
  const builds = () => globSync('cli/dist/*/skep.mjs', { cwd: clone });

  writeFileSync(source, "console.log('one');");
  expect([start(), start()]).toEqual(['one\n', 'one\n']);
  expect(builds()).toHaveLength(1);
  writeFileSync(source, "console.log('two');");
  expect(start()).toBe('two\n');
  expect(builds()).toHaveLength(2);
});
