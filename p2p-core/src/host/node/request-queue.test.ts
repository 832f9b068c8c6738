import { expect, test, vi } from 'vitest';
import { RequestQueue } from './request-queue.ts';

function queueOf(count: number) {
  const queue = new RequestQueue();
  const started: number[] = [];
  const removers = Array.from({ length: count }, (_, index) => queue.add(() => started.push(index)));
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
