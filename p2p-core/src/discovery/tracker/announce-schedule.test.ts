import fc from 'fast-check';
import { expect, test } from 'vitest';
import { AnnounceSchedule } from './announce-schedule.ts';

/** Always returns 0.5, so there is no jitter and shuffling keeps pairs in order. */
const random = { float: () => 0.5, bytes: (length: number) => new Uint8Array(length) };
const MINUTE = 60_000;

function scheduleOf(...tiers: string[][]): AnnounceSchedule {
  return new AnnounceSchedule({ random }, tiers, 0);
}

/** Expects an announce to be due exactly at `now`, and reports `response` as its result. */
function step(
  schedule: AnnounceSchedule,
  now: number,
  response: 'fails' | { intervalMs?: number; minIntervalMs?: number },
) {
  expect(schedule.dueAt).toBe(now);
  if (now > 0) expect(schedule.next(now - 1)).toBeUndefined();
  const announce = schedule.next(now)!;
  expect(schedule.dueAt).toBe(Number.POSITIVE_INFINITY);
  expect(schedule.next(now)).toBeUndefined();
  if (response === 'fails') schedule.failed(announce, now);
  else schedule.succeeded(announce, now, response);
  return announce.event === undefined ? announce.url : `${announce.url} ${announce.event}`;
}

test('sends started, periodic announces, one completed, then stopped', () => {
  const schedule = scheduleOf(['a']);
  expect(step(schedule, 0, { intervalMs: 10 * MINUTE })).toBe('a started');
  expect(step(schedule, 10 * MINUTE, {})).toBe('a');
  schedule.completed(12 * MINUTE);
  expect(step(schedule, 12 * MINUTE, {})).toBe('a completed');
  expect(step(schedule, 42 * MINUTE, {})).toBe('a');
  schedule.stop();
  expect(schedule.next(43 * MINUTE)).toEqual({ url: 'a', event: 'stopped' });
  expect(schedule.next(43 * MINUTE)).toBeUndefined();
});

test('tries the tiers in order and moves a working tracker to the front of its tier', () => {
  const schedule = scheduleOf(['a', 'b'], ['c', 'd']);
  const first = step(schedule, 0, 'fails');
  const second = step(schedule, 0, 'fails');
  expect([first, second].sort()).toEqual(['a started', 'b started']);
  const third = step(schedule, 0, 'fails');
  const fourth = step(schedule, 0, { intervalMs: MINUTE });
  expect([third, fourth].sort()).toEqual(['c started', 'd started']);
  expect(step(schedule, MINUTE, 'fails')).toBe(first);
  expect(step(schedule, MINUTE, 'fails')).toBe(second);
  expect(step(schedule, MINUTE, { intervalMs: MINUTE })).toBe(fourth.split(' ')[0]);
  expect(step(schedule, 2 * MINUTE, 'fails')).toBe(first);
  expect(step(schedule, 2 * MINUTE, { intervalMs: MINUTE })).toBe(second);
  expect(step(schedule, 3 * MINUTE, { intervalMs: MINUTE })).toBe(second.split(' ')[0]);
});

test('backs off up to a limit while all trackers fail, and resets after a success', () => {
  const schedule = scheduleOf(['a']);
  let now = 0;
  const pauses: number[] = [];
  for (let round = 0; round < 10; round++) {
    step(schedule, now, 'fails');
    pauses.push((schedule.dueAt - now) / 1000);
    now = schedule.dueAt;
  }
  expect(pauses).toEqual([15, 30, 60, 120, 240, 480, 960, 1800, 1800, 1800]);
  step(schedule, now, { intervalMs: MINUTE });
  step(schedule, now + MINUTE, 'fails');
  expect(schedule.dueAt).toBe(now + MINUTE + 15_000);
});

test('adds up to 25 % jitter to retries in either direction', () => {
  for (const [float, pause] of [
    [0, 11_250],
    [0.999999, 18_750],
  ] as const) {
    const schedule = new AnnounceSchedule({ random: { ...random, float: () => float } }, [['a']], 0);
    schedule.failed(schedule.next(0)!, 0);
    expect(schedule.dueAt).toBeCloseTo(pause, -1);
  }
});

test('clamps intervals, and respects the min interval', () => {
  const schedule = scheduleOf(['a']);
  step(schedule, 0, { intervalMs: 1 });
  expect(schedule.dueAt).toBe(30_000);
  step(schedule, 30_000, { intervalMs: 2 ** 40 });
  expect(schedule.dueAt).toBe(30_000 + 24 * 60 * MINUTE);
  const now = schedule.dueAt;
  step(schedule, now, { intervalMs: MINUTE, minIntervalMs: 5 * MINUTE });
  expect(schedule.dueAt).toBe(now + 5 * MINUTE);
});

test('sends completed next if the download finishes while started is in flight', () => {
  const schedule = scheduleOf(['a']);
  const started = schedule.next(0)!;
  schedule.completed(1);
  schedule.succeeded(started, 2);
  expect(step(schedule, 2, {})).toBe('a completed');
});

test('never sends completed for a torrent that was complete at the start', () => {
  const schedule = scheduleOf(['a']);
  schedule.completed(0);
  expect(step(schedule, 0, { intervalMs: MINUTE })).toBe('a started');
  expect(step(schedule, MINUTE, {})).toBe('a');
});

test('sends stopped and ignores the late result if stopped during the first announce', () => {
  const schedule = scheduleOf(['a'], ['b']);
  const started = schedule.next(0)!;
  schedule.stop();
  schedule.succeeded(started, 1);
  expect(schedule.next(1)).toEqual({ url: 'a', event: 'stopped' });
  expect(schedule.dueAt).toBe(Number.POSITIVE_INFINITY);
});

test('sends nothing without trackers, or if stopped before the first announce', () => {
  expect(scheduleOf().dueAt).toBe(Number.POSITIVE_INFINITY);
  const schedule = scheduleOf(['a']);
  schedule.stop();
  expect(schedule.next(0)).toBeUndefined();
});

test('always sends started first, and sends stopped only to trackers that received started', () => {
  const action = fc.oneof(
    fc.record({
      kind: fc.constant('outcome' as const),
      ok: fc.boolean(),
      intervalMs: fc.integer({ min: -5, max: 9e6 }),
    }),
    fc.constant({ kind: 'completed' as const }),
  );
  fc.assert(
    fc.property(fc.array(action, { maxLength: 40 }), fc.nat(), (actions, seed) => {
      let state = seed;
      const float = () => {
        state = (Math.imul(state, 1_103_515_245) + 12_345) & 0x7fffffff;
        return state / 0x80000000;
      };
      const schedule = new AnnounceSchedule({ random: { ...random, float } }, [['a', 'b', 'c'], ['d']], 0);
      const started = new Set<string>();
      let now = 0;
      for (const act of actions) {
        if (act.kind !== 'outcome') {
          schedule[act.kind](now);
          continue;
        }
        expect(schedule.dueAt).toBeLessThan(now + 25 * 60 * MINUTE);
        now = Math.max(now, schedule.dueAt);
        const announce = schedule.next(now)!;
        expect(announce.event === 'started').toBe(!started.has(announce.url));
        if (act.ok) {
          schedule.succeeded(announce, now, { intervalMs: act.intervalMs });
          started.add(announce.url);
        } else schedule.failed(announce, now);
      }
      schedule.stop();
      const stopped: string[] = [];
      for (let last = schedule.next(now); last !== undefined; last = schedule.next(now)) {
        if (last.event === 'stopped') stopped.push(last.url);
        else expect(last.event).toBe('completed');
        schedule.failed(last, now);
      }
      expect(stopped.sort()).toEqual([...started].sort());
    }),
  );
});
