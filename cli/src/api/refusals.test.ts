import type { ApiClient, NodeView } from '@skep/contract';
import { expect, it } from 'vitest';
import { refusalCheck } from './refusals.ts';

it('throws only while a node fails for a reason that the runner called a refusal', async () => {
  const events = [{ reason: 'No quota.', isRefused: true }, { reason: 'Slow.' }].map((data, index) => ({
    sequence: index + 1,
    kind: 'node-launch-failed',
    data,
  }));
  const api = { listEvents: async ({ query }: { query: { after: number } }) => events.slice(query.after) };
  const notes: string[] = [];
  const check = refusalCheck(api as unknown as ApiClient, 'bees', (text) => notes.push(text));
  const failed = (reason: string) => [{ slot: 'peer-1', state: 'failed', reason } as NodeView];
  await check(failed('Slow.'));
  await check(failed('Slow.'));
  expect(notes).toEqual(['A node has not started yet. Slow.']);
  await expect(check(failed('No quota.'))).rejects.toThrow('peer-1 cannot start. No quota.');
});
