import { expect, test, vi } from 'vitest';
import { FairQueue } from './fair-queue.ts';

function queueOf(count: number) {
  const queue = new FairQueue();
  const started: number[] = [];
  const removers = Array.from({ length: count }, (_, index) => queue.add('a', () => started.push(index)));
  return { started, removers };
}

test('starts requests in order, and skips removed ones', async () => {
  const { started, removers } = queueOf(4);
  removers[2]!();
  await vi.waitFor(() => expect(started).toEqual([0, 1, 3]), 30_000);
});

test('a new request does not wait behind a long backlog, and the backlog still finishes', async () => {
  const { started } = queueOf(200);
  await vi.waitFor(() => expect(new Set(started).size).toBe(200), 30_000);
  expect(started.slice(0, 2)).toEqual([0, 199]);
});

test('a task does not wait for the earlier or later tasks of another lane', async () => {
  const queue = new FairQueue();
  const started: string[] = [];
  const burst = Array<string>(100).fill('peer');
  for (const lane of [...burst, 'leader', ...burst]) queue.add(lane, () => started.push(lane));
  await vi.waitFor(() => expect(started).toHaveLength(201), 30_000);
  expect(started.indexOf('leader')).toBe(2);
});

test('tasks take only their share of the time', ({ onTestFinished }) => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'setImmediate', 'Date'] });
  let workMs = 0;
  const now = vi.spyOn(performance, 'now').mockImplementation(() => Date.now() + workMs);
  onTestFinished(() => {
    now.mockRestore();
    vi.useRealTimers();
  });
  const queue = new FairQueue(1 / 4);
  for (let lane = 0; lane < 1_000; lane++) queue.add(`${lane}`, () => (workMs += 0.5));
  vi.advanceTimersByTime(300);
  expect(workMs / (workMs + 300)).toBeCloseTo(1 / 4);
});

test('drops the oldest tasks of a full lane, and keeps other lanes', () => {
  const queue = new FairQueue();
  const dropped: string[] = [];
  const add = (lane: string, name: string) =>
    queue.add(
      lane,
      () => {},
      () => dropped.push(name),
    );
  add('honest', 'starts at once');
  add('honest', 'waits');
  for (let count = 0; count < 514; count++) add('flood', `flood ${count}`);
  expect(dropped).toEqual(['flood 0', 'flood 1']);
});
