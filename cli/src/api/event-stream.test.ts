import { ClusterSpec, createApiClient } from '@skep/contract';
import { expect, it } from 'vitest';
import { followEvents } from './event-stream.ts';

const event = (sequence: number, kind = 'cluster-deleted') =>
  `event: event\ndata: ${JSON.stringify({ sequence, cluster: 'demo', atMs: 1, kind, lamport: 1, data: {} })}\n\n`;

/** Follows a fake control API that sends one response per connection. `gone` refuses the connection. */
async function follow(
  answers: (string | Response)[],
  last: number,
): Promise<{ seen: number[]; requests: string[] }> {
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
        return answer instanceof Response ? answer : new Response(answer);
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

it('starts again with the oldest event if its position no longer exists', async () => {
  const problem = { type: '', title: '', status: 410, code: 'position-gone', detail: 'demo has no event 7.' };
  const uid = 'b'.repeat(32);
  const spec = ClusterSpec.parse({ name: 'demo' });
  const lease = { term: 0, held: false };
  const cluster = {
    name: 'demo',
    uid,
    state: 'active',
    specVersion: 1,
    orphanMs: 60_000,
    spec,
    createdAtMs: 0,
    lease,
    nodes: [],
  };
  const answers = [event(7), Response.json(problem, { status: 410 }), Response.json(cluster), event(1)];
  const { seen, requests } = await follow(answers, 1);
  expect(seen).toEqual([7, 1]);
  expect(requests.at(-1)).toBe(`?after=0&uid=${uid}`);
});

it('stops if the control API exits while the cluster is being deleted', async () => {
  const { seen, requests } = await follow([event(1, 'cluster-deleting'), 'gone', event(2)], 2);
  expect(seen).toEqual([1]);
  expect(requests).toEqual(['?after=0', '?after=1']);
});
