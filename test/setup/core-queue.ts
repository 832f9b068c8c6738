/**
 * A queue in which test files wait for the processor. A real cluster that gets no core for six seconds takes its own nodes for
 * dead, so too many files at once would fail by chance. Too few would leave the cores idle, because most system tests
 * wait for much of their time.
 *
 * The queue is a folder with one file for each worker. So all of a user's runs of vitest on this computer share it.
 */
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const folder = join(tmpdir(), `skep-test-queue-${userInfo().uid}`);
const ownEntry = join(folder, String(process.pid));
const POLL_MS = 250;
/** The share of the cores that the queue fills. A load is only an average, so the files need some spare time. */
const PLANNED_SHARE = 0.85;

export interface Entry {
  readonly sinceMs: number;
  /** The average number of cores that the file keeps busy. */
  readonly load: number;
  readonly usesContainers: boolean;
}

/**
 * Returns the entries that may run now. A file starts when all earlier ones have, and at least half of its load fits
 * beside them. If the whole load had to fit, two simulations could not share two cores.
 */
export function admitted(queue: readonly Entry[], cores = availableParallelism()): Entry[] {
  const running: Entry[] = [];
  let load = 0;
  for (const entry of queue.toSorted((a, b) => a.sinceMs - b.sinceMs)) {
    if (running.length > 0 && load + entry.load / 2 > cores * PLANNED_SHARE) break;
    running.push(entry);
    load += entry.load;
  }
  return running;
}

/** Returns the entries of the files that run now. Deletes those of workers that have ended. */
export function runningFiles(): Entry[] {
  const pids = readdirSync(folder).filter((name) => /^\d+$/.test(name));
  const queue = pids.flatMap((pid): Entry[] => {
    try {
      process.kill(Number(pid), 0);
      return [JSON.parse(readFileSync(join(folder, pid), 'utf8'))];
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') rmSync(join(folder, pid), { force: true });
      return [];
    }
  });
  return admitted(queue);
}

/** Resolves when the file may start. */
export async function joinQueue(file: Omit<Entry, 'sinceMs'>): Promise<void> {
  const sinceMs = performance.timeOrigin + performance.now();
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${ownEntry}.new`, JSON.stringify({ ...file, sinceMs }));
  renameSync(`${ownEntry}.new`, ownEntry);
  while (!runningFiles().some((entry) => entry.sinceMs === sinceMs)) await sleep(POLL_MS);
}

export function leaveQueue(): void {
  rmSync(ownEntry, { force: true });
}
