/** The figures of each group in a run. */

import {
  type ChokeReason,
  type ClusterView,
  type GroupMetricName,
  groupNames,
  type Member,
  measuredGroupOf,
  type RunningClient,
  type RunRecord,
  type RunSample,
  type ScenarioPlan,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { mean } from '../basics/quantiles.ts';
import { InconclusiveRun } from '../cluster/subject.ts';
import { namedMetrics } from '../plan/named-metrics.ts';
import { type DownloadTracker, timeQuantile } from './downloads.ts';
import type { Traffic } from './traffic.ts';

/** The parts of the monitor that this module reads. */
interface Sources {
  readonly plan: ScenarioPlan;
  readonly view: ClusterView;
  readonly members: ReadonlyMap<string, Member>;
  readonly downloads: readonly DownloadTracker[];
  readonly attacks: { readonly riderDownloads: readonly DownloadTracker[] };
  readonly traffic: Traffic;
}

interface Group {
  client?: RunningClient;
  /** The regular unchokes of its leeches in all samples, and those that its own peers held. */
  readonly slots: { all: number; own: number };
}

/** Legout and others (2007) count only regular unchokes. These slots go to peers that have not earned them. */
const unearnedReasons: readonly unknown[] = ['optimistic', 'spare'] satisfies ChokeReason[];

export class GroupWatch {
  readonly #sources: Sources;
  /** The groups that have had a peer. */
  readonly #groups = new Map<string, Group>();

  constructor(sources: Sources) {
    this.#sources = sources;
  }

  /** Call this with each new view. Throws InconclusiveRun if a strategy has failed. */
  update(): void {
    const { nodes, spec } = this.#sources.view;
    for (const node of nodes) {
      const { slot, client, strategy } = node;
      const name = measuredGroupOf(spec, node);
      if (name === undefined) continue;
      const group: Group = this.#groups.get(name) ?? { slots: { all: 0, own: 0 } };
      this.#groups.set(name, group);
      group.client ??= client;
      if (strategy?.failure !== undefined)
        throw new InconclusiveRun(`The strategy of ${name} failed on ${slot}. ${strategy.failure}`);
    }
  }

  /** Counts who holds the upload slots. Only some samples have that detail. */
  countSlots(samples: readonly RunSample[]): void {
    const { members } = this.#sources;
    for (const { group = '', torrents } of samples) {
      const slots = this.#groups.get(group)?.slots;
      const served = torrents.flatMap(
        ({ state, detail }) => (state === 'downloading' && detail?.served) || [],
      );
      if (slots === undefined) continue;
      const regular = served.filter(([, , reason]) => !unearnedReasons.includes(reason));
      slots.all += regular.length;
      slots.own += regular.filter(
        ([peer]) => typeof peer === 'number' && members.get(`peer-${peer}`)?.group === group,
      ).length;
    }
  }

  /** Undefined in a cluster without groups. */
  records(): RunRecord['groups'] {
    if (this.#groups.size === 0) return undefined;
    return this.#each().map(({ name, client, downloads, settings }) =>
      defined({ name, downloads: downloads.length, client, strategy: settings?.strategy }),
    );
  }

  /** Download and upload count only leeches, so the choice of the seeder does not inflate them. */
  metrics(): Record<GroupMetricName, number | undefined> {
    const { traffic, plan } = this.#sources;
    const metrics: Record<GroupMetricName, number | undefined> = {};
    for (const { name, downloads, settings, slots } of this.#each()) {
      const uploads = downloads.map((each) =>
        traffic.total('uploadedBytes', (slot, infoHash) => slot === each.slot && infoHash === each.infoHash),
      );
      metrics[`${name}Download`] = timeQuantile(
        downloads.map(({ tookMs }) => tookMs),
        0.5,
      );
      // This figure would crowd each summary, so a scenario must name it.
      const clustering = `${name}Clustering` as const;
      if (namedMetrics(plan).some(({ text }) => text === clustering) && slots.all > 0)
        metrics[clustering] = slots.own / slots.all;
      // A custom command has no API, so its upload is unknown.
      if (settings?.client !== 'custom') metrics[`${name}Upload`] = mean(uploads);
    }
    return metrics;
  }

  #each() {
    const { view, members, downloads, attacks } = this.#sources;
    const { spec } = view;
    const all = [...downloads, ...attacks.riderDownloads].flatMap(({ leeches, start: { content } }) =>
      leeches.map(({ slot, finished }) => ({ slot, infoHash: content.infoHash, tookMs: finished?.tookMs })),
    );
    const byGroup = Map.groupBy(all, ({ slot }) => members.get(slot)?.group);
    return groupNames(spec).flatMap((name) => {
      const group = this.#groups.get(name);
      return group
        ? { ...group, name, settings: spec.groups![name], downloads: byGroup.get(name) ?? [] }
        : [];
    });
  }
}
