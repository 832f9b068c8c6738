import { memoryBudget } from '../../memory-budget.ts';
import type { Conditions } from '../conditions.ts';
import { HeldMemory } from '../held-memory.ts';
import type {
  Clock,
  Compute,
  Databases,
  Files,
  Host,
  Http,
  Network,
  Payload,
  Random,
  Timer,
} from '../host.ts';
import { ShapedHttp } from './http.ts';
import { ShapedNetwork } from './network.ts';
import { Shape } from './shape.ts';
import { ShapedDatabases, ShapedFiles, ShapedPayload } from './storage.ts';

/**
 * Wraps a Host and applies network, clock and disk conditions, which can change at any time. It uses the
 * inner Host's clock and random numbers, so simulated runs stay repeatable. Without conditions, calls pass
 * through.
 */
export class ShapedHost implements Host {
  readonly clock: Clock;
  readonly random: Random;
  readonly net: Network;
  readonly http: Http;
  readonly files: Files;
  readonly databases: Databases;
  readonly payload: Payload;
  readonly compute: Compute;
  readonly #shape: Shape;

  /** Throws RangeError if a condition is out of range. `memoryBytes` is the number that `createNode` gets. */
  constructor(host: Host, conditions: Conditions = {}, memoryBytes?: number) {
    const shape = new Shape(host);
    this.#shape = shape;
    this.clock = new ShapedClock(host.clock, shape);
    this.random = host.random;
    const memory = new HeldMemory(memoryBudget(memoryBytes).shapedLinkBytes);
    this.net = new ShapedNetwork({ net: host.net, shape, memory });
    this.http = new ShapedHttp({ http: host.http, net: host.net, shape });
    this.files = new ShapedFiles({ files: host.files, disk: shape.disk });
    this.databases = new ShapedDatabases({ databases: host.databases, disk: shape.disk });
    this.payload = new ShapedPayload({ payload: host.payload, disk: shape.disk });
    this.compute = host.compute;
    shape.set(conditions);
  }

  /**
   * Replaces all conditions, also for open connections. Data already passed to the inner Host is unaffected.
   * Throws RangeError and changes nothing if a value is out of range.
   */
  setConditions(conditions: Conditions): void {
    this.#shape.set(conditions);
  }
}

class ShapedClock implements Clock {
  readonly #clock: Clock;
  readonly #shape: Shape;

  constructor(clock: Clock, shape: Shape) {
    this.#clock = clock;
    this.#shape = shape;
  }

  now(): number {
    return this.#clock.now();
  }

  wallTime(): number {
    return this.#clock.wallTime() + this.#shape.skewMs;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    return this.#clock.setTimer(delayMs, callback);
  }
}
