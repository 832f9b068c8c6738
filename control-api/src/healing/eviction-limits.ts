/** Keeps the launcher's limits on evictions equal to those that follow from the rows of each lasting cluster. */
import { rulesOf } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { Clock, Timer } from '@skep/host';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Clusters } from '../clusters/clusters.ts';
import { minAvailableOf } from '../decisions/nodes/availability.ts';
import type { Launcher } from '../ports/launcher.ts';

interface Components {
  readonly clock: Clock;
  readonly clusters: Clusters;
  readonly launcher: Launcher;
}

const TICK_MS = 500;
const RETRY_MS = 5_000;
/** Someone may have changed or deleted the limits on the platform. */
const REFRESH_MS = 60_000;

export class EvictionLimits {
  readonly #components: Components;
  readonly #onError: (message: string) => void;
  /** The latest call for each cluster, and when to repeat it. */
  readonly #sent = new WeakMap<ClusterRecord, { limits: string; dueMs: number; hasFailed: boolean }>();
  readonly #busy = new Set<ClusterRecord>();
  #timer: Timer | undefined;

  constructor(components: Components, onError: (message: string) => void) {
    this.#components = components;
    this.#onError = onError;
  }

  start(): void {
    if (this.#components.launcher.limitEvictions) this.#tick();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #tick(): void {
    const { clock, clusters } = this.#components;
    this.#timer = clock.setTimer(TICK_MS, () => this.#tick());
    for (const record of clusters.all()) {
      const { about } = record;
      if (about.state !== 'active' || !rulesOf(about).protectsNodes || this.#busy.has(record)) continue;
      this.#busy.add(record);
      void this.#send(record).finally(() => this.#busy.delete(record));
    }
  }

  async #send(record: ClusterRecord): Promise<void> {
    const { clock, launcher } = this.#components;
    const minAvailable = minAvailableOf(record);
    const limits = JSON.stringify([...minAvailable]);
    const last = this.#sent.get(record);
    if (last?.limits === limits && clock.now() < last.dueMs) return;
    try {
      await launcher.limitEvictions!(record.uid, minAvailable);
      this.#sent.set(record, { limits, dueMs: clock.now() + REFRESH_MS, hasFailed: false });
    } catch (error) {
      if (!last?.hasFailed)
        this.#onError(`could not limit the evictions of ${record.about.name}, retrying: ${messageOf(error)}`);
      this.#sent.set(record, { limits, dueMs: clock.now() + RETRY_MS, hasFailed: true });
    }
  }
}
