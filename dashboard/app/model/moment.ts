/** The state of a cluster at one time. Everything on the page is drawn from a moment. */

import type { Role } from '@skep/contract/cluster/identity';
import { isTrafficMetric } from '@skep/contract/cluster/node-figures';
import type { NodeStatus, StatusName } from '@skep/contract/cluster/node-status';
import { roleOf } from '@skep/contract/cluster/slot-names';
import { statusAt } from '@skep/contract/events/node-statuses';
import type { FaultSpan, Healing, Life } from '@skep/contract/events/story';
import { formatReading } from './format.ts';
import type { RecordedTorrent, Recording } from './recording.ts';
import type { Series } from './series.ts';

export interface NodeMoment extends NodeStatus {
  readonly slot: string;
  readonly role: Role;
  /** The stage of its machine. It tells how far a replacement has come. */
  readonly life: Life | undefined;
  readonly sinceMs: number;
  readonly generation: number;
  readonly leads: boolean;
  /** The part of the shown torrent that the node has. Undefined if it does not hold that torrent. */
  readonly share: number | undefined;
  /** The node has the whole torrent without having downloaded any of it. */
  readonly isSeed: boolean;
  /** The node's value of the shown metric, in words. */
  readonly reading?: string | undefined;
}

/** One torrent, summed over the nodes that hold it. */
export interface Spread {
  readonly leeches: number;
  /** Counts only the copies on running machines. */
  readonly complete: number;
  /** The part of the data that the leeches have. */
  readonly share: number;
  readonly downloadRate: number;
  readonly uploadRate: number;
  readonly uploadedBytes: number;
  /** How long the unfinished leeches have received nothing. 0 unless that is at least 20 s. */
  readonly stalledMs: number;
}

export interface Moment {
  readonly timeMs: number;
  /** Rates end at this time. Near the present it lags, because the newest reports have not arrived yet. */
  readonly rateMs: number;
  readonly nodes: readonly NodeMoment[];
  /** The programs that the spec declares, but the cluster lacks. */
  readonly missing: readonly string[];
  readonly leader: string | undefined;
  readonly term: number;
  readonly isDeleting: boolean;
  readonly faults: readonly FaultSpan[];
  /** The healings that have begun, oldest first. */
  readonly healings: readonly Healing[];
  readonly torrents: readonly RecordedTorrent[];
  /** The torrent that the picture shows. */
  readonly torrent: RecordedTorrent | undefined;
  readonly spread: Spread;
  /** The metric of programs or strategies that the page shows instead of the downloads. */
  readonly metric: string | undefined;
}

export const RATE_WINDOW_MS = 2_000;
const MIN_STALLED_MS = 20_000;

const withoutMachine: readonly StatusName[] = ['dead', 'missing', 'removed'];

/** Whether the node has a machine that has started and is not known to be dead. */
export const isRunning = ({ state, life = 'serving' }: NodeMoment) =>
  (life === 'serving' || life === 'suspected') && !withoutMachine.includes(state);

export const isOpen = (healing: Healing, timeMs: number) => timeMs < (healing.endMs ?? Infinity);

/** `nowMs` is the present of a live cluster. By default, the page shows the newest torrent, or else a metric. */
export function momentOf(
  recording: Recording,
  timeMs: number,
  nowMs: number,
  infoHash?: string,
  wantedMetric?: string,
): Moment {
  const { story } = recording;
  const { leader, term = 0 } = story.leaderships.findLast(({ atMs }) => atMs <= timeMs) ?? {};
  const faults = story.faults.filter(({ fromMs, untilMs }) => fromMs <= timeMs && timeMs < untilMs);
  const torrents = [...recording.torrents.values()].filter((each) => {
    const { fromMs = -Infinity, untilMs = Infinity } = story.torrents.get(each.infoHash) ?? {};
    return fromMs <= timeMs && timeMs < untilMs;
  });
  const torrent = torrents.find((each) => each.infoHash === infoHash) ?? torrents.at(-1);
  const bySlot = recording.series.get(torrent?.infoHash ?? '');
  const metrics = [...recording.readings.lines.keys()].sort(
    (a, b) => +isTrafficMetric(a) - +isTrafficMetric(b),
  );
  const metric =
    metrics.find((name) => name === wantedMetric) ?? (recording.torrents.size > 0 ? undefined : metrics[0]);
  const nodes: NodeMoment[] = [];
  for (const slot of recording.slots) {
    const status = statusAt(recording.statuses.get(slot), timeMs);
    if (status === undefined || status.state === 'removed') continue;
    const { state, reason, generation, atMs: sinceMs } = status;
    const series = bySlot?.get(slot);
    const share = shareAt(series, torrent, timeMs);
    const isSeed = isSeedAt(series, share, timeMs);
    const value = metric === undefined ? undefined : recording.readings.at(metric, slot, timeMs);
    nodes.push({
      slot,
      role: roleOf(slot),
      state,
      reason,
      sinceMs,
      life: story.lives.get(slot)?.findLast(({ atMs }) => atMs <= timeMs)?.life,
      generation,
      leads: slot === leader,
      share,
      isSeed,
      reading: value === undefined ? undefined : formatReading(metric!, value),
    });
  }
  const rateMs = Math.min(timeMs, nowMs - recording.lagMs);
  // In a cluster that does not heal its role, a node stays dead unless the user redeploys it.
  const isHealed = ({ slot, steps }: Healing) =>
    steps.decided !== undefined || (recording.spec?.heal.includes(roleOf(slot)) ?? true);
  const healings = story.healings.filter((healing) => healing.fromMs <= timeMs && isHealed(healing));
  const spread = spreadOf(recording, torrent, { nodes, timeMs, rateMs });
  const isDeleting = timeMs >= story.deletingMs;
  return {
    timeMs,
    rateMs,
    isDeleting,
    nodes,
    missing: nodes.filter(({ state }) => state === 'missing').map(({ slot }) => slot),
    leader,
    term,
    faults,
    healings,
    torrents,
    torrent,
    spread,
    metric,
  };
}

function shareAt(series: Series | undefined, torrent: RecordedTorrent | undefined, timeMs: number) {
  const haveBytes = series?.isHeldAt(timeMs) ? series.at('haveBytes', timeMs) : undefined;
  return haveBytes === undefined ? undefined : Math.min(1, haveBytes / (torrent!.lengthBytes || Infinity));
}

const isSeedAt = (series: Series | undefined, share: number | undefined, timeMs: number) =>
  Boolean(share) && series!.at('downloadedBytes', timeMs) === 0;

export function spreadOf(
  recording: Recording,
  torrent: RecordedTorrent | undefined,
  { nodes, timeMs, rateMs }: Pick<Moment, 'nodes' | 'timeMs' | 'rateMs'>,
): Spread {
  const spread = { leeches: 0, complete: 0, share: 0, downloadRate: 0, uploadRate: 0, uploadedBytes: 0 };
  const bySlot = recording.series.get(torrent?.infoHash ?? '');
  const unfinished: Series[] = [];
  for (const node of nodes) {
    const series = bySlot?.get(node.slot);
    const share = shareAt(series, torrent, timeMs);
    if (series === undefined || share === undefined) continue;
    spread.uploadRate += series.rate('uploadedBytes', rateMs - RATE_WINDOW_MS, rateMs);
    spread.uploadedBytes += series.at('uploadedBytes', timeMs)!;
    if (isSeedAt(series, share, timeMs)) continue;
    spread.downloadRate += series.rate('downloadedBytes', rateMs - RATE_WINDOW_MS, rateMs);
    spread.leeches += 1;
    spread.share += share;
    if (share < 1) unfinished.push(series);
    else if (isRunning(node)) spread.complete += 1;
  }
  const isQuiet = spread.downloadRate === 0 && unfinished.length > 0;
  const quietMs = isQuiet
    ? timeMs - Math.max(...unfinished.map((series) => series.lastReceivedMs(timeMs)))
    : 0;
  return {
    ...spread,
    share: spread.share / (spread.leeches || 1),
    stalledMs: quietMs >= MIN_STALLED_MS ? quietMs : 0,
  };
}
