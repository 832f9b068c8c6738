/** Records the nodes of lasting clusters that are in trouble because something has not happened. No agent can report that. */
import { rulesOf } from '@skep/contract';
import type { Clock, Timer } from '@skep/host';
import type { Clusters } from '../clusters/clusters.ts';
import { decideTroubles } from '../decisions/agents/troubles.ts';
import { missingSlots } from '../decisions/nodes/differences.ts';
import type { ClusterState } from '../decisions/state/decision.ts';
import type { TroubleRow } from '../decisions/state/rows.ts';
import type { Liveness } from './liveness.ts';
import { observeNode } from './node-views.ts';
import { healthOverTime } from './program-health.ts';
import { maxReportGapMs, STALL_MS } from './reachability.ts';

const TICK_MS = 250;
const RETRY_MS = 5_000;

interface Components {
  readonly clock: Clock;
  readonly clusters: Clusters;
  readonly liveness: Liveness;
}

export class TroubleWatch {
  readonly #components: Components;
  #timer: Timer | undefined;
  #isStopped = false;
  /** The end of this process's latest stall, as after a computer's sleep. No report could arrive before it. */
  #awakeSinceMs = -Infinity;

  constructor(components: Components) {
    this.#components = components;
  }

  start(): void {
    this.#wait(TICK_MS);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #wait(delayMs: number): void {
    if (this.#isStopped) return;
    const { clock, clusters } = this.#components;
    const dueMs = clusters.now() + delayMs;
    this.#timer = clock.setTimer(delayMs, () => {
      if (clusters.now() > dueMs + STALL_MS) this.#awakeSinceMs = clusters.now();
      void this.#check();
    });
  }

  async #check(): Promise<void> {
    const { clusters, liveness } = this.#components;
    const lasting = clusters
      .all()
      .filter(({ about }) => rulesOf(about).raisesAlarms && about.state === 'active');
    const results = await Promise.allSettled(
      lasting.map((record) =>
        clusters.transact(record, (state, now) =>
          decideTroubles(state, observeTroubles(state, liveness, this.#awakeSinceMs, now)),
        ),
      ),
    );
    // The writers that matter more report a store that fails.
    this.#wait(results.some(({ status }) => status === 'rejected') ? RETRY_MS : TICK_MS);
  }
}

/** By slot. */
function observeTroubles(
  state: ClusterState,
  liveness: Liveness,
  awakeSinceMs: number,
  now: number,
): Map<string, TroubleRow> {
  const found = new Map<string, TroubleRow>();
  for (const row of state.slots.values()) {
    const { slot, generation } = row;
    const node = observeNode(state, row, liveness, now);
    const isOnItsWay = node.health === 'starting' || node.health === 'restarting';
    // After a restart of the control API, a silent node stays so until its first report.
    const staysSilent = node.health === 'silent' && state.troubles.get(slot)?.trouble === 'silent';
    const hasHadTime = now - awakeSinceMs > maxReportGapMs(state, row.role);
    if ((node.isSilent && hasHadTime) || staysSilent)
      found.set(slot, { slot, generation, trouble: 'silent' });
    else if (isOnItsWay && healthOverTime(state, node, now) === 'unready')
      found.set(slot, { slot, generation, trouble: 'overdue' });
  }
  for (const slot of missingSlots(state)) {
    const { generation = 1 } = state.slots.get(slot) ?? state.removedSlots.get(slot) ?? {};
    found.set(slot, { slot, generation, trouble: 'missing' });
  }
  return found;
}
