import { expect, it } from 'vitest';
import {
  type ClientSupport,
  ClusterSpec,
  clientOfPeer,
  clientRefusal,
  Scenario,
  scenarioIssues,
} from '../index.ts';

const scenario = (peers: unknown, rest = {}) =>
  Scenario.safeParse({ name: 'mix', cluster: { peers }, expect: { invariants: true }, ...rest });

it('counts the peers of a mix, and lets the clients take turns', () => {
  const { peers, clients } = scenario({ custom: 'true', aria2: 1, skep: 2 }).data!.cluster;
  expect(peers).toBe(4);
  const names = [1, 2, 3, 4, 5, 6].map((ordinal) => clientOfPeer(clients!, ordinal));
  expect(names.join(' ')).toBe('skep aria2 custom skep skep aria2');
});

it.each([
  [{ skep: 1, deluge: 1 }, {}, 'deluge'],
  [{ aria2: 0 }, {}, 'from 1 to 10,000'],
  [{ aria2: 6_000, skep: 6_000 }, {}, 'from 1 to 10,000'],
  [
    { aria2: 2 },
    { timeline: [{ at: '1s', fault: { kind: 'disk', nodes: 'peer-1', full: true, for: '1s' } }] },
    'would not reach',
  ],
])('rejects the mix %j with %j', (peers, rest, message) => {
  expect(scenarioIssues(scenario(peers, rest).error!)).toMatchObject([
    { message: expect.stringContaining(message) },
  ]);
});

const processes: ClientSupport = { loopback: true, kernel: 'none' };
const rates: ClientSupport = { loopback: false, kernel: 'rates' };
const netem: ClientSupport = { loopback: false, kernel: 'netem' };
const links = { byRole: { peer: { upBytesPerSecond: 1_000 } } };

it.each([
  [{}, undefined, 'cannot run a mix'],
  [{ clients: { transmission: 1 } }, processes, 'loopback'],
  [{ shaping: 'kernel' }, processes, 'cannot shape'],
  [{ network: { latencyMs: 5 } }, rates, 'netem'],
  [{ network: { lossRate: 0.1 }, shaping: 'client' }, netem, 'netem'],
  [{ network: { latencyMs: { minMs: 1, maxMs: 2 } } }, netem, 'one latency'],
  [{ network: { links }, clients: { custom: 'get' } }, processes, 'UP_LIMIT'],
  [{ network: { links }, clients: { custom: 'get $UP_LIMIT' } }, processes, 'accepted'],
  [{ network: { links }, clients: { custom: 'get' } }, rates, 'accepted'],
  [{ network: { latencyMs: 5 } }, netem, 'accepted'],
])('%j on %j: %s', (fields, support, message) => {
  const spec = ClusterSpec.parse({ name: 'mix', clients: { aria2: 1 }, ...fields });
  expect(clientRefusal(spec, support) ?? 'accepted').toContain(message);
});
