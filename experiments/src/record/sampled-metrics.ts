/** Computes the sampled metrics of the catalogue in contract/src/study/metrics.ts. */
import {
  type ClusterView,
  type Condition,
  choicesOf,
  isNamed,
  isRunning,
  isTorrentPeer,
  type Member,
  memberNamed,
  type NodeView,
  type SampledMetricName,
  type Swarm,
} from '@skep/contract';
import { mean } from '../basics/quantiles.ts';
import type { NodeEvidence, Reading, Sample } from '../evidence/nodes.ts';
import type { Audit } from './audit.ts';
import type { DownloadTracker } from './downloads.ts';
import type { NodeValues } from './node-values.ts';
import type { Traffic } from './traffic.ts';

export interface Sources {
  readonly audit: Audit;
  readonly view: ClusterView;
  readonly members: ReadonlyMap<string, Member>;
  readonly downloads: readonly DownloadTracker[];
  readonly traffic: Traffic;
  readonly nodeValues: NodeValues;
  readonly faults: { records(): NodeEvidence['faults'] };
}

/** The nodes and files of a run, for selectors. */
export function swarmOf({ view, downloads }: Pick<Sources, 'view' | 'downloads'>): Swarm {
  return { ...view, files: downloads.map(({ start }) => start) };
}

/** The part of the cluster that a condition selects. */
interface Scope {
  readonly includes: (slot: string) => boolean;
  readonly indexSlots: number;
  readonly files: number;
  /** Includes silent nodes, with their last report. */
  readonly running: readonly NodeView[];
  /** Nodes that serve and report. */
  readonly live: readonly NodeView[];
  readonly leeches: DownloadTracker['leeches'];
  readonly traffic: Traffic;
}

const formulas: Record<SampledMetricName, (scope: Scope) => number | undefined> = {
  progress: ({ leeches }) => mean(leeches.map(({ progress }) => progress)),
  complete: ({ leeches }) => mean(leeches.map(({ hasCopy }) => Number(hasCopy))),
  leeches: ({ running, leeches }) => {
    const unfinished = new Set(leeches.filter(({ hasCopy }) => !hasCopy).map(({ slot }) => slot));
    return running.filter(({ slot }) => unfinished.has(slot)).length;
  },
  seeders: ({ running }) =>
    running.filter(({ torrents }) => torrents.some(({ state }) => state === 'seeding')).length,
  indexed: ({ live, indexSlots, files }) => {
    const rows = live.reduce((sum, { index }) => sum + Math.min(index?.rows ?? 0, files), 0);
    return indexSlots * files === 0 ? undefined : rows / (indexSlots * files);
  },
  serving: ({ live }) =>
    live.filter(({ program }) => program === undefined || program.state === 'ready').length,
  // Reports have different ages, so a deposed leader can appear beside its successor.
  leaders: ({ live }) =>
    live.filter(({ ringRole, term }) => ringRole === 'leader' && term === newestTerm(live)).length,
  term: ({ live }) => newestTerm(live),
  dhtNodes: ({ live }) => mean(live.flatMap(({ dhtNodes }) => dhtNodes ?? [])),
  connections: ({ live }) =>
    mean(live.filter(({ slot }) => isTorrentPeer(slot)).map((node) => total([node], 'peers'))),
  downloadRate: ({ live }) => (live.length === 0 ? undefined : total(live, 'downloadRate')),
  uploadRate: ({ live }) => (live.length === 0 ? undefined : total(live, 'uploadRate')),
  downloaded: ({ traffic, includes }) => traffic.total('downloadedBytes', includes),
  uploaded: ({ traffic, includes }) => traffic.total('uploadedBytes', includes),
};

/** A condition on one of Skep's own metrics. Programs and strategies report theirs to node-values.ts. */
export type SampledCondition = Pick<Condition, 'of'> & { readonly metric: SampledMetricName };

/** The current value of a metric. Undefined if it has none, such as the progress before a file is added. */
export function measure(condition: SampledCondition, sources: Sources): number | undefined {
  return formulas[condition.metric](scopeOf(condition, sources));
}

/** The present state of a run, in the form that judges take. */
export function sampleOf(sources: Sources, atMs: number): Sample {
  const { nodeValues, faults } = sources;
  return {
    atMs,
    crossings: nodeValues.crossings,
    nodes: { ...nodeValues.summary(atMs), faults: faults.records() },
    select: (of) => selectedBy({ of }, sources),
    readingsOf({ source, group, name }, of) {
      if (source === 'cluster')
        return [clusterReading({ metric: name as SampledMetricName, of }, sources, atMs)];
      const includes = selectedBy({ of }, sources);
      return nodeValues.of(group).filter(({ slot }) => includes(slot));
    },
  };
}

function clusterReading(condition: SampledCondition, sources: Sources, atMs: number): Reading {
  const isSilent = isStale(condition, sources);
  const value = isSilent ? undefined : measure(condition, sources);
  const values = value === undefined ? {} : { [condition.metric]: value };
  return { slot: 'cluster', life: 'running', start: 1, atMs, isSilent, values };
}

/** Returns a test for the nodes that the `of` of a condition selects. */
function selectedBy({ of }: Pick<Condition, 'of'>, sources: Pick<Sources, 'view' | 'downloads' | 'members'>) {
  const swarm = swarmOf(sources);
  return (slot: string) =>
    !of || choicesOf(of).some((word) => isNamed(word, sources.members.get(slot) ?? memberNamed(slot), swarm));
}

/** These metrics use the last report of every running peer. The others use only live nodes. */
const ofAllPeers: readonly string[] = [
  'progress',
  'complete',
  'leeches',
  'seeders',
  'downloaded',
  'uploaded',
];

/** True if the metric's value may be wrong, because nodes that it needs do not report. */
function isStale(condition: SampledCondition, sources: Sources): boolean {
  const { running } = scopeOf(condition, sources);
  const silent = running.filter((node) => node.state === 'serving' && sources.audit.isSilent(node));
  if (ofAllPeers.includes(condition.metric)) return silent.some(({ slot }) => isTorrentPeer(slot));
  return condition.metric !== 'serving' && silent.length > 0 && silent.length === running.length;
}

function scopeOf(condition: SampledCondition, { view, members, downloads, traffic }: Sources): Scope {
  const includes = selectedBy(condition, { view, members, downloads });
  const running = view.nodes.filter((node) => includes(node.slot) && isRunning(node));
  return {
    includes,
    indexSlots: view.nodes.filter(({ slot, role }) => role === 'index' && includes(slot)).length,
    files: downloads.length,
    running,
    live: running.filter(({ state, silent }) => state === 'serving' && !silent),
    leeches: downloads.flatMap(({ leeches }) => leeches.filter(({ slot }) => includes(slot))),
    traffic,
  };
}

function newestTerm(nodes: readonly NodeView[]): number | undefined {
  const terms = nodes.flatMap(({ term }) => term ?? []);
  return terms.length === 0 ? undefined : Math.max(...terms);
}

function total(nodes: readonly NodeView[], field: 'peers' | 'downloadRate' | 'uploadRate'): number {
  return nodes.flatMap(({ torrents }) => torrents).reduce((sum, torrent) => sum + torrent[field], 0);
}
