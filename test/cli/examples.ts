/** Runs the examples on processes. Each run has its own folders, so that several can overlap. */
import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { runCli } from 'skep/testing';
import { afterAll, expect } from 'vitest';
import { parse, stringify } from 'yaml';

export const examples = join(import.meta.dirname, '../../examples');

/** Call this once at the top of a test file. */
export function openExamples() {
  const directory = mkdtempSync(join(tmpdir(), 'skep-examples-'));
  afterAll(() => rmSync(directory, { recursive: true }));
  const newFolder = (name: string) => mkdtempSync(join(directory, `${name}-`));
  const skep = (args: string[]) => runCli(args, newFolder('state'));
  const start = (path: string, ...options: string[]) =>
    skep(['run', path, '--out', newFolder('runs'), ...options]);

  /** Returns the result of a run or a study, which must pass. */
  async function run(path: string, runner = 'process', ...options: string[]) {
    const { code, stdout, stderr } = await start(path, '--runner', runner, '--json', ...options);
    expect(code, stdout + stderr).toBe(0);
    return JSON.parse(stdout);
  }

  /** Copies an example and installs its dependencies. Its study becomes a single run, which a test can shrink. */
  async function copyExample(name: string, file = 'scenario.yaml') {
    const copy = newFolder(name);
    cpSync(join(examples, name), copy, { recursive: true, filter: (path) => !path.endsWith('node_modules') });
    if (existsSync(join(copy, 'package.json')))
      await promisify(execFile)('npm', ['ci', '--ignore-scripts', '--prefer-offline', '--no-audit'], {
        cwd: copy,
      });
    const path = join(copy, file);
    const { vary: _vary, repeats: _repeats, ...scenario } = parse(readFileSync(path, 'utf8'));
    const runWith = (fields: object, runner?: string, ...options: string[]) => {
      writeFileSync(path, stringify({ ...scenario, ...fields }));
      return run(path, runner, ...options);
    };
    return { path, scenario, runWith };
  }

  return { skep, start, run, copyExample };
}
