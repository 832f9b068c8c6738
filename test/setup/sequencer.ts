/** Orders the test files by the times in `.ci/times`, which `.ci/run record` writes. */
import { readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

const root = join(import.meta.dirname, '../..');
/** The record leaves out quick files. */
const UNRECORDED_SECONDS = 1;

/**
 * Starts the slowest files first. Otherwise one of them could start last, and keep all other workers idle.
 *
 * The slowest files are nearly all for AWS, and too many emulated accounts would starve each other. So these files and the
 * others form two queues, which advance by the same share of their total time.
 */
export function schedule(paths: readonly string[], times: ReadonlyMap<string, number>): string[] {
  const secondsOf = (path: string) => times.get(path) ?? UNRECORDED_SECONDS;
  const queues = Map.groupBy(paths, (path) => path.startsWith('test/aws/'));
  const starts = new Map<string, number>();
  for (const queue of queues.values()) {
    const total = queue.reduce((sum, path) => sum + secondsOf(path), 0);
    let before = 0;
    for (const path of queue.toSorted((a, b) => secondsOf(b) - secondsOf(a))) {
      starts.set(path, before / total);
      before += secondsOf(path);
    }
  }
  return paths.toSorted((a, b) => starts.get(a)! - starts.get(b)!);
}

export function recordedTimes(): Map<string, number> {
  const lines = readFileSync(join(root, '.ci/times'), 'utf8').matchAll(/^ *(\d+) s +(\S+)$/gm);
  return new Map([...lines].map(([, seconds, path]) => [path!, Number(seconds)]));
}

export class ByRecordedTime extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const times = recordedTimes();
    const projects = Map.groupBy(await super.sort(files), ({ project }) => project.name);
    return [...projects.values()].flatMap((own) => {
      const byPath = new Map(own.map((file) => [relative(root, file.moduleId), file]));
      return schedule([...byPath.keys()], times).map((path) => byPath.get(path)!);
    });
  }
}
