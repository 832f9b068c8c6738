/** Compares the lists that we keep by hand with the code, so that an outdated list cannot spoil a long run. */
import { globSync, readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { currentBuild, root } from '../../tools/current-build.ts';
import { builtFiles } from './built-files.ts';

/** Includes types, which importing the module would not show. */
function namesOf(path: string): string[] {
  const text = readFileSync(path, 'utf8');
  const matches = (pattern: RegExp) => [...text.matchAll(pattern)].map(([, found]) => found!);
  return [
    ...matches(/^export (?:async |abstract )?(?:class|const|function\*?|interface|type) (\w+)/gm),
    ...matches(/^export (?:type )?\{([^}]*)\}/gm).flatMap((list) => list.match(/\w+(?=\s*(,|$))/g)!),
    ...matches(/^export (?:type )?\* from '(.*)'/gm).flatMap((other) =>
      namesOf(createRequire(path).resolve(other)),
    ),
  ];
}

it('the stable entry points export the listed names', async () => {
  const entries = ['', 'discovery/dht', 'discovery/tracker', 'host/node', 'metainfo', 'web', 'wire'];
  const sections = entries.map((entry) => {
    const names = [...new Set(namesOf(join(root, 'p2p-core/src', entry, 'index.ts')))].sort();
    return `${join('@skep/p2p-core', entry)}\n${names.map((name) => `  ${name}\n`).join('')}`;
  });
  // Record new names with `vitest run test/architecture/lists.test.ts --update`. Removing one breaks users' programs.
  await expect(sections.join('\n')).toMatchFileSnapshot('../../p2p-core/public-names.txt');
});

it('the build has the listed files', async () => {
  const onlyForTheCommand = ['Dockerfile', 'charts', 'playground', 'templates'];
  const files = readdirSync(await currentBuild()).filter((name) => !name.endsWith('.mjs'));
  expect(files.sort()).toEqual([...builtFiles, ...onlyForTheCommand].sort());
});

it('the tests that the gate names exist', () => {
  const lines = [...readFileSync(join(root, '.ci/gate'), 'utf8').matchAll(/^(test\/\S+) *(.*)$/gm)];
  const missing = lines.filter(([, path, name]) => !readFileSync(join(root, path!), 'utf8').includes(name!));
  expect(lines).not.toEqual([]);
  expect(missing.map(([line]) => line)).toEqual([]);
});

it('test/README.md has a row for each folder', () => {
  const cwd = join(root, 'test');
  const listed = readFileSync(join(cwd, 'README.md'), 'utf8').match(/(?<=^\| `)[^`]+(?=\/`)/gm)!;
  // Look for sources, because a folder that Git has removed can stay behind with ignored files.
  const folders = globSync('{*,bug-search/*}/*.ts', { cwd }).map((path) => dirname(path));
  expect(new Set(listed)).toEqual(new Set(folders));
});
