/** Checks the manifests of the packages, and what `npm ci` runs. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { version } from '@skep/host/version';
import { expect, it } from 'vitest';
import { versionConflicts } from '../../tools/release.ts';

const read = (path: string) => readFileSync(join(import.meta.dirname, '../..', path), 'utf8');
const { workspaces, allowScripts } = JSON.parse(read('package.json'));
const locked: [string, { hasInstallScript?: true; deprecated?: string }][] = Object.entries(
  JSON.parse(read('package-lock.json')).packages,
);

it('only the packages that users install have a version, and it is the same', () => {
  for (const folder of ['.', ...workspaces]) {
    const manifest = JSON.parse(read(`${folder}/package.json`));
    // The code reads Skep's version from host/package.json. The contract may not import that.
    const hasVersion = ['host', 'contract'].includes(folder) || manifest.scripts?.prepack !== undefined;
    expect(manifest.version, folder).toBe(hasVersion ? version : undefined);
  }
});

it('a release accepts only the tag of the version that all files state', () => {
  expect(versionConflicts(`v${version}`)).toEqual([]);
  expect(versionConflicts('v0.0.0')).toEqual(
    expect.arrayContaining([
      'cli/package.json',
      'package-lock.json',
      'bindings/python/pyproject.toml',
      'charts/skep/Chart.yaml',
      'CHANGELOG.md',
      'cli/README.md',
    ]),
  );
});

it('each install script is allowed or denied, and none is telemetry', () => {
  const withScripts = locked.filter(([path, { hasInstallScript }]) => path !== '' && hasInstallScript);
  const names = withScripts.map(([path]) => path.split('node_modules/').at(-1));
  expect(new Set(names)).toEqual(new Set(Object.keys(allowScripts)));
  expect(names).not.toContain('@scarf/scarf');
});

it('the AWS SDK clients have one version', () => {
  const versions = ['.', ...workspaces].flatMap((folder) => {
    const { dependencies, devDependencies } = JSON.parse(read(`${folder}/package.json`));
    // "Dependencies" in CONTRIBUTING.md explains the exception.
    const { '@aws-sdk/client-freetier': _, ...all } = { ...dependencies, ...devDependencies };
    return Object.keys(all).flatMap((name) => (name.startsWith('@aws-sdk/') ? all[name] : []));
  });
  expect([...new Set(versions)]).toHaveLength(1);
});

it('no workspace has its own node_modules, because the containers hide only that of the root', () => {
  expect(locked.map(([path]) => path).filter((path) => /^[\w-]+\/node_modules\//.test(path))).toEqual([]);
});

it('no dependency is deprecated', () => {
  expect(locked.filter(([, { deprecated }]) => deprecated)).toEqual([]);
});
