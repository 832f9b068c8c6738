/** Limits the files that a scenario can send away. A scenario from someone else could otherwise upload the user's keys. */
import { existsSync, realpathSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { usageError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';

export const isInside = (folder: string, path: string) => !/^\.\.(\/|$)/.test(relative(folder, path));

/** The Git repository of a scenario. Without one, the folder in which Skep was started, if the scenario is in that. */
export class Project {
  readonly #root: string;
  readonly #isRepository: boolean;

  /** `folder` is that of the scenario. */
  constructor(folder: string, startedIn = process.cwd()) {
    const own = realpathSync(folder);
    const repository = repositoryOf(own);
    this.#isRepository = repository !== undefined;
    this.#root = repository ?? (isInside(realpathSync(startedIn), own) ? realpathSync(startedIn) : own);
  }

  /** Throws `CliError` if an existing path leads out of the project, also through links. */
  require(path: string): void {
    const target = realpathSync(path);
    if (isInside(this.#root, target)) return;
    const subject = target === path ? path : `${path} leads to ${target}, which`;
    const limit = this.#isRepository
      ? `the scenario's Git repository ${this.#root}. Copy it into that`
      : `${this.#root}. Without a Git repository, start Skep in a folder that has both it and the scenario`;
    throw usageError(printable(`Skep sends only files of your project. ${subject} is outside ${limit}.`));
  }
}

function repositoryOf(folder: string): string | undefined {
  if (existsSync(join(folder, '.git'))) return folder;
  return dirname(folder) === folder ? undefined : repositoryOf(dirname(folder));
}
