/** Keeps the files of secrets out of packs and images, which every node of a group gets. */

import { existsSync, realpathSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { describeExposedSecret, isSourceOf, membersOf, prefixOf, sourceFor } from '@skep/contract';
import type { PackItem } from '../../api/packs.ts';
import { usageError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import type { CodePlan } from './program-files.ts';
import { isInside } from './project.ts';

/** The secrets of a scenario, as files of this computer. On AWS and Kubernetes, such a file is usually the original of a secret. */
export class SecretFiles {
  readonly #sources: { readonly group: string; readonly path: string }[];
  /** The files of the first nodes, after all links. */
  readonly #targets: ReadonlySet<string>;

  /** `folder` is that of the scenario. */
  constructor(folder: string, plans: readonly CodePlan[]) {
    const slots = new Set(plans.flatMap(({ cluster }) => membersOf(cluster).map(({ slot }) => slot)));
    this.#sources = plans.flatMap(({ cluster }) =>
      Object.entries(cluster.groups ?? {}).flatMap(([group, { secrets = {} }]) =>
        Object.values(secrets).map((source) => ({
          group,
          path: resolve(folder, cluster.folder ?? '', source),
        })),
      ),
    );
    const paths = this.#sources.flatMap(({ group, path }) =>
      [...slots].filter((slot) => prefixOf(slot) === group).map((slot) => sourceFor(path, slot)),
    );
    this.#targets = new Set([...new Set(paths)].filter(existsSync).map((path) => realpathSync(path)));
  }

  /** Throws `CliError` if a secret lies in Skep's state folder. */
  requireOutside(stateFolder: string): void {
    const own =
      existsSync(stateFolder) && [...this.#targets].find((path) => isInside(realpathSync(stateFolder), path));
    if (own)
      throw usageError(
        printable(`${own} belongs to Skep itself, so no program may have it. Name a secret of your own.`),
      );
  }

  /** Throws `CliError` if one of the items is a secret. Their paths start in `folder`. */
  requireAbsent(folder: string, items: readonly PackItem[], place: 'files' | 'build'): void {
    if (this.#sources.length === 0) return;
    for (const { path, stat, source = join(folder, path) } of items) {
      const isSecret = (file: string) =>
        this.#targets.has(realpathSync(file)) ||
        this.#sources.some((each) => isSourceOf(each.path, each.group, file));
      if (stat.isFile() && isSecret(resolve(source)))
        throw usageError(printable(describeExposedSecret(source, place)));
    }
  }
}
