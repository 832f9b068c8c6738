/** How `skep exec` enters a node on each runner that has `clusters`. The registry would load all runners, which takes too long. */
import type { ExecLine } from './interface/runner.ts';

export const execLines: Readonly<Record<string, () => Promise<ExecLine>>> = {
  process: async () => (await import('./process/exec-line.ts')).execLine,
  docker: async () => (await import('./docker/exec-line.ts')).execLine,
  kubernetes: async () => (await import('./kubernetes/exec-line.ts')).execLine,
};
