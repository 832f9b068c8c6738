/**
 * Detects when a cluster has healed after faults. A crashed machine appears to be serving until its death is
 * detected. The cluster therefore counts as healed only when all of this has been true for a grace period:
 * - Killed machines have been replaced.
 * - Every node is serving and has reported recently.
 * - The ring has a leader.
 */
import { type ClusterView, roleOf, type ScenarioPlan } from '@skep/contract';
import { isProgramBusy, lacksLeader, slotsKilled } from '../basics/selectors.ts';
import type { FaultLog, LoggedFault } from '../evidence/fault-log.ts';

/** Report intervals before a node counts as silent. Allows for one lost and one delayed report. */
const REPORTS_MISSED = 3;

export class HealingWatch {
  readonly #spec: ScenarioPlan['cluster'];
  /** The min generation of the replacement, for each slot whose machine was killed. */
  readonly #awaited = new Map<string, number>();
  /** Slots that have served at least once. New slots are ignored until then. */
  readonly #hasServed = new Set<string>();
  readonly #faults: FaultLog;
  #healthySinceMs: number | undefined;

  constructor(spec: ScenarioPlan['cluster'], faults: FaultLog) {
    this.#spec = spec;
    this.#faults = faults;
  }

  /** Call this for each new fault. The cluster must then prove its health again. */
  expectFault({ fault, generations }: LoggedFault): void {
    this.#healthySinceMs = undefined;
    for (const slot of slotsKilled(fault)) {
      const generation = generations.get(slot);
      const isReplaced = fault.kind === 'restart' || this.#spec.heal.includes(roleOf(slot));
      if (generation !== undefined && isReplaced) this.#awaited.set(slot, generation + 1);
    }
  }

  update(view: ClusterView, nowMs: number): void {
    for (const { slot, state } of view.nodes) if (state === 'serving') this.#hasServed.add(slot);
    if (this.unhealthyReason(view) !== undefined) this.#healthySinceMs = undefined;
    else this.#healthySinceMs ??= nowMs;
  }

  /** When the last fault ends. Undefined if there was no fault. */
  get lastEndMs(): number | undefined {
    return this.#faults.lastEndMs;
  }

  /** Time from the end of the last fault until the cluster healed. Undefined until healing is confirmed. */
  healedAfterMs(nowMs: number): number | undefined {
    const { lastEndMs } = this.#faults;
    if (lastEndMs === undefined || this.#healthySinceMs === undefined) return undefined;
    const healedAtMs = Math.max(this.#healthySinceMs, lastEndMs);
    // Samples have rounded times. The record must agree with the sample that confirmed the healing.
    return Math.round(nowMs) - healedAtMs >= this.settleMs ? healedAtMs - lastEndMs : undefined;
  }

  /** How long the cluster must stay healthy to count as healed. */
  get settleMs(): number {
    return this.#spec.graceMs;
  }

  /** Returns undefined if the cluster is healthy. */
  unhealthyReason(view: ClusterView): string | undefined {
    for (const node of view.nodes) {
      const { slot, generation, state, reportIntervalMs = this.#spec.reportIntervalMs } = node;
      const silenceMs = Math.max(this.#spec.graceMs, REPORTS_MISSED * reportIntervalMs);
      const isHealed = this.#spec.heal.includes(node.role) || this.#awaited.has(slot);
      if (!isHealed && (state === 'dead' || state === 'failed')) continue;
      if (!this.#hasServed.has(slot) || node.moving === 'leaving') continue;
      if (state !== 'serving') return `${slot} is ${state}`;
      if (isProgramBusy(node)) return `the program of ${slot} is ${node.program!.state}`;
      if (generation < (this.#awaited.get(slot) ?? 0)) return `${slot} is not replaced`;
      if ((node.heardAgoMs ?? Infinity) > silenceMs) return `${slot} is silent`;
    }
    return lacksLeader(view) ? 'the ring has no leader' : undefined;
  }
}
