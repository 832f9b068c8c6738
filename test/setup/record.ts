/** Reads and writes `.ci/times`, the record of what each test file costs. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const recordFile = join(import.meta.dirname, '../../.ci/times');
const HEADER =
  '# The processor time and the wall time of each test file, in seconds. `.ci/run record` writes them.\n';

export interface Cost {
  /** Includes the programs and the containers that the file starts. */
  readonly processorSeconds: number;
  readonly wallSeconds: number;
}

declare module 'vitest' {
  interface TaskMeta {
    cost?: Cost;
  }
}

/** Maps paths from the repository's root to their costs. */
export function readRecord(): Map<string, Cost> {
  const lines = readFileSync(recordFile, 'utf8').matchAll(/^ *(\d+) +(\d+) +(\S+)$/gm);
  return new Map(
    lines.map(([, processor, wall, path]) => [
      path!,
      { processorSeconds: Number(processor), wallSeconds: Number(wall) },
    ]),
  );
}

export function writeRecord(record: ReadonlyMap<string, Cost>): void {
  const column = (seconds: number) => seconds.toFixed(0).padStart(4);
  const lines = [...record.keys()].sort().map((path) => {
    const { processorSeconds, wallSeconds } = record.get(path)!;
    return `${column(processorSeconds)} ${column(wallSeconds)}  ${path}\n`;
  });
  writeFileSync(recordFile, HEADER + lines.join(''));
}
