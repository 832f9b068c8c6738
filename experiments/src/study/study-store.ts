/**
 * The studies of a control API on disk. `jobs/ID.json` holds the states of a study's runs, and `results/ID/`
 * is an ordinary study folder.
 */
import { createReadStream, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { createInterface } from 'node:readline';
import {
  type KeepUnknownFields,
  NewStudy,
  type Page,
  type PageQuery,
  parseStored,
  RunView,
  StudyView,
  unknownFieldsOf,
} from '@skep/contract';
import * as z from 'zod';
import { intactFile } from '../bundle/checksums.ts';
import { finalName, jsonText, remove, replaceFile } from '../bundle/files.ts';
import type { StudyPlan } from '../plan/plan.ts';
import { StudyFolder } from './study-folder.ts';

/** A durable copy of the store, for a machine that may be replaced. Paths are relative to the store. */
export interface Archive {
  upload(file: string): Promise<void>;
  /** Downloads the folder's files that are missing on disk. */
  restore(folder: string): Promise<void>;
  /** Deletes all files whose paths begin with `prefix`. */
  remove(prefix: string): Promise<void>;
}

const Job = StudyView.omit({ state: true }).extend({ request: NewStudy, runs: z.array(RunView) });
/** A study that the control API has accepted. */
export type Job = z.infer<typeof Job>;
const jobFormat = {
  schema: Job,
  remedy: 'Move it away to give up that study. Its finished runs stay in the folder `results`.',
};

/** Methods reject if the disk or the archive fails. */
export class StudyStore {
  readonly #directory: string;
  readonly #archive: Archive | undefined;
  readonly #folders = new Map<string, Promise<StudyFolder>>();
  readonly #unknownFields = new Map<string, KeepUnknownFields | undefined>();

  constructor(directory: string, archive?: Archive) {
    this.#directory = directory;
    this.#archive = archive;
  }

  /**
   * Returns the jobs, oldest first. Rejects with `UnreadableData`, because a new study could otherwise take
   * the id of a skipped one.
   */
  async load(): Promise<Job[]> {
    const folder = join(this.#directory, 'jobs');
    mkdirSync(folder, { recursive: true });
    await this.#archive?.restore('jobs');
    const jobs = readdirSync(folder)
      .filter((name) => name.endsWith('.json'))
      .map((name) => {
        const path = join(folder, name);
        const text = readFileSync(path, 'utf8');
        const job = parseStored(jobFormat, text, path);
        this.#unknownFields.set(job.id, unknownFieldsOf(JSON.parse(text), job));
        return job;
      });
    return jobs.sort((one, other) => one.createdAtMs - other.createdAtMs);
  }

  async create(job: Job, plan: StudyPlan): Promise<void> {
    const path = join(this.#directory, 'results', job.id);
    try {
      // A crash may have left a folder without a job.
      remove(path);
      await this.archive(StudyFolder.open(path, plan).path);
      await this.save(job);
    } catch (error) {
      // The caller gets an error, so the next start must not perform the study.
      remove(join(this.#directory, fileOf(job)));
      throw error;
    }
  }

  /** Calls for the same job must not overlap. */
  async save(job: Job): Promise<void> {
    replaceFile(join(this.#directory, fileOf(job)), jsonText(this.#unknownFields.get(job.id)?.(job) ?? job));
    await this.#archive?.upload(fileOf(job));
  }

  /** The job goes last. So the caller can try again after a failure, and a new study never finds old results. */
  async remove(job: Job): Promise<void> {
    for (const path of [`results/${job.id}/`, fileOf(job)]) {
      await this.#archive?.remove(path);
      remove(join(this.#directory, path));
    }
    this.#folders.delete(job.id);
    this.#unknownFields.delete(job.id);
  }

  /** Copies the files of a folder to the archive, without its subfolders. */
  async archive(folder: string): Promise<void> {
    for (const entry of readdirSync(folder, { withFileTypes: true })) {
      if (!entry.isFile() || finalName(entry.name) !== undefined) continue;
      await this.#archive?.upload(relative(this.#directory, join(folder, entry.name)));
    }
  }

  /** Returns a study's folder. The first call restores it from the archive. */
  folder(id: string): Promise<StudyFolder> {
    const folder = this.#folders.get(id) ?? this.#restore(join('results', id));
    this.#folders.set(id, folder);
    folder.catch(() => this.#folders.delete(id));
    return folder;
  }

  async #restore(folder: string): Promise<StudyFolder> {
    await this.#archive?.restore(folder);
    return StudyFolder.read(join(this.#directory, folder));
  }
}

const fileOf = ({ id }: Job) => join('jobs', `${id}.json`);
const MAX_PAGE_BYTES = 2_000_000;

/** Reads a page of newline-delimited JSON. The page begins with the first line at or after byte `cursor`. */
export async function readPage<T>(
  bundle: string,
  file: string,
  { cursor, limit }: PageQuery,
): Promise<Page<T>> {
  // The first page checks the whole file.
  const path = cursor === 0 ? intactFile(bundle, file) : join(bundle, file);
  let offset = Math.max(0, cursor - 1);
  // Latin-1 has one character per byte, and Unicode line separators do not split its lines.
  const input = createReadStream(path, { start: offset, encoding: 'latin1' });
  const items: T[] = [];
  try {
    for await (const line of createInterface({ input })) {
      if (items.length === limit || offset - cursor > MAX_PAGE_BYTES) return { items, next: offset };
      if (offset >= cursor) items.push(JSON.parse(Buffer.from(line, 'latin1').toString()));
      offset += line.length + 1;
    }
    return { items };
  } finally {
    input.destroy();
  }
}
