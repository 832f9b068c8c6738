import type { Conditions } from '../conditions.ts';
import { HeldMemory } from '../held-memory.ts';
import type { Clock, Compute, Databases, Files, Host, Http, Network, Payload, Random } from '../host.ts';
import { memoryBudget } from '../memory-budget.ts';
import { ShapedHttp } from './http.ts';
import { ShapedNetwork } from './network.ts';
import { Shape } from './shape.ts';
import { ShapedFiles, shapedDatabases, shapedPayload } from './storage.ts';

/**
 * Wraps a Host and applies network, clock and disk conditions, which can change at any time. It uses the
 * inner Host's clock and random numbers, so simulated runs stay repeatable. Without conditions, calls pass
 * through.
 */
export class ShapedHost implements Host {
  readonly clock: Clock;
  readonly random: Random;
  readonly net: Network;
  readonly http: Http & Pick<ShapedHttp, 'call'>;
  readonly files: Files;
  readonly databases: Databases;
  readonly payload: Payload;
  readonly compute: Compute;
  readonly #shape: Shape;

  /** Throws RangeError if a condition is out of range. `memoryBytes` is the number that `createNode` gets. */
  constructor(host: Host, conditions: Conditions = {}, memoryBytes?: number) {
    const { clock } = host;
    const shape = new Shape(host);
    this.#shape = shape;
    this.clock = {
      now: () => clock.now(),
      wallTime: () => clock.wallTime() + shape.skewMs,
      setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
    };
    this.random = host.random;
    const memory = new HeldMemory(memoryBudget(memoryBytes).shapedLinkBytes);
    this.net = new ShapedNetwork({ net: host.net, shape, memory });
    this.http = new ShapedHttp({ http: host.http, net: host.net, shape });
    this.files = new ShapedFiles({ files: host.files, disk: shape.disk });
    this.databases = shapedDatabases(host.databases, shape.disk);
    this.payload = shapedPayload(host.payload, shape.disk);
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
