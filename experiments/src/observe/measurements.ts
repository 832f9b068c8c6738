/** Turns the observations of a run into the figures of its record. */

import {
  clusterKindOf,
  hasGroupWith,
  type MessageMetricName,
  memberOf,
  type RunMetricName,
  type RunRecord,
  regionIn,
  type WorkloadMetricName,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { timeQuantile } from '../downloads.ts';
import { namedMetrics, worstNodeMetrics } from '../named-metrics.ts';
import { mean, quantile } from '../statistics/bootstrap.ts';
import { isHealingMetric } from '../statistics/values.ts';
import type { Observer } from './observer.ts';

export type Measurements = Pick<
  RunRecord,
  | 'durationMs'
  | 'metrics'
  | 'coverage'
  | 'distributions'
  | 'lastValues'
  | 'assertions'
  | 'downloads'
  | 'peers'
  | 'regions'
  | 'faults'
  | 'redeployments'
  | 'left'
  | 'healing'
  | 'groups'
  | 'shaping'
  | 'kernel'
  | 'lateness'
  | 'instances'
  | 'downloadCounts'
>;

/** The figures of a run that never started. */
export function noMeasurements(): Measurements {
  return { metrics: {}, downloads: [], peers: [], faults: [], redeployments: [] };
}

/** The figures of a run that ends now. */
export function measurementsOf(observer: Observer): Measurements {
  const { downloads, traffic, healing, programs } = observer;
  const faults = observer.faults.records(observer.kernel);
  const durationMs = Math.round(observer.now());
  const metrics = runMetricsOf(observer);
  const own = observer.nodeValues.figures([
    ...namedMetrics(observer.plan),
    ...worstNodeMetrics(observer.plan),
  ]);
  const redeployments = observer.redeployments();
  return defined({
    durationMs,
    ...own,
    metrics: { ...metrics, ...own.metrics },
    assertions: programs.assertions.size === 0 ? undefined : [...programs.assertions.values()],
    downloads: downloads.map((tracker) => tracker.summary()),
    peers: traffic.slots.map((slot) => ({
      slot,
      ...defined({ group: memberOf(observer.view.spec, slot)?.group }),
      seeder: downloads.some(({ start }) => start.seeders.includes(slot)),
      uploadedBytes: traffic.total('uploadedBytes', (each) => each === slot),
      downloadedBytes: traffic.total('downloadedBytes', (each) => each === slot),
    })),
    regions: regionsOf(observer),
    groups: observer.groups.records(),
    downloadCounts: observer.attacks.downloadCounts(),
    shaping: observer.view.spec.shaping,
    kernel: observer.kernel,
    overflowed: observer.overflowed.size === 0 ? undefined : [...observer.overflowed],
    lateness: observer.lateness.summary,
    instances: observer.instances.rises,
    faults: faults.map((fault) => ({ ...fault, forMs: Math.min(fault.forMs, durationMs - fault.atMs) })),
    redeployments,
    left: observer.audit.departed.size === 0 ? undefined : [...observer.audit.departed],
    healing:
      healing.lastEndMs === undefined || !clusterKindOf(observer.view.spec).electsLeader
        ? undefined
        : defined({
            faults: faults.length,
            lastFaultEndedMs: Math.round(healing.lastEndMs),
            healedAfterMs: metrics.healingTime,
            awaited: namedMetrics(observer.plan).some(isHealingMetric),
            redeployments: metrics.redeployments!,
          }),
  });
}

function regionsOf({ view, audit }: Observer): RunRecord['regions'] {
  const slots = [...view.nodes.map(({ slot }) => slot), ...audit.departed];
  const entries = slots.map((slot) => [slot, regionIn(view.spec, slot)]);
  return entries.some(([, region]) => region) ? Object.fromEntries(entries) : undefined;
}

/** Computes the run metrics of the catalogue in contract/src/study/metrics.ts. Omits those without a value. */
export function runMetricsOf(observer: Observer): RunRecord['metrics'] {
  if (!clusterKindOf(observer.view.spec).hasEngine) return {};
  const { downloads, traffic, population } = observer;
  const times = downloads.flatMap(({ leeches }) => leeches.map(({ finished }) => finished?.tookMs));
  const summaries = downloads.map((tracker) => tracker.summary());
  const abandoned = summaries.reduce((sum, file) => sum + (file.abandoned ?? 0), 0);
  const overBound = summaries.flatMap(({ lastMs = Infinity, boundMs }) =>
    boundMs === undefined ? [] : lastMs / boundMs,
  );
  const isSeeder = (slot: string, infoHash: string) =>
    downloads.some(({ start }) => start.content.infoHash === infoHash && start.seeders.includes(slot));
  const redeployments = observer.redeployments();
  const medianOf = (step: 'detectMs' | 'electMs' | 'replaceMs' | 'joinMs') => {
    // The nearest rank would take the faster of two replacements in every step.
    const median = quantile(
      redeployments.map((each) => each[step] ?? Infinity),
      0.5,
    );
    return Number.isFinite(median) ? median : undefined;
  };
  const hasCustomSeeder = downloads.some(({ start }) =>
    start.seeders.some((slot) => memberOf(observer.view.spec, slot)?.client === 'custom'),
  );
  const healedAfterMs = observer.healing.healedAfterMs(observer.now());
  return defined({
    downloadMedian: timeQuantile(times, 0.5),
    downloadP95: timeQuantile(times, 0.95),
    downloadP99: timeQuantile(times, 0.99),
    downloadLast: timeQuantile(times, 1),
    finalProgress: observer.measure({ metric: 'progress' }),
    shareComplete: mean(times.map((time) => Number(Number.isFinite(time)))),
    shareAbandoned: abandoned + times.length === 0 ? undefined : abandoned / (abandoned + times.length),
    lastOverBound: timeQuantile(overBound, 1),
    seederUpload:
      downloads.length === 0 || hasCustomSeeder ? undefined : traffic.total('uploadedBytes', isSeeder),
    // Not every client reports its waste.
    wasted:
      downloads.length === 0 || hasGroupWith(observer.view.spec, 'client')
        ? undefined
        : traffic.total('wastedBytes'),
    meanLeeches: mean(population.leeches),
    meanSeeders: mean(population.seeders),
    healingTime: healedAfterMs && Math.round(healedAfterMs),
    // The expectations measure it.
    recoveryTime: undefined,
    indexHealingTime: observer.indexHealedAfterMs,
    healDetect: medianOf('detectMs'),
    healElect: medianOf('electMs'),
    healReplace: medianOf('replaceMs'),
    healJoin: medianOf('joinMs'),
    redeployments: observer.events.filter(({ kind }) => kind === 'redeployment-accepted').length,
    // The watchdog's leases have no slot.
    elections: observer.events.filter(({ kind, slot }) => kind === 'lease-granted' && slot).length,
    ...observer.attacks.metrics(),
    ...observer.groups.metrics(),
  } satisfies Record<Exclude<RunMetricName, WorkloadMetricName | MessageMetricName>, number | undefined>);
}
