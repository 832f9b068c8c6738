/** Peers of a large cluster report less often, because one report costs the control API about 1 ms. */

import type { ClusterSpec } from './cluster.ts';
import { hasPrograms, type Layout } from './layout.ts';

const REPORTS_PER_SECOND = 500;
/** Programs often share one computer with their agents and the control API, and need its time themselves. */
const PROGRAM_REPORTS_PER_SECOND = 100;
const MANY_PROGRAMS = 20;
const MAX_INTERVAL_MS = 20_000;
/** An agent counts `orphanMs` from its last response, so a long poll must use only a small part of that time. */
const INTERVALS_PER_ORPHAN = 3;

/** A retry needs a new connection, whose TLS handshake costs the control API more than a report does. */
const INTERVALS_PER_RETRY = 5;

/** The longest extra wait that an overloaded control API may ask for. */
export const MAX_REPORT_DELAY_MS = 60_000;

const DEFAULT_ORPHAN_MS = 60_000;
/** A century, which stands for no limit. */
export const ENDLESS_ORPHAN_MS = 36_500 * 86_400_000;

/** How long agents run without the control API, unless the runner has another default. */
export const orphanMsOf = (spec: Pick<ClusterSpec, 'orphanMs'>): number => spec.orphanMs ?? DEFAULT_ORPHAN_MS;

type Spec = Pick<ClusterSpec, 'reportIntervalMs'> & Layout;

/** In a large cluster, the control API spreads the peers' reports over the interval, and wakes the peers less often. */
export function isLargeCluster(spec: Spec, nodes: number): boolean {
  return nodes > (hasPrograms(spec) ? MANY_PROGRAMS : REPORTS_PER_SECOND);
}

/** The report interval of peers and programs in a cluster of this many nodes. Other roles keep the interval of the spec. */
export function peerReportIntervalMs(spec: Spec, nodes: number, orphanMs: number): number {
  const { reportIntervalMs } = spec;
  const perSecond = hasPrograms(spec) ? PROGRAM_REPORTS_PER_SECOND : REPORTS_PER_SECOND;
  if (nodes <= perSecond) return reportIntervalMs;
  const maxMs = Math.min(MAX_INTERVAL_MS, Math.floor(orphanMs / INTERVALS_PER_ORPHAN));
  return Math.max(reportIntervalMs, Math.min(maxMs, 1_000 * Math.ceil(nodes / perSecond)));
}

/**
 * How long a node that reports every `intervalMs` waits for a late answer, or before a retry. It is 0 unless the size of the
 * cluster has raised the configured interval. So many peers would overload the control API with faster retries.
 */
export function slowRetryMs(configured: Pick<Spec, 'reportIntervalMs'>, intervalMs: number): number {
  return intervalMs > configured.reportIntervalMs ? INTERVALS_PER_RETRY * intervalMs : 0;
}
