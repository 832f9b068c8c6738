/** An image is the same on every runner. These images come from a repository with the usual layout. */
import { cpSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RunRecord } from '@skep/contract';
import { expect, onTestFinished } from 'vitest';
import { BASE_IMAGE } from '../containers/image.ts';
import type { RunSkep } from './portable-examples.ts';

/** The stages of images/docker/app.Dockerfile. images/src/report.pl has the checks. */
const targets = ['noshell', 'ownuser', 'dropsrights'];

/** Runs a node of each image, without a `command`, and crashes it once. `env` reaches all of them. Returns the record. */
export async function expectImagesToRunUnchanged(run: RunSkep, env: Record<string, string> = {}) {
  const repository = mkdtempSync(join(tmpdir(), 'skep-images-'));
  onTestFinished(() => rmSync(repository, { recursive: true }));
  cpSync(join(import.meta.dirname, 'images'), repository, { recursive: true });
  for (const folder of ['.git', 'test/e2e']) mkdirSync(join(repository, folder), { recursive: true });
  const args = { BASE_IMAGE, GREETING: 'hello, "$USER"' };
  const groups = targets.map((target) => [
    target,
    {
      build: { context: '../..', dockerfile: 'docker/app.Dockerfile', target, args },
      files: ['../../src'],
      env,
    },
  ]);
  const metrics = targets.map((name) => ({
    metric: `${name}.isRight`,
    atLeast: 1,
    from: 'lastFault',
    within: '60s',
  }));
  const scenario = {
    name: 'images',
    cluster: { groups: Object.fromEntries(groups) },
    timeline: [{ at: '1s', fault: { kind: 'crash', nodes: targets, for: '1s' } }],
    expect: { metrics },
  };
  const file = join(repository, 'test/e2e/images.yaml');
  writeFileSync(file, JSON.stringify(scenario));
  const { code, stdout, stderr } = await run(['run', file, '--out', join(repository, 'runs')]);
  expect(code, stdout + stderr).toBe(0);
  expect(stderr).toMatch(/The nodes get \.\.\/\.\.\/src as src \(1 file, .*The context of .* \(3 files, /s);
  const record: RunRecord = JSON.parse(readFileSync(globSync(`${repository}/runs/*/run.json`)[0]!, 'utf8'));
  return record;
}
