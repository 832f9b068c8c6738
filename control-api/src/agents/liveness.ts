/**
 * Keeps the latest report from the newest generation of each slot. Reports are not persisted, because they
 * would be outdated after a restart. Also keeps the history of the reported counters and metrics.
 */
import { formatMachineId, type Report } from '@skep/contract';
import type { Pacer } from '../basics/pacer.ts';
import { type ClusterState, isPeerOfLargeCluster } from '../decisions/state/decision.ts';
import { MetricHistory } from './metric-history.ts';
import { SampleHistory } from './sample-history.ts';

interface Cluster {
  readonly slots: Map<string, LatestReport>;
  readonly history: SampleHistory;
  readonly metrics: MetricHistory;
  newestMs: number;
}

interface LatestReport {
  readonly atMs: number;
  readonly report: Report;
  /** The ring members that this machine suspects or considers dead, and since when it reports that. */
  readonly suspicions: ReadonlyMap<string, number> | undefined;
}

export class Liveness {
  readonly #clusters = new Map<string, Cluster>();
  /** When this process began to receive reports. */
  readonly startedMs: number;

  readonly #pacer: Pick<Pacer, 'delayMs'>;

  constructor(startedMs = 0, pacer = { delayMs: 0 }) {
    this.startedMs = startedMs;
    this.#pacer = pacer;
  }

  /** How late the reports of large clusters are, because the control API holds back its answers. */
  get delayMs(): number {
    return this.#pacer.delayMs;
  }

  /** The part of a machine's silence for which the control API itself is to blame. */
  delayOf(state: ClusterState, machine: { slot: string }): number {
    return isPeerOfLargeCluster(state, machine) ? this.delayMs : 0;
  }

  /** `atMs` must come from `Clusters.now`. */
  record(clusterUid: string, report: Report, atMs: number, group?: string): void {
    const known = this.#clusters.get(clusterUid);
    const cluster: Cluster = known ?? {
      slots: new Map(),
      history: new SampleHistory(),
      metrics: new MetricHistory(),
      newestMs: atMs,
    };
    if (known === undefined) this.#clusters.set(clusterUid, cluster);
    cluster.newestMs = Math.max(cluster.newestMs, atMs);
    const { slots } = cluster;
    const { slot, generation } = report.machine;
    if ((slots.get(slot)?.report.machine.generation ?? 0) <= generation) {
      // Do not keep events and self-test results in memory, because they are written to the store.
      const { selfTest: _selfTest, scripts: _scripts, reputation: _reputation, ...rest } = report;
      const before = slots.get(slot)?.suspicions;
      const suspects =
        report.ring && [...(report.ring.suspected ?? []), ...report.ring.dead].map(formatMachineId);
      const suspicions = suspects && new Map(suspects.map((name) => [name, before?.get(name) ?? atMs]));
      slots.set(slot, { atMs, report: { ...rest, events: [] }, suspicions });
      cluster.history.record(report, atMs);
      cluster.metrics.record(report, atMs, group);
    }
  }

  /** The machine's latest report, or undefined if this process has received none. */
  of(clusterUid: string, machine: { slot: string; generation: number }): LatestReport | undefined {
    const latest = this.#clusters.get(clusterUid)?.slots.get(machine.slot);
    return latest?.report.machine.generation === machine.generation ? latest : undefined;
  }

  history(clusterUid: string): SampleHistory | undefined {
    return this.#clusters.get(clusterUid)?.history;
  }

  metrics(clusterUid: string): MetricHistory | undefined {
    return this.#clusters.get(clusterUid)?.metrics;
  }

  /** Time of the latest report from any machine of the cluster, or 0. */
  newestMs(clusterUid: string): number {
    return this.#clusters.get(clusterUid)?.newestMs ?? 0;
  }

  forget(clusterUid: string): void {
    this.#clusters.delete(clusterUid);
  }
}
