/** Writes a run's bundle to a temporary directory and then renames it, so readers never see half a bundle. */
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { bundleFiles, type RunEvent, type RunRecord, type RunSample } from '@skep/contract';

export class BundleWriter {
  readonly #directory: string;
  readonly #partial: string;
  readonly #events: LineFile;
  readonly #samples: LineFile;

  /** `directory` is the path of the finished bundle. */
  constructor(directory: string, scenario: Uint8Array) {
    this.#directory = directory;
    this.#partial = `${directory}.partial-${process.pid}`;
    mkdirSync(dirname(directory), { recursive: true });
    rmSync(this.#partial, { recursive: true, force: true });
    mkdirSync(this.#partial);
    writeFileSync(this.#path('scenario'), scenario);
    this.#events = new LineFile(this.#path('events'));
    this.#samples = new LineFile(this.#path('samples'));
  }

  event(event: RunEvent): void {
    this.#events.add(JSON.stringify(event));
  }

  sample(sample: RunSample): void {
    this.#samples.add(JSON.stringify(sample));
  }

  /**
   * Moves the bundle into place and returns its path. If a different bundle has that name, adds a number to
   * the name. If an identical bundle exists, returns that one's path.
   */
  finish(record: RunRecord): string {
    this.#events.close();
    this.#samples.close();
    writeFileSync(this.#path('run'), `${JSON.stringify(record, undefined, 2)}\n`);
    for (let number = 1; ; number++) {
      const place = number === 1 ? this.#directory : `${this.#directory}-${number}`;
      if (!existsSync(place)) {
        renameSync(this.#partial, place);
        return place;
      }
      if (this.#isAt(place)) return place;
    }
  }

  #isAt(place: string): boolean {
    return Object.values(bundleFiles).every((file) => {
      const other = `${place}/${file}`;
      return existsSync(other) && readFileSync(other).equals(readFileSync(`${this.#partial}/${file}`));
    });
  }

  /** Removes the temporary directory. Safe to call after `finish`. */
  discard(): void {
    this.#events.close();
    this.#samples.close();
    rmSync(this.#partial, { recursive: true, force: true });
  }

  #path(file: keyof typeof bundleFiles): string {
    return `${this.#partial}/${bundleFiles[file]}`;
  }
}

const flushChars = 65_536;

/** A buffered writer for lines of text. */
export class LineFile {
  #file: number | undefined;
  #text = '';

  constructor(path: string) {
    this.#file = openSync(path, 'w');
  }

  add(line: string): void {
    this.#text += `${line}\n`;
    if (this.#text.length >= flushChars) this.#flush();
  }

  /** Safe to call twice. */
  close(): void {
    if (this.#file === undefined) return;
    this.#flush();
    closeSync(this.#file);
    this.#file = undefined;
  }

  #flush(): void {
    const bytes = new TextEncoder().encode(this.#text);
    this.#text = '';
    for (let at = 0; at < bytes.length && this.#file !== undefined; ) at += writeSync(this.#file, bytes, at);
  }
}
