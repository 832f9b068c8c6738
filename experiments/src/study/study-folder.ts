/**
 * The folder of a study. The manifest and the bundles are the data; tables and reports are made from them.
 * Every change is one rename, so shards can share a folder without locks, and a crash damages nothing.
 */
import { cpSync, existsSync, lstatSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { bundleFiles, type RunRecord, StudyManifest, studyFiles, studyManifestFormat } from '@skep/contract';
import { toCsv } from '../basics/csv.ts';
import { readData, readRecord } from '../bundle/bundle-reader.ts';
import { BundleWriter, isSameBundle, placeBundle } from '../bundle/bundle-writer.ts';
import { intactFile, replaceInBundle, requireLengths } from '../bundle/checksums.ts';
import {
  draftOf,
  finalName,
  jsonText,
  moveIfFree,
  numbered,
  ResultsError,
  readJson,
  remove,
  replaceFile,
  takeAndRemove,
} from '../bundle/files.ts';
import { type PlannedRun, planOfManifest, type StudyPlan } from '../plan/plan.ts';
import { secretsOfPlan } from '../plan/plan-secrets.ts';
import { renderReport } from '../report/page.ts';
import { analyse } from '../statistics/analyse.ts';
import { type FinishedRun, resultsOfRun, resultsOfStudy, type StudyResults } from '../statistics/results.ts';
import { rowsOf } from '../statistics/table.ts';
import { buildsOf, countsInStudy } from '../statistics/values.ts';

/** Methods throw the system's error if the disk fails, and `UnreadableData` for a newer or damaged file. */
export class StudyFolder {
  readonly path: string;
  readonly study: StudyPlan;

  private constructor(path: string, study: StudyPlan) {
    this.path = path;
    this.study = study;
  }

  /** Reads an existing folder. Throws `ResultsError` or `ScenarioError`. */
  static read(path: string): StudyFolder {
    const manifest = manifestIn(path);
    if (manifest === undefined) throw missing(path, studyFiles.manifest);
    return new StudyFolder(path, planOfManifest(manifest));
  }

  /** Returns the last of the folders `path`, `path-2`, … that holds this study. `isNamed` prefers `path`. */
  static find(path: string, study: StudyPlan, isNamed = false): StudyFolder | undefined {
    const found = [...numbersAt(path), ...(isNamed ? [1] : [])].findLast((number) =>
      holds(numbered(path, number), study),
    );
    return found === undefined ? undefined : new StudyFolder(numbered(path, found), study);
  }

  /**
   * Continues the study in the folder that `find` returns, or creates the next numbered folder. The number
   * of repeats may differ from the last time. With `fresh`, always creates a folder.
   */
  static open(path: string, study: StudyPlan, { fresh = false, isNamed = false } = {}): StudyFolder {
    for (;;) {
      // Choose the name before the search. If another shard then creates the folder, the move fails.
      const next = numbered(path, (numbersAt(path).at(-1) ?? 0) + 1);
      const found = fresh ? undefined : StudyFolder.find(path, study, isNamed);
      if (found !== undefined) return found.#updateRepeats();
      if (create(next, study.manifest)) return new StudyFolder(next, study);
    }
  }

  #updateRepeats(): this {
    const { manifest, table, rows, summary, report } = studyFiles;
    if (manifestIn(this.path)?.repeats === this.study.manifest.repeats) return this;
    for (const outdated of [summary, report, table, rows]) remove(join(this.path, outdated));
    replaceFile(join(this.path, manifest), jsonText(this.study.manifest));
    return this;
  }

  bundleOf(run: PlannedRun): string {
    return join(this.path, studyFiles.bundles, run.name);
  }

  /** The record that counts for the study. An interrupted run has none. */
  recordOf(run: PlannedRun): RunRecord | undefined {
    const record = this.savedRecordOf(run);
    return record?.interrupted ? undefined : record;
  }

  /** Returns undefined if the run's bundle is missing or incomplete. */
  savedRecordOf(run: PlannedRun): RunRecord | undefined {
    const bundle = this.bundleOf(run);
    if (!Object.values(bundleFiles).every((file) => existsSync(join(bundle, file)))) return undefined;
    const record = readRecord(bundle);
    if (record?.seed !== run.seed) return undefined;
    requireLengths(bundle);
    // An earlier release has saved its records with these values.
    return secretsOfPlan(run.variant.plan, run.variant.name).hideIn(record);
  }

  /** Whether the run counts in the statistics. Any other run needs another attempt. */
  isDecided(run: PlannedRun): boolean {
    const record = this.recordOf(run);
    return record !== undefined && countsInStudy(record);
  }

  /** The runs that have reached their end, including the inconclusive ones. */
  finished(): FinishedRun[] {
    return this.study.runs.flatMap((run) => {
      const record = this.recordOf(run);
      return record === undefined ? [] : [{ run, record }];
    });
  }

  results(finished = this.finished()): StudyResults {
    return resultsOfStudy(this.study, finished, (run) => {
      const bundle = this.bundleOf(run);
      return { ...readData(bundle), folder: relative(this.path, bundle) };
    });
  }

  /** Starts the bundle of a run. */
  begin(run: PlannedRun): BundleWriter {
    const path = this.bundleOf(run);
    return new BundleWriter(path, run.variant.scenario, {
      place: (draft) => this.#place(run, draft),
      saved: () => (this.isDecided(run) ? { record: this.recordOf(run)!, path } : undefined),
    });
  }

  /**
   * Copies the bundles from another folder of the same study. Returns the runs whose copy does not count,
   * because this folder has another result. Throws `ResultsError` for another study.
   */
  copyFrom(other: StudyFolder): PlannedRun[] {
    const surplus: PlannedRun[] = [];
    this.requireSameStudy(other);
    for (const { run } of other.finished()) {
      if (isSameBundle(other.bundleOf(run), this.bundleOf(run))) continue;
      const draft = draftOf(this.bundleOf(run));
      try {
        cpSync(other.bundleOf(run), draft, { recursive: true });
        if (this.#place(run, draft) !== this.bundleOf(run)) surplus.push(run);
      } finally {
        remove(draft);
      }
    }
    return surplus;
  }

  /** The builds of Skep that have performed the runs. A control API has another one than the command in the manifest. */
  builds(): string[] {
    return buildsOf(this.finished().map(({ record }) => record));
  }

  /** Throws `ResultsError` if the studies differ in more than the number of repeats, or in the build of Skep. */
  requireSameStudy(other: StudyFolder): void {
    const buildsOfBoth = [
      [this, other].map(({ study }) => study.manifest.versions.skep),
      [this, other].map((folder) => folder.builds().sort().join(' and ')),
    ];
    const [own, foreign] = buildsOfBoth.find(([a, b]) => a && b && a !== b) ?? [];
    if (own !== undefined) {
      throw new ResultsError(
        'different-studies',
        `${this.path} is from Skep ${own}, but ${other.path} is from Skep ${foreign}. ` +
          'Run all parts with one build, or use skep study compare.',
      );
    }
    const fields = differences(this.study.manifest, other.study.manifest);
    if (fields.length === 0) return;
    throw new ResultsError(
      'different-studies',
      `${this.path} and ${other.path} hold different studies: they differ in ${fields.join(' and ')}. ` +
        'Merge only the parts of one study, or use skep study compare.',
    );
  }

  /** Writes the tables, the summary and the report for the runs so far. */
  publish(): StudyResults {
    const write = (file: string, text: string) => replaceFile(join(this.path, file), text);
    this.#removeStaleDrafts();
    for (;;) {
      const finished = this.finished();
      const results = this.results(finished);
      const rows = rowsOf(finished, results);
      write(studyFiles.table, toCsv(rows));
      write(studyFiles.rows, rows.map((row) => `${JSON.stringify(row)}\n`).join(''));
      write(studyFiles.summary, jsonText(analyse(results)));
      write(studyFiles.report, renderReport(results));
      // Another shard may have published more runs meanwhile, and these files replaced its files.
      if (toCsv(rowsOf(this.finished())) === toCsv(rowsOf(finished))) return results;
    }
  }

  /** A killed process leaves drafts. The draft of an undecided run stays, because a shard may be writing it. */
  #removeStaleDrafts(): void {
    const bundles = join(this.path, studyFiles.bundles);
    const runs = new Map(this.study.runs.map((run) => [run.name, run]));
    for (const name of existsSync(bundles) ? readdirSync(bundles) : []) {
      const run = runs.get(finalName(name) ?? '');
      if (run !== undefined && this.isDecided(run)) takeAndRemove(join(bundles, name), this.bundleOf(run));
    }
  }

  /** The first decided attempt counts. Every other attempt moves to the folder of attempts. */
  #place(run: PlannedRun, draft: string): string {
    const bundle = this.bundleOf(run);
    const attempt = join(this.path, studyFiles.attempts, run.name);
    while (!moveIfFree(draft, bundle)) {
      if (isSameBundle(draft, bundle)) return bundle;
      mkdirSync(dirname(attempt), { recursive: true });
      if (this.isDecided(run)) return placeBundle(draft, attempt);
      placeBundle(bundle, attempt);
    }
    return bundle;
  }
}

/**
 * Reads the folder of a study, or the bundle of one run. `extend` may add to each record, from the bundle at its second
 * argument. Throws `ResultsError` or `ScenarioError`.
 */
export function readResults(
  path: string,
  extend = (record: RunRecord, _bundle: string) => record,
): StudyResults {
  if (existsSync(join(path, studyFiles.manifest))) {
    const folder = StudyFolder.read(path);
    const finished = folder.finished();
    return folder.results(
      finished.map(({ run, record }) => ({ run, record: extend(record, folder.bundleOf(run)) })),
    );
  }
  const { record } = readBundle(path);
  requireLengths(path);
  const scenario = readFileSync(intactFile(path, bundleFiles.scenario), 'utf8');
  return resultsOfRun(scenario, extend(record, path), () => readData(path));
}

/** Throws `ResultsError` if the folder is not a bundle. */
export function readBundle(path: string): { record: RunRecord } {
  const record = readRecord(path);
  if (record === undefined) throw missing(path, bundleFiles.run);
  if (!existsSync(join(path, bundleFiles.scenario))) throw missing(path, bundleFiles.scenario);
  return { record };
}

/** Saves the sentence of a hunt's finding in a bundle, so that this and every later report lead with it. */
export function recordFinding(path: string, finding: string): void {
  replaceInBundle(path, bundleFiles.run, jsonText({ ...readBundle(path).record, finding }));
  replaceFile(join(path, studyFiles.report), renderReport(readResults(path)));
}

function missing(path: string, file: string): ResultsError {
  return new ResultsError('not-found', `${path} has no ${file}. Name a folder that skep run wrote.`);
}

const manifestIn = (path: string) => readJson(join(path, studyFiles.manifest), studyManifestFormat);

/** A plan whose `code` is not yet known matches any code. */
function holds(path: string, study: StudyPlan): boolean {
  const manifest = manifestIn(path);
  return manifest !== undefined && !differences(manifest, { code: manifest.code, ...study.manifest }).length;
}

/** Ignores `repeats` and `file`. The effect of `vary` is in `variants`, and the source of `builtImages` is in `code`. */
function differences(one: StudyManifest, other: StudyManifest): string[] {
  const [a, b] = [StudyManifest.parse(one), StudyManifest.parse(other)];
  const fields = StudyManifest.omit({ repeats: true, file: true, vary: true, builtImages: true }).keyof()
    .options;
  return fields.filter((field) => JSON.stringify(a[field]) !== JSON.stringify(b[field]));
}

/** The numbers of the existing `path`, `path-2`, …, in ascending order. */
function numbersAt(path: string): number[] {
  if (!existsSync(dirname(path))) return [];
  const suffixes = readdirSync(dirname(path)).map((name) => Number(/-(\d{1,9})$/.exec(name)?.[1] ?? 1));
  return [...new Set([1, ...suffixes])]
    .filter((number) => lstatSync(numbered(path, number), { throwIfNoEntry: false }))
    .sort((a, b) => a - b);
}

/** Returns false if the name is taken. */
function create(path: string, manifest: StudyManifest): boolean {
  const draft = draftOf(path);
  try {
    mkdirSync(join(draft, studyFiles.bundles), { recursive: true });
    replaceFile(join(draft, studyFiles.manifest), jsonText(manifest));
    replaceFile(join(draft, bundleFiles.scenario), manifest.scenario);
    return moveIfFree(draft, path);
  } finally {
    remove(draft);
  }
}
