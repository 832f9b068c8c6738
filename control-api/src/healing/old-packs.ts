/** Deletes the packs of the versions that the rows have forgotten. decisions/retention.ts has the rule. */

import { hasEnded, rulesOf } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { Clusters } from '../clusters/clusters.ts';
import { keptPacks } from '../decisions/nodes/retention.ts';
import type { PackStore } from '../ports/packs.ts';
import type { Studies } from '../ports/studies.ts';

interface OldPacksComponents {
  readonly clusters: Clusters;
  readonly packs?: PackStore | undefined;
  readonly studies?: Studies | undefined;
}

export class OldPacks {
  readonly #components: OldPacksComponents;
  readonly #onError: (message: string) => void;
  /** The packs of lasting clusters since the last pruning. Those of a run stay for a while, because the next run may need them. */
  #used = new Set<string>();
  /** By cluster, the version of its spec at the last look. */
  readonly #versions = new Map<string, number>();
  /** Resolves when the last pruning has ended. */
  done: Promise<void> = Promise.resolve();

  constructor(components: OldPacksComponents, onError: (message: string) => void) {
    this.#components = components;
    this.#onError = onError;
  }

  start(): void {
    const { clusters, packs } = this.#components;
    if (packs === undefined) return;
    this.#used = this.#ofLastingClusters();
    clusters.onChange(({ uid, ended, about }) => {
      if (!rulesOf(about).limitsHistory || (!ended && this.#versions.get(uid) === about.specVersion)) return;
      if (ended) this.#versions.delete(uid);
      else this.#versions.set(uid, about.specVersion);
      void this.prune();
    });
  }

  /** Never rejects. */
  prune(): Promise<void> {
    this.done = this.done
      .then(() => this.#prune())
      .catch((error) => this.#onError(`old packs stay for now: ${messageOf(error)}`));
    return this.done;
  }

  async #prune(): Promise<void> {
    const { clusters, packs, studies } = this.#components;
    const current = this.#ofLastingClusters();
    this.#used = this.#used.union(current);
    // A run that waits in the queue has no cluster yet.
    if (!(studies?.runs().every(hasEnded) ?? true)) return;
    await packs!.prune(new Set(clusters.all().flatMap(keptPacks)), this.#used);
    this.#used = current;
  }

  #ofLastingClusters(): Set<string> {
    const lasting = this.#components.clusters.all().filter(({ about }) => rulesOf(about).limitsHistory);
    return new Set(lasting.flatMap(keptPacks));
  }
}
