/**
 * Follows the rolling updates that a run expects, one after another. Each enters the log of faults node by node, so that reports show it and the
 * recovery counts from its end.
 */
import {
  type ClusterView,
  type Fault,
  isUpdating,
  type JournalEvent,
  parseMachineId,
  type RunAction,
  runsProgram,
} from '@skep/contract';
import { FailedAction } from '../cluster/subject.ts';
import type { Stage } from '../evidence/duties.ts';
import type { FaultLog, LoggedFault } from '../evidence/fault-log.ts';
import type { Audit } from './audit.ts';
import type { HealingWatch } from './healing-watch.ts';

type UpdateEnd = Extract<JournalEvent, { kind: 'update-ended' }>['data'];

/** The parts of the monitor that this module uses. */
interface Monitor {
  readonly view: ClusterView;
  readonly audit: Audit;
  readonly faults: FaultLog;
  readonly healing: HealingWatch;
  now(): number;
  emit(action: RunAction, atMs: number): void;
  trackDeparture(slot: string): void;
  trackReturn(slot: string): void;
}

export class UpdateWatch {
  /** `ending` lasts from the update's last event until the next view. */
  state: 'idle' | 'expected' | 'running' | 'ending' = 'idle';
  /** The nodes that the updates have added. */
  readonly added = new Set<string>();
  /** The nodes that they remove. Undefined until the first plan is known. */
  removed: Set<string> | undefined;
  /** The nodes that the latest update has begun to restart, replace, add or remove. */
  readonly begun = new Set<string>();
  readonly #monitor: Monitor;
  #end: UpdateEnd | undefined;
  /** The nodes that the update has taken down, and that do not serve again yet. */
  readonly #away = new Map<string, LoggedFault>();
  /** The nodes that have their order to take the new version, and those that have been ready since then. */
  #starting: ReadonlySet<string> = new Set();
  readonly #returned = new Set<string>();
  /** By slot: the latest time at which an update was known to be at work on that node. */
  readonly #touchedAtMs = new Map<string, number>();

  constructor(monitor: Monitor) {
    this.#monitor = monitor;
  }

  /** Call this before each update begins. */
  expect(): void {
    this.state = 'expected';
    this.#end = undefined;
    this.#returned.clear();
    this.begun.clear();
  }

  /** How the latest update has ended. Throws `FailedAction` if it has not succeeded, unless the judges fail the run for that. */
  hasEnded(): UpdateEnd['state'] | undefined {
    if (this.#end === undefined) return undefined;
    const { state, message = '', program } = this.#end;
    if (state === 'complete' || program !== undefined) return state;
    const what = state === 'failed' ? 'has stopped' : 'was cancelled';
    throw new FailedAction(`The rolling update ${what}. ${message}`.trim(), this.#monitor.now());
  }

  get away(): string[] {
    return [...this.#away.keys()];
  }

  /** Undefined for a node that the update leaves alone now. */
  stageOf(slot: string): Stage | undefined {
    if (this.removed?.has(slot)) return 'removed';
    const isStarting = this.#starting.has(slot) && !this.#returned.has(slot);
    return isStarting || this.#away.has(slot) ? 'updating' : undefined;
  }

  /** Whether an update has been at work on a node at some time since `sinceMs`. */
  hasTouched(slot: string, sinceMs: number): boolean {
    return this.stageOf(slot) !== undefined || (this.#touchedAtMs.get(slot) ?? -Infinity) >= sinceMs;
  }

  /** Call this with each view, before the audit. Returns whether the update may have changed machines since the previous view. */
  update(view: ClusterView, nowMs: number): boolean {
    if (this.state === 'idle' || (this.state === 'expected' && !isUpdating(view.update))) return false;
    if (this.state === 'ending') this.state = 'idle';
    const { pending = [], starting = [], toRemove = [], removed = [] } = view.update ?? {};
    const slotOf = (machine: string) => parseMachineId(machine)!.slot;
    for (const slot of pending.map(slotOf)) this.#returned.delete(slot);
    this.#starting = new Set(starting.map(slotOf));
    this.removed = new Set([...(this.removed ?? []), ...toRemove, ...removed]);
    for (const slot of removed) this.#depart(slot);
    if (isUpdating(view.update)) for (const slot of this.#starting) this.begun.add(slot);
    for (const slot of this.#starting) if (this.stageOf(slot)) this.#touchedAtMs.set(slot, nowMs);
    return true;
  }

  /** Call this for each event of the journal, with the time at which it happened. */
  takeEvent({ kind, data, slot = '' }: JournalEvent, atMs: number): void {
    if (kind === 'update-started' && this.state === 'expected') {
      this.state = 'running';
      if (data.machines === 0) this.#monitor.audit.flagCause('The rolling update had no node to change.');
    }
    if (this.state !== 'running') return;
    if (kind === 'update-ended') {
      this.state = 'ending';
      this.#end = data;
    }
    if (kind === 'node-added') {
      this.added.add(slot);
      this.begun.add(slot);
      if (this.removed?.delete(slot)) this.#monitor.trackReturn(slot);
    }
    if (kind === 'node-removed') this.#depart(slot);
    if (kind === 'redeployment-accepted' && data.cause === 'operator') this.#takeDown(slot, atMs);
    if (kind === 'program-stopped' && !this.#isHeldByFault(slot)) this.#takeDown(slot, atMs);
    if (kind === 'node-serving' || kind === 'program-ready') this.#bringBack(slot, atMs);
  }

  #depart(slot: string): void {
    this.removed = new Set([...(this.removed ?? []), slot]);
    this.begun.add(slot);
    this.#away.delete(slot);
    this.#monitor.trackDeparture(slot);
  }

  /** Whether the run's own latest fault explains that this program has stopped. */
  #isHeldByFault(slot: string): boolean {
    const last = this.#monitor.faults.lastProcessFault(slot);
    return (
      last !== undefined && last.kind !== 'update' && last.fault.kind !== 'pause' && !last.hasEndedOn(slot)
    );
  }

  #takeDown(slot: string, atMs: number): void {
    const { faults, healing, view, audit } = this.#monitor;
    if (this.#away.has(slot) || audit.departed.has(slot)) return;
    const fault: Fault = { kind: 'stop', nodes: [slot], forMs: 1 };
    const logged = faults.begin(fault, runsProgram(slot) ? view.nodes : [], atMs, 'update');
    healing.expectFault(logged);
    this.#away.set(slot, logged);
    this.begun.add(slot);
  }

  #bringBack(slot: string, atMs: number): void {
    const logged = this.#away.get(slot);
    if (this.stageOf(slot) !== undefined || this.added.has(slot)) this.#touchedAtMs.set(slot, atMs);
    this.#returned.add(slot);
    if (logged === undefined) return;
    this.#away.delete(slot);
    logged.extend(slot, atMs);
    this.#monitor.emit({ kind: 'node-updated', data: { slot, tookMs: atMs - logged.atMs } }, atMs);
  }
}
