/** The input of a workload's checks, and the facts about its nodes that several of them need. */
import type { WorkloadPlan } from '@skep/contract';
import { quantile } from '../../basics/quantiles.ts';
import type { LoggedFault } from '../fault-log.ts';
import { type Add, acknowledgedIn, addsIn, type History } from './checks.ts';

interface QuietRecovery {
  /** When the adds stop. */
  readonly fromMs: number;
  /** False if the last fault ends by itself, so that the adds can only stop after it. */
  readonly isBeforeLift?: boolean;
  readonly readsFromMs: number;
  /** The part of the history that the run had before the final adds. */
  readonly history: History;
}

/** A history, and the facts of the run that the checks need besides it. */
export interface WorkloadEvidence {
  readonly plan: WorkloadPlan;
  readonly history: History;
  /** The nodes of the workload before the timeline. */
  readonly initial: readonly string[];
  /** The nodes that an update has added to that group. */
  readonly added?: readonly string[];
  /** On a lasting cluster: the number of values of earlier runs that the final reads must have. */
  readonly olderValues?: number | undefined;
  /** The nodes of the workload that must answer a final read, and those that are down or have left. */
  readonly running: readonly string[];
  readonly skipped: readonly string[];
  /** All nodes that are down or have left, also those of other groups. */
  readonly absent: ReadonlyMap<string, 'is down' | 'has left'>;
  readonly faults: readonly LoggedFault[];
  /** The end of the recovery. It is Infinity until then. */
  readonly recoveredAtMs: number;
  readonly recoveryMs: number;
  readonly quiet?: QuietRecovery | undefined;
  readonly hasSeparateClients: boolean;
  /** `complete` once the final reads are over. Reads are stored as differences, so a history with a gap proves nothing. */
  readonly status: 'open' | 'complete' | 'has-gap';
}

export const slotsOf = (entries: History): Set<string> => new Set(entries.map(({ slot }) => slot));

/** The adds that began after the recovery. */
export function finalAdds({ history, recoveredAtMs }: WorkloadEvidence): Add[] {
  return addsIn(history).filter(({ beganMs, clockErrorMs }) => beganMs + clockErrorMs >= recoveredAtMs);
}

/** The first acknowledged add that began between the end of the last fault and the end of the recovery. */
export function addAfterFaults({ history, faults, recoveredAtMs }: WorkloadEvidence): Add | undefined {
  if (faults.length === 0) return undefined;
  const endMs = Math.max(...faults.map((fault) => fault.endMs));
  return acknowledgedIn(history).find(
    ({ beganMs, clockErrorMs }) => beganMs - clockErrorMs > endMs && beganMs + clockErrorMs < recoveredAtMs,
  );
}

/**
 * The running nodes that must acknowledge an add after the recovery. If one node refused before the timeline, the
 * store has replicas. Any node may then have become a replica, so none must.
 */
export function requiredWriters({ history, initial, added = [], running }: WorkloadEvidence): string[] {
  const writers = slotsOf(acknowledgedIn(history).filter(({ endedMs }) => endedMs <= 0));
  const haveAllWritten = initial.length > 1 && initial.every((slot) => writers.has(slot));
  return haveAllWritten ? running.filter((slot) => initial.includes(slot) || added.includes(slot)) : [];
}

/** Those of `slots` that have not reported the end of their adds. */
export function unstopped(history: History, slots: Iterable<string>): string[] {
  return [...new Set(slots).difference(slotsOf(history.filter(({ kind }) => kind === 'stop')))];
}

/** The time that an operation usually takes on the slowest node. The median ignores those that a fault has held up. */
export function usualMs(history: History, kind: 'add' | 'read'): number {
  const answered = history.filter((each) => each.kind === kind && each.code === 0);
  const medianOf = (own: History) =>
    quantile(
      own.map(({ beganMs, endedMs }) => endedMs - beganMs),
      0.5,
    );
  return Math.max(
    0,
    ...Map.groupBy(answered, ({ slot }) => slot)
      .values()
      .map(medianOf),
  );
}
