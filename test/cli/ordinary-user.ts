/** Runs `skep` without root, from a test that has it. */
import { execFileSync } from 'node:child_process';
import { chmodSync, cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startCli } from 'skep/testing';
import { afterAll, beforeAll } from 'vitest';

const NOBODY = '65534';

/** Returns a replacement for `startCli`. It uses copies of Node and of the build, because the clone may be private. */
export function asOrdinaryUser() {
  const folder = mkdtempSync(join(tmpdir(), 'skep-user-'));
  beforeAll(async () => {
    // This renews the build.
    await startCli(['--version'], join(folder, 'state')).finished;
    const dist = join(import.meta.dirname, '../../cli/dist');
    const build = JSON.parse(readFileSync(join(dist, 'bundle.json'), 'utf8'));
    cpSync(join(dist, build.folder), join(folder, 'skep'), { recursive: true });
    cpSync(process.execPath, join(folder, 'node'));
    execFileSync('chmod', ['-R', 'a+rX', folder]);
    chmodSync(folder, 0o777);
  }, 120_000);
  afterAll(() => rmSync(folder, { recursive: true }));
  const becomeUser = ['setpriv', '--reuid', NOBODY, '--regid', NOBODY, '--clear-groups'];
  // `startCli` adds its own Node and script to this prefix, so the shell drops those two.
  const prefix = [...becomeUser, 'sh', '-c', 'shift 2; cd "$0"; exec ./node skep/skep.mjs "$@"', folder];
  return (args: readonly string[], state: string) => startCli(args, state, { HOME: folder }, prefix);
}
