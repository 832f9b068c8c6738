import { expect, it } from 'vitest';
import { KeyedQueue } from './serial-queue.ts';

it('runs tasks in order per key, even after a failure, and different keys concurrently', async () => {
  const queue = new KeyedQueue();
  const log: string[] = [];
  const gate = Promise.withResolvers<void>();
  const first = queue.run('a', async () => {
    log.push('first begins');
    await gate.promise;
    log.push('first ends');
    throw new Error('task failed');
  });
  const second = queue.run('a', async () => log.push('second'));
  await queue.run('b', async () => log.push('another key'));
  expect(log).toEqual(['first begins', 'another key']);
  gate.resolve();
  await expect(first).rejects.toThrow('task failed');
  await second;
  expect(log.slice(2)).toEqual(['first ends', 'second']);
});
