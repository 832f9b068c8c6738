/** Finds the files and processes that a command has left behind. Works only on Linux. */
import { readdirSync, readFileSync } from 'node:fs';
import { expect } from 'vitest';

/** Returns the command lines of processes whose environment contains `place`. */
export function processesOf(place: string): string[] {
  return readdirSync('/proc').flatMap((pid) => {
    if (!/^\d+$/.test(pid) || Number(pid) === process.pid) return [];
    try {
      const environment = readFileSync(`/proc/${pid}/environ`, 'utf8');
      return environment.includes(place) ? [readFileSync(`/proc/${pid}/cmdline`, 'utf8')] : [];
    } catch {
      return [];
    }
  });
}

/** `scratch` is the command's TMPDIR. */
export async function expectNothingLeft(scratch: string, withinMs = 20_000): Promise<void> {
  const leftovers = () => ({ files: readdirSync(scratch), processes: processesOf(scratch) });
  for (let waitedMs = 0; waitedMs < withinMs; waitedMs += 100) {
    const { files, processes } = leftovers();
    if (files.length + processes.length === 0) break;
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  expect(leftovers()).toEqual({ files: [], processes: [] });
}
