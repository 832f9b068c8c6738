/** Reads and renews the report's data: one table of runs per study, and a record of where each came from. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { studyFiles } from '@skep/contract';
import { toCsv } from '@skep/experiments';
import { commandOf, type Study, studies } from './studies.ts';

export const root = join(import.meta.dirname, '../..');
export const reportFolder = join(root, 'docs/report');
const originsFile = join(reportFolder, 'data/origins.json');
const tableFile = (name: string) => join(reportFolder, `data/${name}.csv`);

export interface Origin {
  readonly command: string;
  readonly commit: string;
  readonly date: string;
  /** The machine's load average over the last five minutes of the study. Absent if it is unknown. */
  readonly load?: number;
}

export const readOrigins = (): Record<string, Origin> =>
  existsSync(originsFile) ? JSON.parse(readFileSync(originsFile, 'utf8')) : {};

/** Returns one object per run. Empty cells are empty strings. */
export function readTable(name: string): Record<string, string>[] {
  const cellsOf = (line: string) =>
    [...`${line},`.matchAll(/"((?:[^"]|"")*)",|([^,]*),/g)].map(
      ([, quoted, plain]) => quoted?.replaceAll('""', '"') ?? plain!,
    );
  const [columns = [], ...rows] = readFileSync(tableFile(name), 'utf8').trimEnd().split('\n').map(cellsOf);
  return rows.map((cells) => Object.fromEntries(columns.map((column, at) => [column, cells[at]!])));
}

/** Runs one of Skep's programs with `--json`, and shows its progress. A failed study has a result too. */
export function resultOf<Result>(program: string, args: readonly string[]): Result {
  const { stdout, status, signal } = spawnSync(process.execPath, [program, ...args, '--json'], {
    ...{ cwd: root, encoding: 'utf8', maxBuffer: Infinity },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  if (stdout === '' || (status !== 0 && status !== 1))
    throw new Error(`${args.join(' ')} ended with ${signal ?? `status ${status}`}. See the messages above.`);
  return JSON.parse(stdout);
}

/** Runs a study and replaces its data. Throws if it cannot be completed, and keeps the old data then. */
export function renew(name: string): void {
  const study = studies[name]!;
  const commit = execFileSync('git', ['rev-parse', '--short', 'HEAD'], {
    cwd: root,
    encoding: 'utf8',
  }).trim();
  writeFileSync(tableFile(name), study.isBenchmark ? runBenchmark(study) : runScenario(study));
  const date = new Date().toISOString().slice(0, 10);
  const origin = { command: commandOf(study), commit, date, load: Number(loadavg()[1]!.toFixed(1)) };
  writeFileSync(originsFile, `${JSON.stringify({ ...readOrigins(), [name]: origin }, null, 2)}\n`);
}

function runScenario({ args }: Study): string {
  // `skep run` would reuse the runs of older code if the folder were not new.
  const out = mkdtempSync(join(tmpdir(), 'skep-report-'));
  try {
    const { folder } = resultOf<{ folder: string }>('cli/bin/skep.js', ['run', ...args, '--out', out]);
    return readFileSync(join(folder, studyFiles.table), 'utf8');
  } finally {
    rmSync(out, { recursive: true });
  }
}

function runBenchmark({ args }: Study): string {
  const { sides } = resultOf<{ sides: { name: string; secondsByRound: number[] }[] }>(
    'tools/bench/main.ts',
    args,
  );
  return toCsv(
    sides.flatMap(({ name: variant, secondsByRound }) =>
      secondsByRound.map((seconds, at) => ({
        ...{ variant, repeat: at + 1, verdict: 'passed' },
        downloadLast: Math.round(1_000 * seconds),
      })),
    ),
  );
}
