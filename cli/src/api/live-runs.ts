/**
 * Lets `skep nodes`, `logs`, `exec` and `port-forward` find the local runs that are in progress. Each has a file in the
 * state directory. The file holds the run's token, so only the user can read it.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { identifyProcess, isAlive } from '@skep/host/process-identity';
import * as z from 'zod';
import { readProcessRecord, writePrivately } from '../basics/private-files.ts';
import { Address } from './records.ts';
import { RunnerChoice } from './runner-choice.ts';

const LiveRun = Address.extend({
  /** Selects the run in `--cluster`. */
  name: z.string(),
  /** Says which run this is, such as `redis, seed 1`. */
  title: z.string(),
  /** The name of its cluster in its own control API. */
  cluster: z.string(),
  token: z.string(),
  runner: RunnerChoice,
});
export type LiveRun = z.infer<typeof LiveRun>;

const folderIn = (stateDirectory: string) => join(stateDirectory, 'live-runs');

/** Registers a run of this process, and returns a function that removes it. Throws the system's error. */
export function announceRun(
  stateDirectory: string,
  run: Omit<LiveRun, 'name' | 'pid' | 'startTime'>,
): () => void {
  const name = `run-${randomBytes(2).toString('hex')}`;
  const path = join(folderIn(stateDirectory), `${name}-${process.pid}.json`);
  mkdirSync(folderIn(stateDirectory), { recursive: true, mode: 0o700 });
  writePrivately(path, JSON.stringify({ ...run, name, ...identifyProcess(process.pid) }));
  return () => rmSync(path, { force: true });
}

/** Also deletes the files of commands that were killed. */
export function readLiveRuns(stateDirectory: string): LiveRun[] {
  const folder = folderIn(stateDirectory);
  const files = existsSync(folder) ? readdirSync(folder).filter((name) => name.endsWith('.json')) : [];
  const runs = files.flatMap((file) => {
    const run = readProcessRecord(join(folder, file), LiveRun);
    if (run !== undefined && isAlive(run)) return run;
    if (run !== undefined) rmSync(join(folder, file), { force: true });
    return [];
  });
  return runs.sort((one, other) => one.title.localeCompare(other.title, 'en', { numeric: true }));
}
