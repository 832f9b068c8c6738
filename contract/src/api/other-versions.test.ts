/** A client and a control API of different releases. */
import { expect, it } from 'vitest';
import { isEarlier, version } from '../versions.ts';
import { agentEndpoints } from './agent-endpoints.ts';
import { createApiClient } from './api-client.ts';
import { parseAnswer } from './client.ts';
import { Problem } from './problem.ts';
import { problemType } from './problem-types.ts';

const params = { cluster: 'lab' };

function clientOf(theirs: string, status: number, body: unknown) {
  return createApiClient({
    baseUrl: '',
    fetch: async (url) =>
      url === '/healthz' ? Response.json({ version: theirs }) : Response.json(body, { status }),
    explainVersion: (found) => `It runs ${found}.`,
  });
}

it('an agent keeps the commands that it knows, and ignores new kinds and fields', () => {
  const script = { interpreter: 'sh', source: 'true' };
  const commands = [
    { kind: 'later' },
    { kind: 'set-conditions', base: { later: 1 }, faults: [] },
    { kind: 'even-later', script },
    { kind: 'stop', reason: 'over', later: true },
  ];
  const answer = { revision: 'a', eventsTaken: 0, lamport: 0, commands, later: 1 };
  expect(parseAnswer(agentEndpoints.report, Problem, 200, JSON.stringify(answer)).commands).toEqual([
    { kind: 'set-conditions', base: {}, faults: [] },
    { kind: 'stop', reason: 'over' },
  ]);
});

it('a client passes on events of a new kind or with a new field, but no damaged one', async () => {
  const entry = { sequence: 1, cluster: 'lab', atMs: 0, lamport: 0, slot: 'db-1', generation: 1 };
  const events = [
    { ...entry, kind: 'later', data: { a: 1 } },
    { ...entry, kind: 'program-killed', data: { graceMs: 1, later: true } },
  ];
  expect(await clientOf('9.0.0', 200, events).listEvents({ params })).toEqual(events);
  const damaged = [{ ...entry, kind: 'program-killed', data: {} }];
  await expect(clientOf(version, 200, damaged).listEvents({ params })).rejects.toThrow(
    /unexpected response$/,
  );
});

it.each([
  [
    404,
    { ...problemType('not-found'), code: 'not-found', detail: 'Unknown path /v1/x.' },
    'Unknown path /v1/x. It runs 0.1.0.',
  ],
  [
    400,
    { ...problemType('bad-request'), code: 'bad-request', detail: 'Bad', issues: [] },
    'Bad. It runs 0.1.0.',
  ],
  [409, { type: 'urn:skep:problem:later', code: 'later', detail: 'Not now.' }, 'Not now. It runs 0.1.0.'],
  [200, { later: true }, 'GET /v1/clusters/{cluster} returned an unexpected response. It runs 0.1.0.'],
  [404, { ...problemType('not-found'), code: 'not-found', detail: 'No cluster lab' }, 'No cluster lab'],
])('names the other version only if that can cause the error: %i %j', async (status, body, message) => {
  await expect(clientOf('0.1.0', status, body).getCluster({ params })).rejects.toMatchObject({
    status,
    message,
  });
});

it('orders versions by their numbers, and builds not at all', () => {
  const pairs = [
    ['0.9.0', '0.10.0'],
    ['0.10.0', '0.9.0'],
    ['0.2.0+a', '0.2.0+b'],
  ] as const;
  expect(pairs.map(([one, other]) => isEarlier(one, other))).toEqual([true, false, false]);
});
