/**
 * Finds machines that stopped reporting. The control API sends the list to the ring, whose leader requests
 * replacements.
 *
 * The ring pings an index node or a peer only once it is on this list. If most of them are silent at once, a
 * shared network or host is the likely cause. The control API then waits for `orphanMs`, but at most ten
 * minutes. The programs of a lasting cluster have data, so it lists none of those until such an outage is over.
 *
 * Silent ring members are listed too. The ring assumes that a member that never sent a message is still
 * starting. That is wrong if the member hung before the other members were replaced.
 */

import {
  hasPrograms,
  isOutage,
  type Role,
  rulesOf,
  runsProgram,
  slowRetryMs,
  strategyLimits,
  traitsOf,
} from '@skep/contract';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Silent } from '../decisions/agents/commands.ts';
import { isUp } from '../decisions/nodes/health.ts';
import { policyOf, templateOf } from '../decisions/state/groups.ts';
import { wantsMachine } from '../decisions/state/intent.ts';
import type { MachineRow } from '../decisions/state/rows.ts';
import type { Liveness } from './liveness.ts';
import { maxReportGapMs, reportIntervalOf } from './reachability.ts';

const none: readonly Silent[] = [];
/** The states in which a machine must report. Includes `stopping`, because a shutdown can hang. */
const reporting: ReadonlySet<MachineRow['state']> = new Set(['joined', 'serving', 'stopping']);
/** With fewer machines than this, a silent majority may be a coincidence. */
const MIN_MACHINES_FOR_OUTAGE = 4;
/**
 * Lower bound for the grace period, so that one lost response does not make a machine count as silent. The
 * agent waits for the response until 5 s after the long poll should end, and up to 1 s more before it
 * retries. A peer of a large cluster waits longer, and the ring's pings protect it meanwhile.
 */
const MIN_GRACE_MS = 6_000;

/** `orphanMs` can be hours or years. Healing must not wait that long. */
const MAX_WAIT_MS = 600_000;

export class Silence {
  readonly #liveness: Liveness;
  readonly #silent = new WeakMap<ClusterRecord, readonly Silent[]>();
  readonly #lastOutageMs = new WeakMap<ClusterRecord, number>();

  constructor(liveness: Liveness) {
    this.#liveness = liveness;
  }

  /** The result of the last check. Returns the same array while the result is unchanged. */
  of(record: ClusterRecord): readonly Silent[] {
    return this.#silent.get(record) ?? none;
  }

  /** Updates the list and returns whether it changed. Silence before `silenceSinceMs` does not count. */
  check(record: ClusterRecord, silenceSinceMs: number, now: number): boolean {
    const { graceMs } = record.about.spec;
    const maxWaitMs = Math.min(record.about.orphanMs, MAX_WAIT_MS);
    const timeoutOf = (role: Role) => Math.max(graceMs, MIN_GRACE_MS) + maxReportGapMs(record, role);
    const retryMsOf = (role: Role) => slowRetryMs(record.about.spec, reportIntervalOf(record, role));
    const lastOutageMs = this.#trackOutage(record, timeoutOf('program'), now);
    let silent: Silent[] = [];
    let unprobed = 0;
    let silentUnprobed = 0;
    // Iterate over machines instead of slots, which avoids building a key for each lookup. This loop runs
    // four times a second for up to 10,000 machines.
    for (const machine of record.machines.values()) {
      if (!reporting.has(machine.state)) continue;
      const slot = record.slots.get(machine.slot);
      if (slot?.generation !== machine.generation || !wantsMachine(slot)) continue;
      if (!policyOf(record, slot).heals) continue;
      const isProbed = slot.role === 'bootstrap';
      if (!isProbed) unprobed += 1;
      const reportedAtMs = this.#liveness.of(record.uid, machine)?.atMs ?? machine.sinceMs;
      const sinceMs = Math.max(reportedAtMs, silenceSinceMs);
      const timeoutMs = timeoutOf(slot.role);
      if (now - sinceMs <= timeoutMs) continue;
      if (now - sinceMs <= timeoutMs + this.#liveness.delayOf(record, slot)) continue;
      // After an outage of the control API, the machines that ran through it may still be waiting to retry.
      const sawOutage = machine.sinceMs < silenceSinceMs;
      if (sawOutage && now - silenceSinceMs <= timeoutMs + retryMsOf(slot.role)) continue;
      // The program may still run, and a replacement would spoil an experiment, or cost its data.
      if (
        now - Math.max(sinceMs, lastOutageMs) <= maxWaitMs + this.#liveness.delayOf(record, slot) &&
        traitsOf(slot.slot).isOnlyWatched
      )
        continue;
      // A stuck strategy blocks its agent until the call times out. Only then can the agent name the cause.
      const mayBeStuck = now - sinceMs <= timeoutMs + strategyLimits.callMs;
      if (mayBeStuck && templateOf(record, slot).machine.strategy) continue;
      silent.push({ slot: slot.slot, generation: slot.generation, sinceMs });
      if (!isProbed) silentUnprobed += 1;
    }
    if (unprobed >= MIN_MACHINES_FOR_OUTAGE && silentUnprobed * 2 > unprobed) {
      silent = silent.filter(({ sinceMs }) => now - sinceMs > maxWaitMs);
    }
    const before = this.of(record);
    const same =
      silent.length === before.length &&
      silent.every(({ slot, generation, sinceMs }, index) => {
        const known = before[index]!;
        return known.slot === slot && known.generation === generation && known.sinceMs === sinceMs;
      });
    if (same) return false;
    this.#silent.set(record, silent);
    return true;
  }

  /** Returns the last time at which many programs of a lasting cluster were silent, or 0. */
  #trackOutage(record: ClusterRecord, timeoutMs: number, now: number): number {
    if (!rulesOf(record.about).protectsNodes || !hasPrograms(record.about.spec)) return 0;
    const running = [...record.machines.values()].filter(
      (machine) => isUp(machine) && runsProgram(machine.slot),
    );
    const silent = running.filter(
      (machine) => (this.#liveness.of(record.uid, machine)?.atMs ?? machine.sinceMs) < now - timeoutMs,
    );
    if (isOutage(silent.length, running.length)) this.#lastOutageMs.set(record, now);
    return this.#lastOutageMs.get(record) ?? 0;
  }
}
