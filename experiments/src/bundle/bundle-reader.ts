/** Reads the files of a bundle. Each function throws `UnreadableData` for a damaged one. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type BundleTable, bundleFiles, type RunRecord, runRecordFormat } from '@skep/contract';
import { HISTORY_FILE } from '@skep/contract/study/history';
import { jsonOf } from '@skep/contract/unknown-values';
import { parse } from 'csv-parse/sync';
import { textOfCell } from '../basics/csv.ts';
import type { RunData, TableReader } from '../statistics/results.ts';
import { damagedFile, intactFile } from './checksums.ts';
import { ResultsError, readChunks, readJson } from './files.ts';

/** Returns undefined if the record is missing. */
export function readRecord(bundle: string): RunRecord | undefined {
  // This comes first, so that a newer format gets its own message.
  const record = readJson(join(bundle, bundleFiles.run), runRecordFormat);
  if (record !== undefined) intactFile(bundle, bundleFiles.run);
  return record;
}

export const readData = (bundle: string): RunData & { table: TableReader } => ({
  samples: () => readJsonLines(bundle, bundleFiles.samples),
  events: () => readJsonLines(bundle, bundleFiles.events),
  // Without this file, the figures of the workload have no value.
  history: () => (existsSync(join(bundle, HISTORY_FILE)) ? readJsonLines(bundle, HISTORY_FILE) : []),
  table: (name, count) => readTable(bundle, name, count),
});

function readTable(bundle: string, name: BundleTable, count: number): Record<string, string>[] {
  const path = join(bundle, name);
  const text = existsSync(path) ? readFileSync(intactFile(bundle, name)) : '';
  // A row that lacks cells is left out, and is then missed below.
  const [columns = [], ...rows] = parse(text, { skip_records_with_error: true });
  if (rows.length < count)
    throw new ResultsError('no-data', `${path} is missing, or lacks some of its rows.`);
  return rows.map((cells) => Object.fromEntries(columns.map((each, at) => [each, textOfCell(cells[at]!)])));
}

/** Reads in parts, because a long run has more samples than fit in memory. */
function* readJsonLines<T>(bundle: string, file: string): Generator<T> {
  const path = intactFile(bundle, file);
  if (!existsSync(path)) return;
  let rest = '';
  for (const chunk of readChunks(path)) {
    const lines = (rest + chunk.toString('latin1')).split('\n');
    rest = lines.pop()!;
    for (const line of lines) {
      const value = jsonOf(Buffer.from(line, 'latin1').toString());
      if (value === undefined) throw damagedFile(path, 'one of its lines is not JSON');
      yield value as T;
    }
  }
}
