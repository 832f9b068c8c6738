/** Writes a run's bundle to a temporary folder and then renames it, so readers never see half a bundle. */
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  BUNDLE_LOGS,
  BundleTable,
  bundleFiles,
  bundleLog,
  type RunEvent,
  type RunRecord,
  type RunSample,
  studyFiles,
} from '@skep/contract';
import { HISTORY_FILE, type HistoryEntry } from '@skep/contract/study/history';
import { messageOf } from '@skep/contract/unknown-values';
import { renderReport } from '../report/page.ts';
import { resultsOfRun } from '../statistics/results.ts';
import { finishLogs } from './bundle-logs.ts';
import { readData } from './bundle-reader.ts';
import { saveChecksums } from './checksums.ts';
import { draftOf, jsonText, LineFile, moveIfFree, numbered, remove } from './files.ts';

export interface SavedRun {
  /** Inconclusive if any result could not be written. */
  readonly record: RunRecord;
  /** The bundle's folder. Absent if the results could not be written. */
  readonly path?: string;
}

/** The place of a finished bundle, if others may write the same one. */
export interface Destination {
  /** Moves the draft to its place, and returns its path. */
  place(draft: string): string;
  /** The result that another process has saved for the same run, if any. That process removes our draft. */
  saved?(): SavedRun | undefined;
}

/** No method throws. `finish` reports the first write error, such as a full disk, in the verdict. */
export class BundleWriter {
  /** The temporary folder. */
  readonly draft: string;
  readonly #scenario: string;
  readonly #destination: Destination;
  #events: LineFile | undefined;
  #samples: LineFile | undefined;
  #failure: string | undefined;
  readonly #logged = new Set<string>();

  /** `directory` is the path of the finished bundle. */
  constructor(directory: string, scenario: string, destination?: Destination) {
    this.draft = draftOf(directory);
    this.#scenario = scenario;
    this.#destination = destination ?? { place: (draft) => placeBundle(draft, directory) };
    this.#attempt(() => {
      mkdirSync(this.draft, { recursive: true });
      this.#write(bundleFiles.scenario, this.#scenario);
      this.#events = new LineFile(join(this.draft, bundleFiles.events));
      this.#samples = new LineFile(join(this.draft, bundleFiles.samples));
    });
  }

  /** The first write error, as a message for the user. */
  get failure(): string | undefined {
    return this.#failure;
  }

  event(event: RunEvent): void {
    this.#attempt(() => this.#events?.add(JSON.stringify(event)));
  }

  sample(sample: RunSample): void {
    this.#attempt(() => this.#samples?.add(JSON.stringify(sample)));
  }

  /** Appends lines to the log of a node. */
  log(slot: string, text: string): void {
    this.#logged.add(slot);
    this.#attempt(() => {
      if (this.#logged.size === 1) mkdirSync(join(this.draft, BUNDLE_LOGS), { recursive: true });
      appendFileSync(join(this.draft, bundleLog(slot)), text);
    });
  }

  /** Writes the operations of a workload. */
  history(entries: readonly HistoryEntry[]): void {
    const lines = entries.map((entry) => `${JSON.stringify(entry)}\n`);
    this.#attempt(() => this.#write(HISTORY_FILE, lines.join('')));
  }

  table(name: BundleTable, text: string): void {
    this.#attempt(() => this.#write(name, text));
  }

  finish(measured: RunRecord): SavedRun {
    const record = { ...measured, ...(this.#logged.size > 0 && { logs: [...this.#logged].sort() }) };
    const path = this.#attempt(() => {
      this.#events?.close();
      this.#samples?.close();
      // A network file system may report a full disk only when the data is flushed.
      for (const file of [bundleFiles.events, bundleFiles.samples]) {
        appendFileSync(join(this.draft, file), '', { flush: true });
      }
      finishLogs(this.draft, record);
      const results = resultsOfRun(this.#scenario, record, () => readData(this.draft));
      this.#write(studyFiles.report, renderReport(results));
      this.#write(bundleFiles.run, jsonText(record));
      const logs = (record.logs ?? []).map(bundleLog);
      saveChecksums(this.draft, [
        ...Object.values(bundleFiles),
        HISTORY_FILE,
        ...BundleTable.options,
        ...logs,
      ]);
      return this.#destination.place(this.draft);
    });
    this.discard();
    if (path !== undefined) return { record, path };
    return (
      this.#destination.saved?.() ?? {
        record: { ...record, verdict: 'inconclusive', problem: this.#failure },
      }
    );
  }

  /** Removes the temporary folder. Safe to call after `finish`. */
  discard(): void {
    for (const step of [
      () => this.#events?.close(),
      () => this.#samples?.close(),
      () => remove(this.draft),
    ]) {
      try {
        step();
      } catch {
        // Nothing reads a discarded draft.
      }
    }
  }

  #write(file: string, text: string): void {
    writeFileSync(join(this.draft, file), text, { flush: true });
  }

  #attempt<T>(write: () => T): T | undefined {
    try {
      return this.#failure === undefined ? write() : undefined;
    } catch (error) {
      this.#failure = writeFailure(error);
      return undefined;
    }
  }
}

/** Describes an error of the file system for the user. */
export function writeFailure(error: unknown): string {
  const message = messageOf(error);
  const advice = /ENOSPC|EDQUOT|EFBIG/.test(message)
    ? 'Free some space'
    : 'Check that the folder is writable,';
  return `Could not save the results (${message}). ${advice} or choose another folder.`;
}

/**
 * Moves a bundle to `directory` and returns its path. If a different bundle has that name, adds a number to
 * the name. If an identical bundle is there, only one copy remains.
 */
export function placeBundle(bundle: string, directory: string): string {
  for (let number = 1; ; number++) {
    const place = numbered(directory, number);
    if (moveIfFree(bundle, place) || isSameBundle(bundle, place)) {
      remove(bundle);
      return place;
    }
  }
}

/** Whether both bundles are complete and have the same bytes. */
export function isSameBundle(one: string, other: string): boolean {
  return Object.values(bundleFiles).every((file) => {
    const [a, b] = [join(one, file), join(other, file)];
    return existsSync(a) && existsSync(b) && readFileSync(a).equals(readFileSync(b));
  });
}
