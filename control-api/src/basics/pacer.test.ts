/** The pacer on a simulated event loop, whose work takes time. */
import { expect, it } from 'vitest';
import { Pacer } from './pacer.ts';

const AGENTS = 4_000;
const INTERVAL_MS = 8_000;
const WANTED_PER_SECOND = (1_000 * AGENTS) / INTERVAL_MS;

/** One thread. A timer fires only when the work before it has ended. */
class Loop {
  nowMs = 0;
  readonly #timers: { atMs: number; callback?: (() => void) | undefined }[] = [];

  now = () => this.nowMs;

  setTimer(delayMs: number, callback: () => void) {
    const timer: { atMs: number; callback?: (() => void) | undefined } = {
      atMs: this.nowMs + delayMs,
      callback,
    };
    this.#timers.splice(this.#timers.findLastIndex(({ atMs }) => atMs <= timer.atMs) + 1, 0, timer);
    return { cancel: () => (timer.callback = undefined) };
  }

  run(forMs: number): void {
    for (const endMs = this.nowMs + forMs; this.nowMs < endMs; ) {
      const { atMs, callback } = this.#timers.shift()!;
      this.nowMs = Math.max(this.nowMs, atMs);
      callback?.();
    }
  }
}

function cluster() {
  const loop = new Loop();
  const pacer = new Pacer(loop);
  const state = { costMs: 1, served: 0, slowestLeaseMs: 0 };
  for (let agent = 0; agent < AGENTS; agent++) {
    const offsetMs = (agent * INTERVAL_MS) / AGENTS;
    const poll = () =>
      loop.setTimer(INTERVAL_MS - ((loop.nowMs + offsetMs) % INTERVAL_MS), () =>
        pacer.add(answer, 'routine'),
      );
    const answer = () => {
      loop.nowMs += state.costMs;
      state.served += 1;
      poll();
    };
    poll();
  }
  const renew = () => {
    const dueMs = loop.nowMs + 100;
    loop.setTimer(100, () => {
      state.slowestLeaseMs = Math.max(state.slowestLeaseMs, loop.nowMs - dueMs);
      renew();
    });
  };
  renew();
  /** Returns the reports per second, and the longest wait of the leader. */
  const run = (seconds: number, costMs: number) => {
    Object.assign(state, { costMs, served: 0, slowestLeaseMs: 0 });
    loop.run(seconds * 1_000);
    return { rate: state.served / seconds, slowestLeaseMs: state.slowestLeaseMs };
  };
  return { loop, pacer, run };
}

it.each([4, 20])(
  'serves what it can at %i ms per report, keeps its turns short, and recovers by itself',
  (costMs) => {
    const { pacer, run } = cluster();
    expect(run(16, 1).rate).toBeCloseTo(WANTED_PER_SECOND, -1);
    expect(pacer.delayMs).toBe(0);
    run(20, costMs);
    const overloaded = run(60, costMs);
    expect(overloaded.rate).toBeGreaterThan((0.7 * 1_000) / costMs);
    expect(overloaded.slowestLeaseMs).toBeLessThan(50);
    expect(pacer.delayMs).toBeGreaterThan((AGENTS * costMs) / 2 - INTERVAL_MS);
    run(70, 1);
    expect([pacer.delayMs, run(16, 1).rate]).toEqual([0, expect.closeTo(WANTED_PER_SECOND, -1)]);
  },
);

it('lets an answer with commands overtake the routine ones, and forgets one whose caller has left', () => {
  const { loop, pacer, run } = cluster();
  run(30, 4);
  const released: string[] = [];
  const [urgent, left] = [() => released.push('urgent'), () => released.push('left')];
  for (const each of [urgent, left]) pacer.add(each, 'routine');
  pacer.add(urgent, 'urgent');
  pacer.delete(left);
  loop.run(50);
  expect(released).toEqual(['urgent']);
  run(60, 1);
  expect(released).toEqual(['urgent']);
});
