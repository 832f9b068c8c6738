/** Explains why a run's downloads did not meet its expectations. */
import { type ExpectationOutcome, isRunning, peerReportIntervalMs } from '@skep/contract';
import type { DownloadTracker } from './downloads.ts';
import type { Monitor } from './monitor.ts';

/** A swarm has stalled if no leech has reported progress for this many report intervals. */
const STALL_REPORTS = 5;

/** Returns a clause without a full stop, or undefined if the cause is unknown. Call it at the end of a run. */
export function causeOfFailure(
  monitor: Monitor,
  outcomes: readonly ExpectationOutcome[],
): string | undefined {
  const concernsDownloads = outcomes.some(
    ({ expectation, outcome, detail }) =>
      outcome === 'failed' &&
      /download|complete|progress|^last/i.test(expectation === 'timeline' ? detail : expectation),
  );
  if (!concernsDownloads) return undefined;
  return monitor.downloads.map((tracker) => causeOf(tracker, monitor)).find(Boolean);
}

function causeOf(tracker: DownloadTracker, monitor: Monitor): string | undefined {
  const { view, plan, audit } = monitor;
  const faults = monitor.faults.records();
  const { seeders, content } = tracker.start;
  const { leeches, complete, abandoned, boundMs = 0 } = tracker.summary();
  if (leeches === 0 && abandoned) return 'the scenario removed every leech before it finished';
  if (boundMs > (plan.expect.downloads?.withinMs ?? Infinity))
    return 'the links are too slow to deliver the file in that time';
  if (complete === leeches) return undefined;
  const nowMs = monitor.now();
  const intervalMs = Math.max(
    peerReportIntervalMs(plan.cluster, view.nodes.length, view.orphanMs),
    plan.sampleIntervalMs,
  );
  const isStalled = nowMs - tracker.progressedAtMs > STALL_REPORTS * intervalMs;
  const hasSource = view.nodes.some(
    (node) =>
      isRunning(node) &&
      node.torrents.some(
        ({ infoHash, haveBytes }) => infoHash === content.infoHash && haveBytes === content.lengthBytes,
      ),
  );
  const fates = seeders.map((slot) => {
    if (audit.departed.has(slot)) return 'left';
    return faults.some(({ kind, nodes }) => kind === 'crash' && nodes.includes(slot)) ? 'died' : undefined;
  });
  if (!hasSource && fates.every(Boolean)) {
    // The leeches may still hold every piece between them.
    if (!isStalled) return undefined;
    if (complete > 0) return 'every peer with a full copy died or left';
    const fate = [...new Set(fates)].sort().join(' or ');
    return `${seeders.length === 1 ? 'the only seeder' : 'all seeders'} ${fate} before one full copy existed`;
  }
  const lasting = faults.find(({ kind, atMs, forMs }) => kind !== 'clock' && atMs + forMs > nowMs);
  if (lasting !== undefined) return `a fault was still active at the end (${lasting.words})`;
  return isStalled ? undefined : 'the downloads were still making progress, and needed more time';
}
