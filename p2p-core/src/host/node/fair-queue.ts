/** With more waiting tasks than this, a lane or the whole queue counts as overloaded. */
const OVERLOAD_LENGTH = 64;
/** Limits the rest after one task, which may only seem long because the process was suspended. */
const MAX_REST_MS = 250;
/** Each waiting request holds a connection, so one lane could otherwise take all of a server's connections. */
const MAX_LANE_LENGTH = 512;

interface Task {
  readonly start: () => void;
  readonly drop: (() => void) | undefined;
}

/** Counts the connections that the servers of this thread have accepted. */
let accepted = 0;

/**
 * Call this for each new connection. Node accepts only one per turn of the event loop, so slow tasks would
 * let the system's backlog overflow. While connections arrive, all queues leave them half of the time.
 */
export function noteAccepted(): void {
  accepted++;
}

/**
 * Starts one task per turn of the event loop, so that a burst of requests or handshakes cannot delay timers,
 * such as those of the ring's failure detector. Tasks wait in lanes, which take turns. One caller's burst
 * therefore does not hold up another caller's request, such as a lease renewal.
 *
 * In an overloaded lane, the newest task starts first (adaptive LIFO: Maurer, "Fail at Scale", 2015).
 * Otherwise one burst would make every later task of that lane time out.
 */
export class FairQueue {
  /** Lanes in the order of their turns. Each has at least one task, in order of arrival. */
  readonly #lanes = new Map<string, Task[]>();
  readonly #share: number;
  #length = 0;
  #owedRestMs = 0;
  #isRunning = false;
  /** The value of `accepted` at the last check. */
  #accepted = accepted;

  /** `share` is the fraction of time that the synchronous parts of the tasks may take. */
  constructor(share = 1) {
    this.#share = share;
  }

  get isOverloaded(): boolean {
    return this.#length > OVERLOAD_LENGTH;
  }

  /**
   * `start` must not throw. Returns a function that removes the task if it has not started yet. A task with
   * `drop` is removed, and `drop` is called, if it is the oldest in a full lane.
   */
  add(lane: string, start: () => void, drop?: () => void): () => void {
    const task = { start, drop };
    const tasks = this.#lanes.get(lane) ?? [];
    this.#lanes.set(lane, tasks);
    tasks.push(task);
    if (tasks.length > MAX_LANE_LENGTH && tasks[0]!.drop) tasks.shift()!.drop!();
    else this.#length++;
    if (!this.#isRunning) this.#startNext();
    return () => {
      const index = tasks.indexOf(task);
      if (index < 0) return;
      tasks.splice(index, 1);
      this.#length--;
      if (tasks.length === 0) this.#lanes.delete(lane);
    };
  }

  #startNext(): void {
    const [next] = this.#lanes;
    this.#isRunning = next !== undefined;
    if (next === undefined) return;
    const [lane, tasks] = next;
    const { start } = tasks.length > OVERLOAD_LENGTH ? tasks.pop()! : tasks.shift()!;
    this.#length--;
    this.#lanes.delete(lane);
    if (tasks.length > 0) this.#lanes.set(lane, tasks);
    const startedMs = performance.now();
    start();
    this.#restAfter(startedMs);
  }

  #restAfter(startedMs: number): void {
    const workMs = performance.now() - startedMs;
    this.#owedRestMs += Math.min(MAX_REST_MS, workMs / this.#share - workMs);
    // Timers count whole milliseconds, so shorter rests add up.
    const restMs = Math.floor(this.#owedRestMs);
    this.#owedRestMs -= restMs;
    if (restMs === 0) this.#yieldToConnections(startedMs);
    else setTimeout(() => this.#startNext(), restMs);
  }

  /** Measures the whole turn, because most of a request's work runs after `start` has returned. */
  #yieldToConnections(startedMs: number): void {
    let untilMs: number | undefined;
    const check = (): void => {
      const nowMs = performance.now();
      untilMs ??= nowMs + Math.min(MAX_REST_MS, nowMs - startedMs);
      const isAccepting = this.#accepted !== accepted;
      this.#accepted = accepted;
      if (isAccepting && nowMs < untilMs) setImmediate(check);
      else this.#startNext();
    };
    setImmediate(check);
  }
}
