/** Loads the simulator of another commit beside the current one. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Scenario } from '@skep/contract';
import type { runInSim } from '@skep/sim';

const root = join(import.meta.dirname, '../../..');

export interface Simulator {
  readonly Scenario: typeof Scenario;
  readonly runInSim: typeof runInSim;
}

/** Throws if git does not know the commit. The commit uses the third-party packages that are installed now. */
export async function simulatorAt(commit: string): Promise<Simulator> {
  const archive = execFileSync('git', ['archive', commit], { cwd: root, maxBuffer: Infinity });
  // The folder lies inside the repository, so that Node finds the installed packages above it.
  mkdirSync(join(root, 'runs'), { recursive: true });
  const folder = mkdtempSync(join(root, 'runs/commit-'));
  process.once('exit', () => rmSync(folder, { recursive: true }));
  execFileSync('tar', ['-x', '-C', folder], { input: archive });
  // These links are relative, so their copies lead to the commit's own workspaces.
  const links = 'node_modules/@skep';
  cpSync(join(root, links), join(folder, links), { recursive: true, verbatimSymlinks: true });
  return {
    ...(await import(join(folder, 'contract/src/index.ts'))),
    ...(await import(join(folder, 'sim/src/index.ts'))),
  };
}
