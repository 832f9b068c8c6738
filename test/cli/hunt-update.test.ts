/** A hunt on real processes, for a bug that only a crash during the restart of an update shows. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runCli, startCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { writeRelease } from './releases.ts';

/** Rewrites the values at the first start. Until that is over, only the memory has them. */
const migration = `
const fs = await import('node:fs');
const [file, mark] = ['values', 'migrated'].map((name) => process.env.SKEP_DATA + '/' + name);
if (!fs.existsSync(mark)) {
  const all = fs.readFileSync(file);
  fs.truncateSync(file);
  await new Promise((resolve) => setTimeout(resolve, 3000));
  fs.writeFileSync(file, all);
  fs.writeFileSync(mark, '');
}`;

it('finds a migration that loses data in a crash, and writes a test that the fix passes', async () => {
  const scenario = { rollback: 'never', hunt: { faults: ['crash'], longest: '1s' } };
  const { args, out } = writeRelease('files', { scenario });
  const at = (name: string) => join(out, '..', name);
  const read = (name: string) => readFileSync(at(name), 'utf8');
  writeFileSync(at('new/store.mjs'), migration + read('new/store.mjs'));

  const hunt = startCli(['hunt', ...args.slice(1), '--jobs', '1'], at('state'));
  onTestFinished(() => void hunt.child.kill('SIGINT'));
  await vi.waitFor(() => read('release.found-1.yaml'), { timeout: 240_000, interval: 200 });
  hunt.child.kill('SIGINT');
  const { stdout } = await hunt.finished;
  expect(stdout).toMatch(/on all nodes, during which db-2 was killed for 1 s, 0 s into the change of db-2/);

  const rerun = () => runCli(['run', at('release.found-1.yaml'), '--out', out], at('state'));
  const before = await rerun();
  expect(before.stdout).toMatch(/✗ durable/);
  writeFileSync(at('new/store.mjs'), read('new/store.mjs').replace('fs.truncateSync(file);', ''));
  const after = await rerun();
  expect(after.code, after.stdout + after.stderr).toBe(0);
}, 400_000);
