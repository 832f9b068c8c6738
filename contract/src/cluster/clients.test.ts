import { expect, it } from 'vitest';
import {
  type Abilities,
  ClusterSpec,
  chooseShaping,
  clusterRefusal,
  runnerLimits,
  Scenario,
  scenarioIssues,
} from '../index.ts';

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

const denied: Abilities = { runsPrograms: true, loopback: true, kernelProblem: () => 'No namespaces.' };
const able: Abilities = { runsPrograms: true, loopback: true };
const links = { byRole: { peer: { upBytesPerSecond: 1_000 } } };
const ofPrograms = { links: { byRole: { program: links.byRole.peer } } };
const programs = { groups: { own: { command: 'run' } } };

it.each([
  [{}, undefined, 'cannot run a mix'],
  [{}, able, 'accepted with client'],
  [mix('transmission'), denied, 'loopback'],
  [mix('transmission'), able, 'accepted with kernel'],
  [{ shaping: 'kernel' }, denied, 'No namespaces'],
  [{ network: { latencyMs: 5 } }, denied, 'No namespaces'],
  [{ network: { lossRate: 0.1 }, shaping: 'client' }, able, 'Remove `shaping: client`'],
  [{ network: { links }, ...mix('custom', 'get') }, denied, 'UP_LIMIT'],
  [{ network: { links }, ...mix('custom', 'get $UP_LIMIT') }, denied, 'accepted with client'],
  [{ network: { links }, ...mix('custom', 'get') }, able, 'accepted with kernel'],
  [
    {
      network: { links: { byGroup: { own: links.byRole.peer } } },
      groups: { own: { client: 'custom', command: 'get' } },
    },
    denied,
    'UP_LIMIT',
  ],
  [programs, able, 'accepted with kernel'],
  [programs, { runsPrograms: true, kernelNeedsRights: true }, 'accepted with undefined'],
  [
    { network: ofPrograms, ...programs },
    { runsPrograms: true, kernelNeedsRights: true },
    'accepted with kernel',
  ],
  [programs, denied, 'accepted with undefined'],
  [{ network: ofPrograms, ...programs }, denied, 'No namespaces'],
  [{ groups: { home: { nat: 'symmetric' } } }, denied, 'NAT needs'],
  [{ groups: {}, network: { latencyMs: 5 } }, able, 'accepted with undefined'],
  [{ groups: {}, shaping: 'kernel' }, undefined, 'no kernel shaping'],
])('%j on %j: %s', (fields, support, message) => {
  const spec = ClusterSpec.parse({ name: 'mix', ...mix('aria2'), ...fields });
  expect(clusterRefusal(spec, support) ?? `accepted with ${chooseShaping(spec, support)}`).toContain(message);
});

const down = '1 Mbit/s';
it.each([
  [{ network: { links: { default: { down }, byGroup: { own: { down } } } } }, ['No ifb.']],
  [{ timeline: [{ at: '1s', fault: { kind: 'degrade', nodes: 'own', down, for: '1s' } }] }, ['No ifb.']],
  [{ network: { latency: '5ms', lossRate: '1%', links: { default: { up: '1 Mbit/s' } } } }, []],
  [{ network: { links: { default: { down } } }, cluster: { peers: 2 } }, []],
])('judges %j on a kernel that cannot limit downloads', (fields, messages) => {
  const cluster = { groups: { own: { count: 2, command: 'run' } } };
  const plan = Scenario.parse({ name: 'limit', cluster, for: '5s', expect: { invariants: true }, ...fields });
  const limits = runnerLimits(plan, 'process', { downloadLimitProblem: () => 'No ifb.' });
  expect(limits.map(({ message }) => message)).toEqual(messages);
});
