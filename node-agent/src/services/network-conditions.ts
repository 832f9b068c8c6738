/**
 * What a shaped machine lives under: its network as it always is, and the faults of now. Each fault ends by the
 * machine's own monotonic clock, for a fault may cut off whoever would call it off.
 */
import type { Command, Conditions } from '@skep/contract';
import { combineConditions } from '@skep/contract/combine-conditions';
import type { Clock, Timer } from '@skep/p2p-core/host';
import { ShapedHost } from '@skep/p2p-core/host/shaped';
import type { Service, ServiceContext } from './service.ts';

/** What is put under conditions: a ShapedHost. */
export interface ConditionsTarget {
  setConditions(conditions: Conditions): void;
}

interface Fault {
  readonly conditions: Conditions;
  readonly endsAtMs: number;
}

/** Only a shaped machine has this service. */
export function createNetworkConditionsService({ config, host }: ServiceContext): Service | undefined {
  if (config.shaped !== true || !(host instanceof ShapedHost)) return undefined;
  return new NetworkConditionsService({ clock: host.clock, target: host });
}

export class NetworkConditionsService implements Service {
  readonly #clock: Clock;
  readonly #target: ConditionsTarget;
  #base: Conditions = {};
  /** Those that stand in the list, also when over: a list that is late brings none of them back. */
  #faults: ReadonlyMap<string, Fault> = new Map();
  #timer: Timer | undefined;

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
      faults.set(id, { conditions, endsAtMs });
    }
    this.#base = command?.base ?? {};
    this.#faults = faults;
    this.#update();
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
    const nextMs = Math.min(...active.map(({ endsAtMs }) => endsAtMs));
    this.#timer = this.#clock.setTimer(nextMs - now, () => this.#update());
  }
}
