/**
 * A process on a simulated machine. It controls when the world may call application code. While the process
 * is paused, callbacks wait. After it dies, its timers never fire and its promises never settle.
 */
import type { EventQueue } from './event-queue.ts';
import { SimEvent } from './event-queue.ts';

/** The parts of the world that a process uses. */
export interface ProcessWorld {
  readonly queue: EventQueue;
  readonly nowMs: number;
}

/** A scheduled callback. It can still be cancelled after it has come due during a pause. */
export class ProcessCall extends SimEvent {
  readonly #process: SimProcess;
  #callback: (() => void) | undefined;

  constructor(process: SimProcess, callback: () => void) {
    super();
    this.#process = process;
    this.#callback = callback;
  }

  fire(): void {
    const { state } = this.#process;
    if (state === 'paused') this.#process.enter(() => this.fire());
    else if (state === 'running') this.#run();
  }

  override prefetch(step: number): number {
    if (step > 1) return 0;
    return (this.#process.isDead ? 1 : 0) ^ (this.#callback === undefined ? 0 : this.#callback.length);
  }

  cancel(): void {
    this.#callback = undefined;
    this.#process.cancel(this);
  }

  #run(): void {
    const callback = this.#callback;
    if (callback === undefined) return;
    this.#callback = undefined;
    try {
      callback();
    } catch (error) {
      this.#process.report(error);
    }
  }
}

export class SimProcess {
  readonly #world: ProcessWorld;
  readonly #onUncaught: (error: unknown) => void;
  #state: 'running' | 'paused' | 'dead' = 'running';
  #held: (() => void)[] = [];

  constructor(world: ProcessWorld, onUncaught: (error: unknown) => void) {
    this.#world = world;
    this.#onUncaught = onUncaught;
  }

  get state(): 'running' | 'paused' | 'dead' {
    return this.#state;
  }

  get isDead(): boolean {
    return this.#state === 'dead';
  }

  /**
   * Runs a callback in the process: now if running, after resuming if paused, and never if dead. If the
   * callback throws, reports the error and then calls `onThrow`.
   */
  enter(callback: () => void, onThrow?: () => void): void {
    if (this.#state === 'dead') return;
    if (this.#state === 'paused') {
      this.#held.push(() => this.enter(callback, onThrow));
      return;
    }
    try {
      callback();
    } catch (error) {
      this.report(error);
      onThrow?.();
    }
  }

  /** Schedules a call into the process. */
  later(delayMs: number, callback: () => void): ProcessCall {
    const call = new ProcessCall(this, callback);
    this.#world.queue.schedule(this.#world.nowMs + delayMs, call);
    return call;
  }

  /** Schedules kernel work. It runs even if the process is paused, but not if it is dead. */
  laterInKernel(delayMs: number, work: () => void): SimEvent {
    return this.#world.queue.add(this.#world.nowMs + delayMs, () => {
      if (this.#state !== 'dead') work();
    });
  }

  cancel(event: SimEvent): void {
    this.#world.queue.remove(event);
  }

  /** Creates a promise that settles only while the process is running (see `enter`). */
  promise<T>(start: (resolve: (value: T) => void, reject: (error: unknown) => void) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#state === 'dead') return;
      start(
        (value) => this.enter(() => resolve(value)),
        (error) => this.enter(() => reject(error)),
      );
    });
  }

  report(error: unknown): void {
    this.#onUncaught(error);
  }

  pause(): void {
    if (this.#state === 'running') this.#state = 'paused';
  }

  /** Schedules the delayed callbacks in their original order, each as a separate event. */
  resume(): void {
    if (this.#state !== 'paused') return;
    this.#state = 'running';
    const held = this.#held;
    this.#held = [];
    for (const call of held) this.#world.queue.add(this.#world.nowMs, call);
  }

  die(): void {
    this.#state = 'dead';
    this.#held = [];
  }
}
