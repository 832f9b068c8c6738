/**
 * Applies the base network conditions and active faults to the machine's ShapedHost. Faults expire by the
 * local monotonic clock, because a fault may disconnect the machine from the control API.
 */
import type { Command, Conditions } from '@skep/contract';
import { combineConditions } from '@skep/contract/faults/combine-conditions';
import { MAX_FAULTS } from '@skep/contract/faults/fault-id';
import type { Clock, Timer } from '@skep/p2p-core/host';
import type { Service, ServiceContext } from './service.ts';

/** Implemented by ShapedHost. */
export interface ConditionsTarget {
  setConditions(conditions: Conditions): void;
}

interface Fault {
  readonly id: string;
  readonly conditions: Conditions;
  readonly endsAtMs: number;
}

export function createNetworkConditionsService({ host, shapedHost }: ServiceContext): Service {
  return new NetworkConditionsService({ clock: host.clock, target: shapedHost });
}

export class NetworkConditionsService implements Service {
  readonly #clock: Clock;
  readonly #target: ConditionsTarget;
  #base: Conditions = {};
  /** The faults in the latest command. Expired ones stay, so that a delayed command cannot restart them. */
  #faults: ReadonlyMap<string, Fault> = new Map();
  #timer: Timer | undefined;
  #applied: string[] = [];

  constructor(components: { clock: Clock; target: ConditionsTarget }) {
    this.#clock = components.clock;
    this.#target = components.target;
  }

  /** Clears all conditions if there is no command. Repeating a fault never prolongs it. */
  apply(commands: readonly Command[]): void {
    const command = commands.find((each) => each.kind === 'set-conditions');
    const now = this.#clock.now();
    const faults = new Map<string, Fault>();
    for (const { id, conditions, forMs, ageMs } of command?.faults ?? []) {
      const endsAtMs = Math.min(
        now + forMs - ageMs,
        this.#faults.get(id)?.endsAtMs ?? Number.POSITIVE_INFINITY,
      );
      faults.set(id, { id, conditions, endsAtMs });
    }
    this.#base = command?.base ?? {};
    this.#faults = faults;
    this.#update();
  }

  report(): { appliedFaults?: string[] } {
    return this.#applied.length === 0 ? {} : { appliedFaults: this.#applied };
  }

  close(): void {
    this.#timer?.cancel();
  }

  #update(): void {
    this.#timer?.cancel();
    const now = this.#clock.now();
    const active = [...this.#faults.values()].filter(({ endsAtMs }) => endsAtMs > now);
    this.#target.setConditions(
      combineConditions([this.#base, ...active.map(({ conditions }) => conditions)]),
    );
    if (active.length === 0) return;
    this.#applied = [...new Set([...this.#applied, ...active.map(({ id }) => id)])].slice(-MAX_FAULTS);
    const nextMs = Math.min(...active.map(({ endsAtMs }) => endsAtMs));
    this.#timer = this.#clock.setTimer(nextMs - now, () => this.#update());
  }
}
