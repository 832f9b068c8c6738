/** Predicts the size of a run from its plan. Each runner turns that size into time, memory and money. */
import {
  type ContentPlan,
  countsByRole,
  firstTimeMs,
  isTorrentPeer,
  type Member,
  peersAdded,
  plannedMembers,
  recoveryOf,
  runsProgram,
  type ScenarioPlan,
  timelineWithStages,
} from '@skep/contract';
import { minimumDistributionMs, slotRates } from './bound.ts';

export interface RunSize {
  readonly plan: ScenarioPlan;
  /** Includes the peers that the timeline adds. */
  readonly peers: number;
  readonly nodes: number;
  /** How many of the peers run programs. */
  readonly programs: number;
  /** The size of all files. */
  readonly contentBytes: number;
  /** The bytes that all leeches download together. */
  readonly transferBytes: number;
  /** The likely time from when the cluster is ready until the run ends, by the run's own clock. */
  readonly durationMs: number;
  /** The size of the bundle. */
  readonly resultBytes: number;
}

// Rough values. The estimates that use them can be wrong by a factor of two.
const TIMES_BOUND = 1.1;
const SETTLE_MS = 4_000;
/** A rolling update restarts a program, and then watches it. */
const NODE_UPDATE_MS = 12_000;
const UNLIMITED_BYTES_PER_MS = 100_000;
const bundleBytes = { report: 30_000, perNode: 800, perSample: 110, perTorrentSample: 230 };

/** Assumes that the run meets its expectations, and that each `when` holds at once. */
export function runSizeOf(plan: ScenarioPlan): RunSize {
  const { cluster, content } = plan;
  const timeline = timelineWithStages(plan);
  const { bootstrap, index, peer, program } = countsByRole(cluster);
  const peers = peer + program + peersAdded(timeline);
  const nodes = bootstrap + index + peers;
  const members = plannedMembers(plan);
  const torrentPeers = members.filter(({ slot }) => isTorrentPeer(slot));
  const downloads = content.map((file) => downloadOf(plan, torrentPeers, file));
  const downloadMs = downloads.reduce((sum, { tookMs }) => sum + tookMs, 0);
  const ends = timeline.map((entry) => {
    const { untilMs = firstTimeMs(entry), fault, churn, join, addContent } = entry;
    if (fault !== undefined) return untilMs + (('forMs' in fault && fault.forMs) || 0);
    return untilMs + (churn?.forMs ?? 0) + (join || addContent ? downloadMs : 0);
  });
  const updatesMs = timeline.reduce(
    (sum, { update }) =>
      sum + (update ? (update.loseDisk ? 1 : (update.nodes ?? program)) * NODE_UPDATE_MS : 0),
    0,
  );
  const lastEndMs = Math.max(downloadMs, ...ends);
  const busyMs = lastEndMs + updatesMs + (recoveryOf(plan) ?? 0) + SETTLE_MS;
  const durationMs = Math.round(Math.min(plan.limitMs, Math.max(plan.forMs, busyMs)));
  const { report, perNode, perSample, perTorrentSample } = bundleBytes;
  const sampleBytes = nodes * perSample + peers * content.length * perTorrentSample;
  return {
    plan,
    peers,
    nodes,
    programs: members.filter(({ slot }) => runsProgram(slot)).length,
    durationMs,
    contentBytes: content.reduce((sum, { bytes }) => sum + bytes, 0),
    transferBytes: downloads.reduce((sum, { bytes }) => sum + bytes, 0),
    resultBytes: report + nodes * perNode + Math.ceil(durationMs / plan.sampleIntervalMs) * sampleBytes,
  };
}

function downloadOf(
  plan: ScenarioPlan,
  peers: Member[],
  file: ContentPlan,
): { bytes: number; tookMs: number } {
  const pick = (among: Member[], choice: ContentPlan['leeches']) =>
    typeof choice === 'object'
      ? among.filter(({ slot }) => choice.includes(slot))
      : among.slice(0, choice === 'all' ? undefined : choice);
  const seeders = pick(peers, file.seeders);
  const leeches = pick(
    peers.filter((peer) => !seeders.includes(peer)),
    file.leeches,
  );
  const boundMs = minimumDistributionMs(file.bytes, {
    seedUpBytesPerSecond: seeders.reduce((sum, peer) => sum + slotRates(peer, plan).upBytesPerSecond, 0),
    leeches: leeches.map((peer) => slotRates(peer, plan)),
  });
  const bytes = file.bytes * leeches.length;
  return { bytes, tookMs: boundMs === undefined ? bytes / UNLIMITED_BYTES_PER_MS : boundMs * TIMES_BOUND };
}
