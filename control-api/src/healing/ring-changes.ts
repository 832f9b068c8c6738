/**
 * Drives slot removal and ring resizing by passing recent reports to the decisions in
 * decisions/healing/ring-change.ts.
 */

import type { Clock, Timer } from '@skep/host';
import type { Liveness } from '../agents/liveness.ts';
import { reportsOf } from '../agents/node-views.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Clusters } from '../clusters/clusters.ts';
import { decideRingStep, hasRingWork, ringReportsIn } from '../decisions/healing/ring-change.ts';
import type { Removal } from '../decisions/requests/nodes.ts';
import { decideRemoveOnRequest } from '../decisions/requests/nodes.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { SlotRow } from '../decisions/state/rows.ts';

const TICK_MS = 250;

export interface RingChangesComponents {
  readonly clock: Clock;
  readonly clusters: Clusters;
  readonly liveness: Liveness;
}

export interface RingChangesOptions {
  /** Time that the machine of a removed slot gets to shut down. */
  readonly drainMs: number;
  readonly onError: (message: string) => void;
}

export class RingChanges {
  readonly #components: RingChangesComponents;
  readonly #options: RingChangesOptions;
  readonly #busy = new Set<ClusterRecord>();
  #timer: Timer | undefined;

  constructor(components: RingChangesComponents, options: RingChangesOptions) {
    this.#components = components;
    this.#options = options;
  }

  start(): void {
    this.#timer = this.#components.clock.setTimer(TICK_MS, () => this.#tick());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Rejects with ProblemError if the decision refuses. */
  remove(record: ClusterRecord, removal: Removal): Promise<SlotRow> {
    const { clusters, liveness } = this.#components;
    const { drainMs } = this.#options;
    return clusters.transact(record, (state, now) =>
      decideRemoveOnRequest(state, removal, { reports: reportsOf(state, liveness, now), drainMs }, now),
    );
  }

  #tick(): void {
    this.#timer = this.#components.clock.setTimer(TICK_MS, () => this.#tick());
    for (const record of this.#components.clusters.all()) {
      if (this.#busy.has(record) || !hasRingWork(record)) continue;
      this.#busy.add(record);
      this.#step(record)
        .catch((error) => {
          const expected = error instanceof ProblemError;
          if (!expected) this.#options.onError(`could not change the ring, retrying: ${String(error)}`);
        })
        .finally(() => this.#busy.delete(record));
    }
  }

  #step(record: ClusterRecord): Promise<undefined> {
    const { clusters, liveness } = this.#components;
    return clusters.transact(record, (state, now) =>
      decideRingStep(state, ringReportsIn(reportsOf(state, liveness, now)), this.#options.drainMs, now),
    );
  }
}
