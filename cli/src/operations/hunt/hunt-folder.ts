/** The folder with the bundles of a hunt. */

import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { numbered } from '@skep/experiments/study';
import { saving } from '../run/saving.ts';

export class HuntFolder {
  readonly path: string;
  /** The bundles that the hunt has not received. A cancelled run may have finished and saved one anyway. */
  readonly unused = new Set<string>();

  /** Creates the folder. Throws `CliError`. */
  constructor(preferredPath: string) {
    this.path = saving(() => newFolder(preferredPath));
  }

  /** Removes the unused bundles, and then the folder if it is empty. */
  tidy(): void {
    for (const bundle of this.unused) rmSync(bundle, { recursive: true });
    if (readdirSync(this.path).length === 0) rmSync(this.path, { recursive: true });
  }
}

/** Creates a folder, with a number after its name if that is taken. */
function newFolder(path: string, number = 1): string {
  const folder = numbered(path, number);
  return mkdirSync(folder, { recursive: true }) === undefined ? newFolder(path, number + 1) : folder;
}
