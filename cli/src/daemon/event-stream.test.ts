import { createApiClient } from '@skep/contract';
import { expect, it } from 'vitest';
import { followEvents } from './event-stream.ts';

const event = (sequence: number, kind = 'cluster-deleted') =>
  `event: event\ndata: ${JSON.stringify({ sequence, cluster: 'demo', atMs: 1, kind, lamport: 1, data: {} })}\n\n`;

/** Follows a fake control API that sends one response per connection. `gone` refuses the connection. */
async function follow(answers: string[], last: number): Promise<{ seen: number[]; requests: string[] }> {
  const requests: string[] = [];
  const stop = new AbortController();
  const seen: number[] = [];
  await followEvents({
    api: createApiClient({
      baseUrl: 'http://test',
      fetch: async (url) => {
        requests.push(new URL(url).search);
        const answer = answers.shift();
        if (answer === 'gone') throw new Error('connection refused');
        return new Response(answer);
      },
    }),
    cluster: 'demo',
    clock: {
      now: () => 0,
      wallTime: () => 0,
      setTimer: (_, callback) => {
        queueMicrotask(callback);
        return { cancel() {} };
      },
    },
    signal: stop.signal,
    after: 0,
    onEvent: ({ sequence }) => {
      seen.push(sequence);
      if (sequence === last) stop.abort();
    },
  });
  return { seen, requests };
}

it('resumes a broken stream after the last event', async () => {
  const { seen, requests } = await follow([event(1) + event(2), 'gone', event(2) + event(3)], 3);
  expect(seen).toEqual([1, 2, 3]);
  expect(requests).toEqual(['?after=0', '?after=2', '?after=2']);
});

it('stops if the control API exits while the cluster is being deleted', async () => {
  const { seen, requests } = await follow([event(1, 'cluster-deleting'), 'gone', event(2)], 2);
  expect(seen).toEqual([1]);
  expect(requests).toEqual(['?after=0', '?after=1']);
});
