/**
 * The examples that run on several runners with the same file. A test changes only counts, times and the base image,
 * because it cannot pull the public one.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { parse, stringify } from 'yaml';
import { BASE_IMAGE } from '../containers/image.ts';

/** Runs the `skep` command, and adds the options of a runner. */
export type RunSkep = (args: string[]) => Promise<{ code: number | null; stdout: string; stderr: string }>;

/** Gives `work` a temporary copy of an example. Its Dockerfile gets the tests' base image. */
async function withExample<T>(name: string, work: (folder: string) => Promise<T>): Promise<T> {
  const copy = mkdtempSync(join(tmpdir(), `skep-${name}-`));
  try {
    cpSync(join(import.meta.dirname, '../../examples', name), copy, { recursive: true });
    for (const path of globSync(join(copy, '**/Dockerfile')))
      writeFileSync(path, readFileSync(path, 'utf8').replace('debian:bookworm-slim', BASE_IMAGE));
    // As in a clone, the scenario may use all files of the example.
    execFileSync('git', ['init', '--quiet', copy]);
    return await work(copy);
  } finally {
    rmSync(copy, { recursive: true });
  }
}

async function expectPass(run: RunSkep, file: string) {
  const { code, stdout, stderr } = await run(['run', file, '--out', join(file, '../runs'), '--json']);
  expect(code, stdout + stderr).toBe(0);
  return JSON.parse(stdout);
}

/** Runs the README's Redis scenario once, and returns its record. */
export async function runRedis(run: RunSkep, { builds }: { builds: boolean }) {
  const record = await withExample('redis-sentinel', (folder) => expectPass(run, join(folder, 'hunt.yaml')));
  expect(record.metrics.acknowledged).toBeGreaterThan(0);
  expect(record.builds).toEqual(builds ? { '.': expect.stringMatching(/^[0-9a-f]{64}$/) } : undefined);
  return record;
}

/** Takes three nodes to another release of a library, and back. */
export async function runRehearsalExample(run: RunSkep) {
  const record = await withExample('rehearsal', (folder) => {
    const file = join(folder, 'test/e2e/release.yaml');
    const scenario = parse(readFileSync(file, 'utf8'));
    scenario.cluster.groups.store.minReady = '3s';
    writeFileSync(file, stringify(scenario));
    return expectPass(run, file);
  });
  expect(record.stages).toMatchObject(Array(4).fill({ outcome: 'passed' }));
}
