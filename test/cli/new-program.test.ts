import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli, shim } from 'skep/testing';
import { afterAll, expect, it } from 'vitest';
import { parse, stringify } from 'yaml';

const directory = mkdtempSync(join(tmpdir(), 'skep-new-program-'));
afterAll(() => rmSync(directory, { recursive: true }));
const at = (name: string) => join(directory, name);

it('writes a program that a crash breaks, until you apply the fix from its last comment', async () => {
  execFileSync(process.execPath, [shim, 'new', 'program', 'mine'], { cwd: directory });
  const { hunt: _hunt, ...scenario } = parse(readFileSync(at('mine.yaml'), 'utf8'));
  const timeline = [{ at: '1s', fault: { kind: 'crash', nodes: 'store-1', for: '1s' } }];
  writeFileSync(at('crash.yaml'), stringify({ ...scenario, timeline, for: '6s' }));
  const run = () =>
    runCli(['run', at('crash.yaml'), '--runner', 'process', '--out', at('runs')], at('state'));

  expect((await run()).stdout).toContain('✗ store.missing');

  const program = readFileSync(at('mine.mjs'), 'utf8');
  const [, bug, fix] = /Change `(.+)` to `(.+)`\.\n$/.exec(program)!;
  writeFileSync(at('mine.mjs'), program.replace(bug!, fix!));
  const { code, stdout, stderr } = await run();
  expect(code, stdout + stderr).toBe(0);
});
