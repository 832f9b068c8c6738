/** Lints the packages' shell scripts and all Python. Needs ShellCheck and bindings/python/scripts/install-tools. */
import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { expect, it } from 'vitest';
import { root } from '../../tools/current-build.ts';

function expectSuccess(program: string, args: string[]): void {
  const { status, error, stdout, stderr } = spawnSync(program, args, { cwd: root });
  expect(status, error?.message ?? `${stdout}${stderr}`).toBe(0);
}

it('ShellCheck accepts every .sh file in the sources', () => {
  const files = globSync('*/src/**/*.sh', { cwd: root });
  expect(files).not.toEqual([]);
  expectSuccess('shellcheck', [...files, 'tools/install-from-git']);
});

// These tools find the files themselves, and skip those that Git ignores.
it.each([
  ['ruff check', 'ruff', ['check', '--no-cache']],
  ['ruff format', 'ruff', ['format', '--check', '--no-cache']],
  ['mypy', 'mypy', []],
])('%s accepts every .py file in the sources', { timeout: 120_000 }, (_, tool, args) => {
  expectSuccess(`bindings/python/.venv/bin/${tool}`, args);
});
