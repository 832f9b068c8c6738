import { expect, it } from 'vitest';
import { type ClientSupport, ClusterSpec, clientRefusal, Scenario, scenarioIssues } from '../index.ts';

const mix = (client: string, command?: string) => ({ groups: { mix: { client, command } } });

it.each([
  ['deluge', {}, 'aria2'],
  [
    'aria2',
    { timeline: [{ at: '1s', fault: { kind: 'disk', nodes: 'peer-1', full: true, for: '1s' } }] },
    'would not reach',
  ],
])('rejects the client %s with %j', (client, rest, message) => {
  const { error } = Scenario.safeParse({
    name: 'mix',
    cluster: mix(client),
    expect: { invariants: true },
    ...rest,
  });
  expect(scenarioIssues(error!)).toMatchObject([{ message: expect.stringContaining(message) }]);
});

const processes: ClientSupport = { loopback: true, kernel: 'none' };
const rates: ClientSupport = { loopback: false, kernel: 'rates' };
const netem: ClientSupport = { loopback: false, kernel: 'netem' };
const links = { byRole: { peer: { upBytesPerSecond: 1_000 } } };

it.each([
  [{}, undefined, 'cannot run a mix'],
  [mix('transmission'), processes, 'loopback'],
  [{ shaping: 'kernel' }, processes, 'cannot shape'],
  [{ network: { latencyMs: 5 } }, rates, 'netem'],
  [{ network: { lossRate: 0.1 }, shaping: 'client' }, netem, 'netem'],
  [{ network: { latencyMs: { minMs: 1, maxMs: 2 } } }, netem, 'one latency'],
  [{ network: { links }, ...mix('custom', 'get') }, processes, 'UP_LIMIT'],
  [{ network: { links }, ...mix('custom', 'get $UP_LIMIT') }, processes, 'accepted'],
  [{ network: { links }, ...mix('custom', 'get') }, rates, 'accepted'],
  [{ network: { latencyMs: 5 } }, netem, 'accepted'],
])('%j on %j: %s', (fields, support, message) => {
  const spec = ClusterSpec.parse({ name: 'mix', ...mix('aria2'), ...fields });
  expect(clientRefusal(spec, support) ?? 'accepted').toContain(message);
});
