/** Limits the instance-hours of a hunt whose machines cost money. */
import type { ScenarioPlan } from '@skep/contract';
import { runSizeOf, SLOW_CLUSTER_MS } from '@skep/experiments';
import type { Clock } from '@skep/host';

export const HOUR_MS = 3_600_000;

/** The instance-hours of a run that needs all the time that it may take, both to start and to run. */
export const maxHoursOf = (plan: ScenarioPlan): number =>
  (runSizeOf(plan).nodes * (SLOW_CLUSTER_MS + plan.limitMs)) / HOUR_MS;

export class Budget {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #limitHours: number;
  /** A run counts with `maxHoursOf` until it has ended, and then with the time that it took. */
  usedHours = 0;

  constructor(clock: Pick<Clock, 'now'>, limitHours = Infinity) {
    this.#clock = clock;
    this.#limitHours = limitHours;
  }

  allows(plan: ScenarioPlan): boolean {
    return this.usedHours + maxHoursOf(plan) <= this.#limitHours;
  }

  /** Counts a run. `run` must settle only when its machines are gone. */
  async spend<T>(plan: ScenarioPlan, run: () => Promise<T>): Promise<T> {
    const startedAtMs = this.#clock.now();
    this.usedHours += maxHoursOf(plan);
    try {
      return await run();
    } finally {
      const tookHours = (runSizeOf(plan).nodes * (this.#clock.now() - startedAtMs)) / HOUR_MS;
      this.usedHours += tookHours - maxHoursOf(plan);
    }
  }
}
