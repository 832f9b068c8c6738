/** Compares the planned time of each action with its real time. See docs/reference/verdicts.md#late-actions. */
import type { ActionRecord } from '@skep/contract';
import type { FaultLog, LoggedFault } from '../../evidence/fault-log.ts';

/** When an action is due. The actions of one sequence share `waits`, because each waits for the one before it. */
export interface Schedule {
  /** The entry of the scenario, such as `timeline.2`. */
  readonly entry: string;
  readonly plannedMs: number;
  /** The times during which the sequence has waited as the docs promise, such as for an election. */
  readonly waits: { readonly fromMs: number; readonly untilMs: number }[];
}

interface Entry extends Pick<ActionRecord, 'entry' | 'action' | 'plannedMs' | 'atMs'> {
  readonly waitedMs: number;
  readonly fault: LoggedFault | undefined;
}

export class ActionLog {
  readonly #faults: FaultLog;
  readonly #entries: Entry[] = [];

  constructor(faults: FaultLog) {
    this.#faults = faults;
  }

  /** Records an action that happens at `atMs`. A fault counts from the time at which it takes effect. */
  add({ entry, plannedMs, waits }: Schedule, action: string, atMs: number, fault?: LoggedFault): void {
    const overlaps = waits.map(({ fromMs, untilMs }) => Math.max(0, untilMs - Math.max(fromMs, plannedMs)));
    const waitedMs = overlaps.reduce((sum, ms) => sum + ms, 0);
    this.#entries.push({ entry, action, plannedMs, atMs, waitedMs, fault });
  }

  /** The actions so far. The time of a fault can still change with the next reports of its nodes. */
  records(): ActionRecord[] {
    return this.#entries.map(({ entry, action, plannedMs, waitedMs, fault, atMs: sentMs }) => {
      const atMs = fault ? this.#faults.effectMsOf(fault) : sentMs;
      return {
        entry,
        action,
        plannedMs: Math.round(plannedMs),
        atMs: Math.round(atMs),
        lateMs: Math.max(0, Math.round(atMs - plannedMs - waitedMs)),
        ...(fault && { forMs: fault.forMs }),
      };
    });
  }
}
