/** Lints the shell and Python scripts of the packages. Needs ShellCheck and bindings/python/scripts/install-tools. */
import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { expect, it } from 'vitest';
import { root } from '../../tools/current-build.ts';

const ruff = 'bindings/python/.venv/bin/ruff';

it.each([
  ['ShellCheck', 'sh', 'shellcheck', []],
  ['Ruff', 'py', ruff, ['check', '--no-cache', '--config', 'bindings/python/pyproject.toml']],
])('%s accepts every .%s file in the sources', (_, extension, linter, options) => {
  const files = globSync(`*/src/**/*.${extension}`, { cwd: root });
  expect(files).not.toEqual([]);
  const { status, error, stdout, stderr } = spawnSync(linter, [...options, ...files], { cwd: root });
  expect(status, error?.message ?? `${stdout}${stderr}`).toBe(0);
});
