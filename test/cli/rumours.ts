/** The Python example, which must pass unchanged on every runner with real nodes. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RunRecord } from '@skep/contract';
import type { Finished } from 'skep/testing';
import { expect } from 'vitest';

const folder = join(import.meta.dirname, '../../examples/rumours');

/** `skep` adds the options of its runner. */
export async function runRumours(
  out: string,
  skep: (args: string[]) => Promise<Finished>,
): Promise<RunRecord> {
  const { code, stdout, stderr } = await skep(['run', join(folder, 'scenario.yaml'), '--out', out, '--json']);
  expect(code, stdout + stderr).toBe(0);
  const record: RunRecord = JSON.parse(stdout);
  const sha256 = createHash('sha256')
    .update(readFileSync(join(folder, 'rumours.py')))
    .digest('hex');
  expect(record.files).toEqual({ 'rumours.py': sha256 });
  return record;
}
