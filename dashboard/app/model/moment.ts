/** The state of a cluster at one time. Everything on the page is drawn from a moment. */

import type { NodeView } from '@skep/contract';
import type { Role } from '@skep/contract/cluster/identity';
import { isTrafficMetric } from '@skep/contract/cluster/node-figures';
import { roleOf } from '@skep/contract/cluster/slot-names';
import type { Change, FaultSpan, Healing, Life } from '@skep/contract/events/story';
import { stateDuring } from '@skep/contract/faults/kinds';
import { formatReading } from './format.ts';
import type { SignName } from './lines.ts';
import type { RecordedTorrent, Recording } from './recording.ts';
import type { Series } from './series.ts';

/** `paused` and `cut` come from faults. A `silent` node's reports are overdue. */
export type State = Exclude<Life, 'removed'> | 'paused' | 'cut' | 'silent' | 'crashing';

export interface NodeMoment {
  readonly slot: string;
  readonly role: Role;
  readonly state: State;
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
  /** The programs that the spec declares, but the cluster lacks. Only the present of a live cluster has them. */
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

export const states: Readonly<Record<State, { word: string; sign: SignName; colour: string }>> = {
  serving: { word: 'serves', sign: 'ok', colour: 'soft' },
  starting: { word: 'starting', sign: 'new', colour: 'new' },
  joining: { word: 'joining', sign: 'new', colour: 'new' },
  ending: { word: 'replaced', sign: 'new', colour: 'new' },
  unready: { word: 'not ready', sign: 'doubt', colour: 'doubt' },
  crashing: { word: 'crashing', sign: 'dead', colour: 'dead' },
  suspected: { word: 'suspected', sign: 'doubt', colour: 'doubt' },
  silent: { word: 'silent', sign: 'doubt', colour: 'doubt' },
  paused: { word: 'paused', sign: 'cut', colour: 'doubt' },
  cut: { word: 'cut off', sign: 'cut', colour: 'dead' },
  killed: { word: 'killed', sign: 'dead', colour: 'dead' },
  dead: { word: 'dead', sign: 'dead', colour: 'dead' },
  failed: { word: 'failed', sign: 'dead', colour: 'dead' },
  stopped: { word: 'stopped', sign: 'gone', colour: 'soft' },
};

const lifeByNodeState: Readonly<Record<NodeView['state'], Life>> = {
  launching: 'starting',
  joined: 'joining',
  serving: 'serving',
  stopping: 'stopped',
  dead: 'dead',
  failed: 'failed',
  stopped: 'stopped',
} as const;

const stateByHealth: Readonly<Record<NodeView['health'], State>> = {
  healthy: 'serving',
  starting: 'starting',
  restarting: 'stopped',
  unready: 'unready',
  crashing: 'crashing',
  paused: 'paused',
  silent: 'silent',
  stopping: 'stopped',
  stopped: 'stopped',
  failed: 'failed',
  dead: 'dead',
};

/** Whether the node has a machine that has started and is not known to be dead. */
export const isRunning = ({ state }: NodeMoment) =>
  ['serving', 'unready', 'crashing', 'suspected', 'silent', 'paused', 'cut'].includes(state);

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
  const isPresent = recording.isLive && timeMs >= nowMs;
  const stateOf = (slot: string, change: NonNullable<ReturnType<typeof changeAt>>) => {
    const program = recording.programs.get(slot)?.findLast(({ atMs }) => atMs <= timeMs);
    const shown = change.life === 'serving' && program?.generation === change.generation ? program : change;
    let state = shown.life as State;
    let sinceMs = shown.atMs;
    const live = isPresent ? recording.nodes.get(slot) : undefined;
    // The events tell the past. For the present of a program, the control API knows best.
    if (live?.generation === change.generation && live.program && live.program.state !== 'exited')
      state = stateByHealth[live.health];
    if (state === 'serving' && (live || faults.length > 0)) {
      // A pause affects only the machine of its time. A cut also affects a replacement.
      const fault = faults.find(
        (each) =>
          each.slots.includes(slot) &&
          (stateDuring(each) === 'cut off' ||
            (stateDuring(each) === 'paused' &&
              changeAt(recording, slot, each.fromMs)?.generation === change.generation)),
      );
      if (fault) [state, sinceMs] = [stateDuring(fault) === 'paused' ? 'paused' : 'cut', fault.fromMs];
      else if (live?.suspectedSinceMs) [state, sinceMs] = ['suspected', live.suspectedSinceMs];
      else if (live?.silent) state = 'silent';
    }
    return { state, sinceMs };
  };
  const nodes: NodeMoment[] = [];
  for (const slot of recording.slots) {
    const change = changeAt(recording, slot, timeMs);
    if (change === undefined || change.life === 'removed') continue;
    const { generation } = change;
    const series = bySlot?.get(slot);
    const share = shareAt(series, torrent, timeMs);
    const isSeed = isSeedAt(series, share, timeMs);
    const value = metric === undefined ? undefined : recording.readings.at(metric, slot, timeMs);
    nodes.push({
      slot,
      role: roleOf(slot),
      ...stateOf(slot, change),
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
    missing: isPresent ? recording.missing : [],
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

function changeAt({ story, nodes, gapsMs }: Recording, slot: string, timeMs: number): Change | undefined {
  const changes = story.lives.get(slot) ?? [];
  const change = changes.findLast(({ atMs }) => atMs <= timeMs);
  if (change !== undefined || (changes.length > 0 && gapsMs.length === 0)) return change;
  // The events that tell how this node started are missing.
  if (changes.length > 0) return { atMs: -Infinity, life: 'serving', generation: changes[0]!.generation };
  const node = nodes.get(slot);
  return node && { atMs: -Infinity, life: lifeByNodeState[node.state], generation: node.generation };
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
  for (const { slot, state } of nodes) {
    const series = bySlot?.get(slot);
    const share = shareAt(series, torrent, timeMs);
    if (series === undefined || share === undefined) continue;
    spread.uploadRate += series.rate('uploadedBytes', rateMs - RATE_WINDOW_MS, rateMs);
    spread.uploadedBytes += series.at('uploadedBytes', timeMs)!;
    if (isSeedAt(series, share, timeMs)) continue;
    spread.downloadRate += series.rate('downloadedBytes', rateMs - RATE_WINDOW_MS, rateMs);
    spread.leeches += 1;
    spread.share += share;
    if (share < 1) unfinished.push(series);
    else if (states[state].sign !== 'dead' && state !== 'stopped' && states[state].sign !== 'new')
      spread.complete += 1;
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
