/** The figures of each group in a run. */
import {
  type ClusterView,
  type GroupMetricName,
  groupNames,
  memberOf,
  type RunningClient,
  type RunRecord,
} from '@skep/contract';
import { type DownloadTracker, timeQuantile, withoutUndefined } from '../downloads.ts';
import { mean } from '../statistics/bootstrap.ts';
import { InconclusiveRun } from '../subject.ts';
import type { Traffic } from './traffic.ts';

/** The parts of the observer that this module reads. */
interface Sources {
  readonly view: ClusterView;
  readonly downloads: readonly DownloadTracker[];
  readonly attacks: { readonly riderDownloads: readonly DownloadTracker[] };
  readonly traffic: Traffic;
}

interface Group {
  client?: RunningClient;
}

export class GroupWatch {
  readonly #sources: Sources;
  /** The groups that have had a peer. */
  readonly #groups = new Map<string, Group>();

  constructor(sources: Sources) {
    this.#sources = sources;
  }

  /** Call this with each new view. Throws InconclusiveRun if a strategy has failed. */
  observe(): void {
    const { nodes } = this.#sources.view;
    for (const node of nodes) {
      const { slot, group: name, client, strategy } = node;
      if (name === undefined) continue;
      const group: Group = this.#groups.get(name) ?? {};
      this.#groups.set(name, group);
      group.client ??= client;
      if (strategy?.failure !== undefined)
        throw new InconclusiveRun(`The strategy of ${name} failed on ${slot}. ${strategy.failure}`);
    }
  }

  /** Undefined in a cluster without groups. */
  records(): RunRecord['groups'] {
    if (this.#groups.size === 0) return undefined;
    return this.#each().map(({ name, client, downloads, settings }) =>
      withoutUndefined({ name, downloads: downloads.length, client, strategy: settings?.strategy }),
    );
  }

  /** Download and upload count only leeches, so the choice of the seeder does not inflate them. */
  metrics(): Record<GroupMetricName, number | undefined> {
    const { traffic } = this.#sources;
    const metrics: Record<GroupMetricName, number | undefined> = {};
    for (const { name, downloads, settings } of this.#each()) {
      const uploads = downloads.map((each) =>
        traffic.total('uploadedBytes', (slot, infoHash) => slot === each.slot && infoHash === each.infoHash),
      );
      metrics[`${name}Download`] = timeQuantile(
        downloads.map(({ tookMs }) => tookMs),
        0.5,
      );
      // A custom command has no API, so its upload is unknown.
      if (settings?.client !== 'custom') metrics[`${name}Upload`] = mean(uploads);
    }
    return metrics;
  }

  #each() {
    const {
      view: { spec },
      downloads,
      attacks,
    } = this.#sources;
    const all = [...downloads, ...attacks.riderDownloads].flatMap(({ leeches, start: { content } }) =>
      leeches.map(({ slot, finished }) => ({ slot, infoHash: content.infoHash, tookMs: finished?.tookMs })),
    );
    const byGroup = Map.groupBy(all, ({ slot }) => memberOf(spec, slot)?.group);
    return groupNames(spec).flatMap((name) => {
      const group = this.#groups.get(name);
      return group
        ? { ...group, name, settings: spec.groups![name], downloads: byGroup.get(name) ?? [] }
        : [];
    });
  }
}
