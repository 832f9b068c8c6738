/**
 * Runs a world's events in order. Like Node, it drains the microtask and `nextTick` queues after each event.
 * Async code therefore runs in the same order as in a real process, and that order is repeatable.
 */
import type { EventQueue } from './event-queue.ts';
import { setRealWorldTrap } from './real-world-trap.ts';

export interface RunOptions {
  /** Stop after all events up to this virtual time, and set the clock to exactly this time. */
  readonly untilMs?: number;
  /**
   * Stop when this returns true. Checked between events. Must not draw random numbers or change the world.
   */
  readonly until?: () => boolean;
  readonly maxEvents?: number;
}

export interface RunResult {
  /** `idle` means that the event queue is empty. */
  readonly reason: 'time' | 'condition' | 'events' | 'idle';
  readonly events: number;
}

/** The parts of the world that the driver uses. */
export interface DriverWorld {
  readonly queue: EventQueue;
  /** Whether to enable the real-world trap during the run (see real-world-trap.ts). */
  readonly guard: boolean;
  /** Errors not yet reported: uncaught exceptions and calls that bypassed the Host interface. */
  readonly failures: unknown[];
  advanceTo(timeMs: number): void;
}

const realSetImmediate = setImmediate;
/** Yield to the real event loop after this many events, so that test timeouts can fire. */
const EVENTS_PER_TURN = 20_000;

/**
 * Node's internal function for draining the `nextTick` and microtask queues. It takes about 60 ns if they are
 * empty. If it is unavailable, the driver yields to the event loop after every event instead.
 */
const drainNow = (process as { _tickCallback?: () => void })._tickCallback?.bind(process);

let running = false;

/**
 * Runs the world until a stop condition, or rejects with the first failure. Only one world can run at a time
 * in a thread.
 */
export function drive(world: DriverWorld, options: RunOptions): Promise<RunResult> {
  if (running) {
    return Promise.reject(new Error('A world is already running in this thread. Await its run first.'));
  }
  running = true;
  const { until, untilMs = Number.POSITIVE_INFINITY, maxEvents = Number.POSITIVE_INFINITY } = options;
  let events = 0;

  /** Runs one event, or returns the reason to stop. */
  const step = (): RunResult['reason'] | undefined => {
    if (until?.() === true) return 'condition';
    if (events >= maxEvents) return 'events';
    const timeMs = world.queue.nextTimeMs();
    if (timeMs > untilMs || timeMs === Number.POSITIVE_INFINITY) {
      if (untilMs === Number.POSITIVE_INFINITY) return 'idle';
      world.advanceTo(untilMs);
      return 'time';
    }
    world.advanceTo(timeMs);
    events++;
    world.queue.pop()!.fire();
    return undefined;
  };

  const runTurn = (): RunResult['reason'] | undefined => {
    const budget = drainNow === undefined ? 1 : EVENTS_PER_TURN;
    for (let i = 0; i < budget; i++) {
      const reason = step();
      if (reason !== undefined) return reason;
      drainNow?.();
      if (world.failures.length > 0) return undefined;
    }
    return undefined;
  };

  return new Promise((resolve, reject) => {
    const turn = (): void => {
      const restore = world.guard
        ? setRealWorldTrap((access) => world.failures.push(access))
        : () => undefined;
      let reason: RunResult['reason'] | undefined;
      try {
        // Microtasks queued by the caller or between turns must run before the next event.
        drainNow?.();
        if (world.failures.length === 0) reason = runTurn();
      } catch (error) {
        world.failures.push(error);
      } finally {
        restore();
      }
      if (world.failures.length === 0 && reason === undefined) {
        realSetImmediate(turn);
        return;
      }
      running = false;
      const failures = world.failures.splice(0);
      if (failures.length > 0) reject(failures[0]);
      else resolve({ reason: reason!, events });
    };
    realSetImmediate(turn);
  });
}
