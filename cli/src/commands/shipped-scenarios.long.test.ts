/** Checks that two of the example scenarios pass. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runCli } from '../testing/run-cli.ts';

const scenarios = join(import.meta.dirname, '../../../scenarios');

it.each(['leader-dies', 'partition'])('%s', { timeout: 120_000 }, async (name) => {
  const directory = mkdtempSync(join(tmpdir(), 'skep-scenarios-'));
  const args = ['run', join(scenarios, `${name}.yaml`), '--out', directory];
  const { code, stdout } = await runCli(args, join(directory, 'state'));
  expect({ code, stdout }).toMatchObject({ code: 0, stdout: expect.stringMatching(/^passed$/m) });
  rmSync(directory, { recursive: true });
});
