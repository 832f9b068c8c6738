/**
 * Computes machine lifetimes from a merged event log. They are the vertical lines of the space-time diagram.
 */
import { controlApiNode, originOf, type StampedEvent } from '@skep/contract';

/**
 * - `starting`: planned or launched, but not joined yet.
 * - `alive`: joined and not known to be dead.
 * - `fenced`: replaced, but not yet confirmed to be gone.
 */
export type Phase = 'starting' | 'alive' | 'fenced';

/**
 * One phase of a machine's lifetime. Rows are log indexes. `fromRow` is -1 if the phase began before the log.
 */
export interface Life {
  readonly slot: string;
  readonly generation: number;
  readonly phase: Phase;
  readonly fromRow: number;
  readonly toRow: number;
}

/**
 * Returns the diagram's columns: the control API, then the slots in the events, sorted by role and number.
 */
export function lanesOf(events: readonly StampedEvent[]): readonly string[] {
  const slots = new Set(events.flatMap(({ slot }) => slot ?? []));
  const order = (slot: string): [role: string, ordinal: number] => {
    const [, role = slot, ordinal = '0'] = /^(.*)-(\d+)$/.exec(slot) ?? [];
    return [role, Number(ordinal)];
  };
  const sorted = [...slots].sort((one, other) => {
    const [role, ordinal] = order(one);
    const [otherRole, otherOrdinal] = order(other);
    return role < otherRole ? -1 : role > otherRole ? 1 : ordinal - otherOrdinal;
  });
  return [controlApiNode, ...sorted];
}

/** Returns the phases of all machines. `events` must be in merged order. */
export function livesOf(events: readonly StampedEvent[]): readonly Life[] {
  const lives = new Lives();
  events.forEach((event, row) => {
    lives.see(event, row);
  });
  return lives.ended(events.length);
}

interface Open {
  readonly slot: string;
  readonly generation: number;
  readonly phase: Phase;
  readonly fromRow: number;
}

class Lives {
  readonly #done: Life[] = [];
  readonly #open = new Map<string, Open>();
  /** Machines that have already appeared, so that a late event cannot start a second lifetime. */
  readonly #seen = new Set<string>();

  see(event: StampedEvent, row: number): void {
    const { kind, slot, generation } = event;
    if (slot === undefined || generation === undefined) return;
    if (originOf(event) !== controlApiNode) {
      this.#known(slot, generation);
      return;
    }
    switch (kind) {
      case 'redeployment-accepted':
        this.#known(slot, generation - 1);
        if (this.#phase(slot, generation - 1) !== undefined) this.#enter(slot, generation - 1, 'fenced', row);
        this.#begin(slot, generation, row);
        break;
      case 'node-added':
      case 'node-launched':
      case 'node-launch-failed':
        this.#begin(slot, generation, row);
        break;
      case 'node-joined':
        this.#begin(slot, generation, row);
        if (this.#phase(slot, generation) === 'starting') this.#enter(slot, generation, 'alive', row);
        break;
      case 'node-dead':
      case 'node-removed':
      case 'node-stopped':
      case 'generation-gone':
        this.#known(slot, generation);
        this.#end(slot, generation, row);
        break;
      default:
        this.#known(slot, generation);
    }
  }

  /** Closes the open phases at `lastRow` and returns all phases. */
  ended(lastRow: number): readonly Life[] {
    for (const { slot, generation } of [...this.#open.values()]) this.#end(slot, generation, lastRow);
    return this.#done;
  }

  #phase(slot: string, generation: number): Phase | undefined {
    return this.#open.get(`${slot}@${generation}`)?.phase;
  }

  /** If the machine has not appeared yet, assumes that it joined before the log began. */
  #known(slot: string, generation: number): void {
    const key = `${slot}@${generation}`;
    if (generation < 1 || this.#seen.has(key)) return;
    this.#seen.add(key);
    this.#enter(slot, generation, 'alive', -1);
  }

  #begin(slot: string, generation: number, row: number): void {
    const key = `${slot}@${generation}`;
    if (this.#seen.has(key)) return;
    this.#seen.add(key);
    this.#enter(slot, generation, 'starting', row);
  }

  #enter(slot: string, generation: number, phase: Phase, row: number): void {
    this.#end(slot, generation, row);
    this.#open.set(`${slot}@${generation}`, { slot, generation, phase, fromRow: row });
  }

  #end(slot: string, generation: number, row: number): void {
    const key = `${slot}@${generation}`;
    const open = this.#open.get(key);
    this.#open.delete(key);
    if (open !== undefined && row > open.fromRow) this.#done.push({ ...open, toRow: row });
  }
}
