import { expect, it } from 'vitest';
import { Turns } from './turns.ts';

it('runs tasks in order per key, even after a failure, and different keys concurrently', async () => {
  const turns = new Turns();
  const said: string[] = [];
  const gate = Promise.withResolvers<void>();
  const first = turns.take('a', async () => {
    said.push('first begins');
    await gate.promise;
    said.push('first ends');
    throw new Error('task failed');
  });
  const second = turns.take('a', async () => said.push('second'));
  await turns.take('b', async () => said.push('another key'));
  expect(said).toEqual(['first begins', 'another key']);
  gate.resolve();
  await expect(first).rejects.toThrow('task failed');
  await second;
  expect(said.slice(2)).toEqual(['first ends', 'second']);
});
