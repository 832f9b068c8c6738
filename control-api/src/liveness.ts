/**
 * Keeps the latest report from the newest generation of each slot. Reports are not persisted, because they
 * would be outdated after a restart.
 */
import type { Report } from '@skep/contract';

interface Cluster {
  readonly slots: Map<string, LatestReport>;
  newestMs: number;
}

interface LatestReport {
  readonly atMs: number;
  readonly report: Report;
}

export class Liveness {
  readonly #clusters = new Map<string, Cluster>();

  /** `atMs` must come from `Clusters.now`. */
  record(clusterUid: string, report: Report, atMs: number): void {
    const known = this.#clusters.get(clusterUid);
    const cluster = known ?? { slots: new Map<string, LatestReport>(), newestMs: atMs };
    if (known === undefined) this.#clusters.set(clusterUid, cluster);
    cluster.newestMs = Math.max(cluster.newestMs, atMs);
    const { slots } = cluster;
    const { slot, generation } = report.machine;
    if ((slots.get(slot)?.report.machine.generation ?? 0) <= generation) {
      // Do not keep events and self-test results in memory, because they are written to the store.
      const { selfTest: _selfTest, scripts: _scripts, reputation: _reputation, ...rest } = report;
      slots.set(slot, { atMs, report: { ...rest, events: [] } });
    }
  }

  /** The machine's latest report, or undefined if this process has received none. */
  of(clusterUid: string, machine: { slot: string; generation: number }): LatestReport | undefined {
    const latest = this.#clusters.get(clusterUid)?.slots.get(machine.slot);
    return latest?.report.machine.generation === machine.generation ? latest : undefined;
  }

  /** Time of the latest report from any machine of the cluster, or 0. */
  newestMs(clusterUid: string): number {
    return this.#clusters.get(clusterUid)?.newestMs ?? 0;
  }

  forget(clusterUid: string): void {
    this.#clusters.delete(clusterUid);
  }
}
