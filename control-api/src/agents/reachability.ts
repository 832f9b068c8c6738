/**
 * Tracks how long the control API has been reachable, so that it does not blame machines for its own outages.
 *
 * It misses reports before it starts and while its process is stalled. If all of several machines fall
 * silent, the control API is probably the one that is cut off. That silence counts only after `orphanMs`,
 * when agents without contact have shut themselves down.
 */
import { isPeerOrProgram, peerReportIntervalMs, type Role } from '@skep/contract';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { currentMachine } from '../decisions/state/decision.ts';
import type { Liveness } from './liveness.ts';

/** A tick that is delayed by more than this means that the process was stalled. */
export const STALL_MS = 1_000;
/** Max delay before an agent retries a failed report. See `slowRetryMs` for the peers of a large cluster. */
const MAX_RETRY_MS = 1_000;

interface Contact {
  /** Time of the latest report from any machine of the cluster. */
  readonly atMs: number;
  /** Start of the current period without a long gap between reports. */
  readonly sinceMs: number;
}

export interface ReachablePeriod {
  /** The control API has been reachable since this time. */
  readonly sinceMs: number;
  /** Silence counts from this time. It equals `now` while the control API seems to be cut off. */
  readonly silenceSinceMs: number;
}

type Sized = Pick<ClusterRecord, 'about' | 'slots'>;

export function reportIntervalOf(
  { about: { spec, orphanMs }, slots }: Sized,
  role: Role | undefined,
): number {
  return isPeerOrProgram(role) ? peerReportIntervalMs(spec, slots.size, orphanMs) : spec.reportIntervalMs;
}

/** The longest expected gap between two reports of a healthy machine: one long poll and a margin. */
export function maxReportGapMs(record: Sized, role: Role): number {
  const marginMs = Math.max(record.about.spec.reportIntervalMs, MAX_RETRY_MS);
  return Math.max(reportIntervalOf(record, role), MAX_RETRY_MS) + marginMs;
}

export class Reachability {
  readonly #liveness: Liveness;
  readonly #tickMs: number;
  readonly #contact = new WeakMap<ClusterRecord, Contact>();
  #startedMs = 0;
  #tickedMs = 0;

  /** Call `tick` every `tickMs`. A late call shows that the process was stalled. */
  constructor(liveness: Liveness, tickMs: number) {
    this.#liveness = liveness;
    this.#tickMs = tickMs;
  }

  start(now: number): void {
    this.#startedMs = now;
    this.#tickedMs = now;
  }

  tick(now: number): void {
    this.#detectStall(now);
    this.#tickedMs = now;
  }

  /** Call this on every tick, and again after an `await`, during which the process may have stalled. */
  of(record: ClusterRecord, now: number): ReachablePeriod {
    this.#detectStall(now);
    const { atMs, sinceMs } = this.#updateContact(record);
    const quietMs = now - atMs;
    const seemsCutOff = quietMs > maxReportGapMs(record, 'bootstrap') && quietMs < record.about.orphanMs;
    const silenceSinceMs = seemsCutOff && hasSeveralMachines(record) ? now : sinceMs;
    // Without this limit, one peer could excuse a hung ring for ever, by leaving gaps between its reports.
    const latestMs = this.#ringHeardMs(record) + record.about.orphanMs;
    return { sinceMs: Math.min(sinceMs, latestMs), silenceSinceMs: Math.min(silenceSinceMs, latestMs) };
  }

  /** The latest sign of life from a bootstrap node, or the time since which the control API has run. */
  #ringHeardMs(record: ClusterRecord): number {
    let heardMs = this.#startedMs;
    for (const slot of record.slots.values()) {
      if (slot.role !== 'bootstrap') continue;
      const machine = currentMachine(record, slot);
      heardMs = Math.max(heardMs, this.#liveness.of(record.uid, machine)?.atMs ?? machine.sinceMs);
    }
    return heardMs;
  }

  #detectStall(now: number): void {
    if (now - this.#tickedMs > this.#tickMs + STALL_MS) this.#startedMs = now;
  }

  #updateContact(record: ClusterRecord): Contact {
    const known = this.#contact.get(record);
    const before = known === undefined || known.atMs < this.#startedMs ? this.#startedMs : known.atMs;
    const newestMs = Math.max(before, this.#liveness.newestMs(record.uid));
    const begins = newestMs - before > maxReportGapMs(record, 'bootstrap') ? newestMs : this.#startedMs;
    const contact = { atMs: newestMs, sinceMs: Math.max(begins, known?.sinceMs ?? 0) };
    this.#contact.set(record, contact);
    return contact;
  }
}

/** With only one machine, silence does not show which side is cut off. */
function hasSeveralMachines({ machines }: ClusterRecord): boolean {
  let joined = 0;
  for (const { tokenSha256, gone } of machines.values()) {
    if (tokenSha256 !== undefined && !gone) joined += 1;
    if (joined > 1) return true;
  }
  return false;
}
