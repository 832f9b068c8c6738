/** The figures of each group in a run. */
import {
  type ClusterView,
  type GroupMetricName,
  groupNames,
  isOwnMetric,
  isProgram,
  memberOf,
  type OwnMetric,
  parseOwnMetric,
  type RunningClient,
  type RunRecord,
  type ScenarioPlan,
  strategyLimits,
} from '@skep/contract';
import { type DownloadTracker, timeQuantile, withoutUndefined } from '../downloads.ts';
import { namedMetrics } from '../expectations.ts';
import { InconclusiveRun } from '../subject.ts';
import { combine, mean } from './sampled-metrics.ts';
import type { Traffic } from './traffic.ts';

/** The parts of the observer that this module reads. */
interface Sources {
  readonly plan: ScenarioPlan;
  readonly view: ClusterView;
  readonly downloads: readonly DownloadTracker[];
  readonly attacks: { readonly riderDownloads: readonly DownloadTracker[] };
  readonly traffic: Traffic;
}

interface Group {
  client?: RunningClient;
  /** The latest value of each metric of the program or strategy, by slot. It outlives a peer that leaves. */
  readonly recorded: Map<string, Map<string, number>>;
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
    const { nodes, spec } = this.#sources.view;
    for (const node of nodes) {
      const { slot, group: name, client, strategy } = node;
      if (name === undefined) continue;
      const group: Group = this.#groups.get(name) ?? { recorded: new Map() };
      this.#groups.set(name, group);
      group.client ??= client;
      const settings = spec.groups?.[name] ?? {};
      if (!('strategy' in settings) && !isProgram(settings)) continue;
      if (strategy?.failure !== undefined)
        throw new InconclusiveRun(`The strategy of ${name} failed on ${slot}. ${strategy.failure}`);
      for (const [metric, value] of Object.entries((node.program ?? strategy)?.metrics ?? {})) {
        if (!group.recorded.has(metric) && group.recorded.size < strategyLimits.metrics)
          group.recorded.set(metric, new Map());
        group.recorded.get(metric)?.set(slot, value);
      }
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
    for (const { name, downloads, recorded, settings } of this.#each()) {
      const uploads = downloads.map((each) =>
        traffic.total('uploadedBytes', (slot, infoHash) => slot === each.slot && infoHash === each.infoHash),
      );
      metrics[`${name}Download`] = timeQuantile(
        downloads.map(({ tookMs }) => tookMs),
        0.5,
      );
      // A custom command has no API, so its upload is unknown.
      if (settings?.client !== 'custom') metrics[`${name}Upload`] = mean(uploads);
      const named = namedMetrics(this.#sources.plan).filter(isOwnMetric);
      for (const metric of [...[...recorded.keys()].map((own): OwnMetric => `${name}.${own}`), ...named]) {
        const { group, name: own } = parseOwnMetric(metric);
        if (group === name) metrics[metric] = combine(metric, [...(recorded.get(own)?.values() ?? [])]);
      }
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
