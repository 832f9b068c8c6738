import { createNodeHost } from '@skep/host/node';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { TargetDeployment } from './deployment.ts';
import { watchUpdate } from './update-progress.ts';

const update = (id: number, state: string, fields: object) => ({
  ...{ pending: [], starting: [], done: [], toAdd: [], toRemove: [], removed: [], killed: [], warnings: [] },
  ...{ id, state, ...fields },
});

it('shows a rollback that ends between two polls, but not the update of an earlier deployment', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const answers = [
    update(2, 'complete', { done: ['db-1@2', 'db-2@2'] }),
    update(3, 'running', { pending: ['db-1@2', 'db-2@2'] }),
    update(4, 'complete', { done: ['db-1@2'] }),
  ];
  const account = {
    outputs: async () => ({ ClusterName: 'lab' }),
    invoke: async () => (answers.length > 1 ? answers.shift() : answers[0]),
  };
  const notes: string[] = [];
  const ended = new AbortController();
  const deployment = { account } as unknown as TargetDeployment;
  const watching = watchUpdate(deployment, createNodeHost().clock, ended.signal, (text) => notes.push(text));
  await vi.advanceTimersByTimeAsync(60_000);
  ended.abort();
  await watching;
  expect(notes).toEqual([
    'rolling update 3: 0 of 2 nodes are updated.',
    'rolling update 4 is complete. Updated and healthy: db-1@2.',
  ]);
});
