/**
 * An operation that hangs is in no figure. If another thread of the program still prints metrics, its values do not even get
 * old. Skep cannot tell that from a program that has done its work, so it only warns.
 */
import { formatMetric, type NodeHistory, type ParsedMetric, type TimeWindow } from '@skep/contract';
import { named } from '../basics/node-names.ts';
import { nameInGroup, type Series } from '../evidence/observations.ts';
import { type FigureEvidence, withRealSource } from './figure.ts';

/** A stream of observations counts as steady after this many. A stall is this many times longer than its mean interval. */
const STEADY = 10;

/** The first time in which a node that was ready observed nothing for much longer than before. */
function findStall(
  { rows, gaps }: Series,
  node: NodeHistory,
  maxAgeMs: number,
  window: TimeWindow,
): TimeWindow | undefined {
  const halfWindowMs = (window.untilMs - window.fromMs) / 2;
  for (let index = STEADY; index < rows.length; index++) {
    const fromMs = rows[index]!.atMs;
    const nextMs = rows[index + 1]?.atMs ?? Infinity;
    if (fromMs < 0 || nextMs - fromMs <= Math.min(maxAgeMs, halfWindowMs)) continue;
    const ready = node.states.find(
      (span) => span.state === 'ready' && span.fromMs <= fromMs && fromMs < span.untilMs,
    );
    const untilMs = Math.min(nextMs, ready?.untilMs ?? fromMs);
    const meanIntervalMs = (fromMs - rows[0]!.atMs) / index;
    const overlaps = (other: TimeWindow) => other.fromMs < untilMs && fromMs < other.untilMs;
    const isLong = untilMs - fromMs > Math.max(maxAgeMs, STEADY * meanIntervalMs);
    const insideMs = Math.min(untilMs, window.untilMs) - Math.max(fromMs, window.fromMs);
    const fillsWindow = insideMs > Math.max(halfWindowMs, (STEADY / 2) * meanIntervalMs);
    if ((isLong || fillsWindow) && overlaps(window) && !gaps.some(overlaps)) return { fromMs, untilMs };
  }
  return undefined;
}

/** One warning for each name whose observations have stalled in the window of one of these metrics. */
export function stallWarnings(metrics: readonly ParsedMetric[], evidence: FigureEvidence): string[] {
  const { histories, maxAgeMs } = evidence.nodes;
  const nodes = new Map(histories.map((node) => [node.slot, node]));
  const warnings = new Map<string, string>();
  for (const { source, group, name, window } of metrics.map((metric) => withRealSource(metric, evidence))) {
    if (source !== 'observations') continue;
    const own =
      evidence.observations?.series().filter((series) => nameInGroup(series) === `${group}.${name}`) ?? [];
    const stalls = own.flatMap((series) => {
      const stall = findStall(
        series,
        nodes.get(series.node)!,
        maxAgeMs,
        window ?? { fromMs: 0, untilMs: Infinity },
      );
      return stall ? { slot: series.node, ...stall } : [];
    });
    if (stalls.length === 0) continue;
    const { slot, fromMs, untilMs } = stalls[0]!;
    const others =
      stalls.length > 1 ? ` ${named(stalls.slice(1).map((each) => each.slot))} stalled too.` : '';
    warnings.set(
      `${group}.${name}`,
      `${slot} observed ${name} steadily, but not from ${formatMetric(fromMs, 'ms')} to ${formatMetric(untilMs, 'ms')}.${others} ` +
        `An operation that hangs is in no figure. To make that a failure, expect a lower bound for ${group}.${name}.count.`,
    );
  }
  return [...warnings.values()];
}
