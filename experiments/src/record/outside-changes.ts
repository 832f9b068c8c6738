/**
 * Follows what other people do to a lasting cluster during a run. The only change that a run can judge is the rolling update for which
 * it waits. That enters the log of faults node by node, so that reports show it and the recovery counts from its end.
 */
import {
  type ClusterView,
  type Fault,
  isUpdating,
  type JournalEvent,
  parseMachineId,
  type RunAction,
  type RunTarget,
  runsProgram,
} from '@skep/contract';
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
  emit(action: RunAction, atMs: number): void;
  trackDeparture(slot: string): void;
}

export class OutsideChanges {
  hasUpdateStarted = false;
  updateEnd: UpdateEnd | undefined;
  /** The nodes that the update adds. */
  readonly added = new Set<string>();
  /** The nodes that the update removes. Undefined until a view has shown its plan. */
  removed: ReadonlySet<string> | undefined;
  readonly #monitor: Monitor;
  readonly #awaitsUpdate: boolean;
  /** The nodes that the update has taken down, and that do not serve again yet. */
  readonly #away = new Map<string, LoggedFault>();
  /** The nodes that have their order to take the new version, and those that have been ready since then. */
  #starting: ReadonlySet<string> = new Set();
  readonly #returned = new Set<string>();
  /** By slot: the latest time at which the update was known to be at work on that node. */
  readonly #touchedAtMs = new Map<string, number>();
  #hasPolledSinceEnd = false;

  constructor(monitor: Monitor, target: RunTarget) {
    this.#monitor = monitor;
    this.#awaitsUpdate = target.awaitsUpdate === true;
  }

  get #isUpdating(): boolean {
    return this.hasUpdateStarted && this.updateEnd === undefined;
  }

  /** Undefined for a node that the update leaves alone now. */
  stageOf(slot: string): Stage | undefined {
    if (this.removed?.has(slot)) return 'removed';
    const isStarting = this.#starting.has(slot) && !this.#returned.has(slot);
    return isStarting || this.#away.has(slot) ? 'updating' : undefined;
  }

  /** Whether the update has been at work on a node at some time since `sinceMs`. */
  hasTouched(slot: string, sinceMs: number): boolean {
    return this.stageOf(slot) !== undefined || (this.#touchedAtMs.get(slot) ?? -Infinity) >= sinceMs;
  }

  /** Call this with each view, before the audit. Returns whether the update may have changed machines since the previous view. */
  update(view: ClusterView, nowMs: number): boolean {
    const mayChange =
      this.#awaitsUpdate && (isUpdating(view.update) || (this.hasUpdateStarted && !this.#hasPolledSinceEnd));
    this.#hasPolledSinceEnd = this.updateEnd !== undefined;
    if (!mayChange) return false;
    const { pending = [], starting = [], toRemove = [], removed = [] } = view.update ?? {};
    const slotOf = (machine: string) => parseMachineId(machine)!.slot;
    for (const slot of pending.map(slotOf)) this.#returned.delete(slot);
    this.#starting = new Set(starting.map(slotOf));
    this.removed = new Set([...(this.removed ?? []), ...toRemove, ...removed]);
    for (const slot of removed) this.#monitor.trackDeparture(slot);
    for (const slot of this.#starting) if (this.stageOf(slot)) this.#touchedAtMs.set(slot, nowMs);
    return true;
  }

  /** Call this for each event of the journal, with the time at which it happened. */
  takeEvent(event: JournalEvent, atMs: number): void {
    const { kind, data, slot = '' } = event;
    if (kind === 'update-started' && this.#awaitsUpdate && !this.hasUpdateStarted) {
      this.hasUpdateStarted = true;
      if (data.machines === 0) this.#monitor.audit.flagCause('The rolling update had no node to change.');
      return;
    }
    const change = this.#describe(event);
    const waiting =
      this.#away.size > 0 ? ` The update was waiting for ${[...this.#away.keys()].join(', ')}.` : '';
    if (change !== undefined)
      this.#monitor.audit.flagCause(`Someone else ${change} during the run.${waiting}`);
    if (!this.#isUpdating) return;
    if (kind === 'update-ended') this.updateEnd = data;
    if (kind === 'node-added') this.added.add(slot);
    if (kind === 'node-removed') {
      this.removed = new Set([...(this.removed ?? []), slot]);
      this.#monitor.trackDeparture(slot);
    }
    if (kind === 'redeployment-accepted' && data.cause === 'operator') this.#begin(slot, atMs);
    if (kind === 'program-stopped' && !this.#isHeldByFault(slot)) this.#begin(slot, atMs);
    if (kind === 'node-serving' || kind === 'program-ready') this.#end(slot, atMs);
  }

  /** Completes "Someone else …". Undefined for an event that is no such change. */
  #describe({ kind, data, slot }: JournalEvent): string | undefined {
    if (kind === 'fault-injected' && data.runKey === undefined)
      return `injected fault ${data.fault} (${data.kind})`;
    if (kind === 'fault-ended' && data.cancelled) return `cancelled fault ${data.fault}`;
    if (kind === 'node-killed') return `killed ${slot}`;
    if (kind === 'stop-requested') return `stopped ${slot}`;
    if (kind === 'update-started') return 'started a rolling update';
    if (kind === 'spec-changed' && (!this.#awaitsUpdate || this.hasUpdateStarted))
      return `changed ${data.fields}`;
    if (this.#isUpdating) return undefined;
    if (kind === 'node-added' || kind === 'node-removed') return `${kind.slice('node-'.length)} ${slot}`;
    return kind === 'redeployment-accepted' && data.cause === 'operator' ? `redeployed ${slot}` : undefined;
  }

  /** Whether the run's own latest fault explains that this program has stopped. */
  #isHeldByFault(slot: string): boolean {
    const last = this.#monitor.faults.lastProcessFault(slot);
    return (
      last !== undefined && last.kind !== 'update' && last.fault.kind !== 'pause' && !last.hasEndedOn(slot)
    );
  }

  #begin(slot: string, atMs: number): void {
    const { faults, healing, view, audit } = this.#monitor;
    if (this.#away.has(slot) || audit.departed.has(slot)) return;
    const fault: Fault = { kind: 'stop', nodes: [slot], forMs: 1 };
    const logged = faults.begin(fault, runsProgram(slot) ? view.nodes : [], atMs, 'update');
    healing.expectFault(logged);
    this.#away.set(slot, logged);
  }

  #end(slot: string, atMs: number): void {
    const logged = this.#away.get(slot);
    if (this.stageOf(slot) !== undefined || this.added.has(slot)) this.#touchedAtMs.set(slot, atMs);
    this.#returned.add(slot);
    if (logged === undefined) return;
    this.#away.delete(slot);
    logged.extend(slot, atMs);
    this.#monitor.emit({ kind: 'node-upgraded', data: { slot, tookMs: atMs - logged.atMs } }, atMs);
  }
}
