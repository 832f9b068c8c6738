import { expect, it } from 'vitest';
import {
  abilityRefusal,
  attackOf,
  ClusterSpec,
  groupRefusal,
  memberOf,
  runnerAbilities,
  Scenario,
  scenarioIssues,
} from '../index.ts';

const specOf = (fields: object) => ClusterSpec.parse({ name: 'bees', peers: 10, ...fields });
const groupsOf = (spec: ClusterSpec, peers: number) =>
  Array.from({ length: peers }, (_, index) => memberOf(spec, `peer-${index + 1}`)?.group).join(' ');

it('lets the groups alternate in the last slots, and repeats the pattern without the attackers', () => {
  const spec = specOf({ peers: 6, groups: { a: { count: '50%' }, b: { attack: 'flood' }, c: {} } });
  expect(groupsOf(spec, 12)).toBe('others a b c a a others a c a a others');
  expect(memberOf(spec, 'index-2')).toBeUndefined();
});

it('rounds shares so that they fit into the cluster', () => {
  const spec = specOf({ peers: 5, groups: { a: { count: '50%' }, b: { count: '50%' } } });
  expect(groupRefusal(spec)).toBeUndefined();
  expect(groupsOf(spec, 5)).toBe('a b a b a');
});

it('numbers the attackers of all groups, so that their addresses differ', () => {
  const spec = specOf({
    groups: { a: { attack: 'collude', count: '20%' }, b: { attack: 'sybil', identities: 4 } },
  });
  expect([7, 8, 9, 10, 11].map((ordinal) => attackOf(spec, `peer-${ordinal}`))).toEqual([
    undefined,
    { behaviour: 'collude', identities: 1, subnets: 1, index: 0 },
    { behaviour: 'sybil', identities: 4, subnets: 4, index: 1 },
    { behaviour: 'collude', identities: 1, subnets: 1, index: 2 },
    undefined,
  ]);
});

const crash = (nodes: unknown) => ({ timeline: [{ at: '1s', fault: { kind: 'crash', nodes } }] });

it.each([
  [{ a: { attack: 'flood', identities: 5 } }, {}, 'only one address'],
  [{ a: { attack: 'sybil', identities: 251, subnets: 1 } }, {}, 'increase subnets'],
  [{ a: { count: 0.3 } }, {}, 'such as 30%'],
  [{ a: { count: 6 } }, {}, 'only 5'],
  [{ a: { client: 'custom' } }, {}, 'needs a command'],
  [{ a: { client: 'aria2' }, b: { attack: 'flood' } }, {}, 'cannot have attackers'],
  [{ a: { client: 'aria2', strategy: 'a.ts' } }, { sources: { 'a.ts': 'text' } }, 'Only Skep'],
  [{ a: { params: { size: 1 } } }, {}, 'Only a strategy'],
  [{ a: { strategy: 'a.ts' } }, {}, 'text of a.ts is missing'],
  [{ leech: {} }, {}, 'another meaning'],
  [{ 'free-riders': {} }, {}, 'such as freeRiders'],
  [{ a: {} }, crash('b'), 'Name a slot'],
  [{ a: {} }, crash({ some: 2, of: 'a' }), 'only 1 a nodes'],
  [{ a: {} }, { measure: ['bDownload'] }, 'no group b'],
])('rejects the groups %j with %j', (groups, rest, message) => {
  const { error } = Scenario.safeParse({
    name: 'mix',
    cluster: { groups },
    expect: { invariants: true },
    ...rest,
  });
  expect(scenarioIssues(error!)).toMatchObject([{ message: expect.stringContaining(message) }]);
});

const strategy = { groups: { a: { strategy: 'a.ts' } }, sources: { 'a.ts': 'text' } };

it.each([
  [{ reputation: 'eigentrust' }, 'process', 'Use the sim runner'],
  [{ reputation: 'eigentrust' }, 'sim', 'accepted'],
  [{ reputation: 'own', groups: { a: { client: 'aria2' } } }, 'process', 'A mix of clients'],
  [{ groups: { a: { attack: 'sybil' } } }, 'docker', 'needs extra addresses'],
  [{ groups: { a: { attack: 'sybil' } } }, 'process', 'accepted'],
  [{ peers: 200, groups: { a: { attack: 'hog', count: 129 } } }, 'sim', 'at most 128'],
  [{ groups: { a: { attack: 'flood' } } }, 'aws', 'accepted'],
  [strategy, 'docker', 'accepted'],
  [{ groups: { a: { image: 'etcd' } } }, 'kubernetes', 'the group needs `command`'],
  [{ groups: { a: { image: 'etcd', command: 'etcd' } } }, 'kubernetes', 'accepted'],
  [strategy, 'aws', 'accepted'],
  [{ groups: { a: { strategy: 'a.ts' } }, sources: { 'a.ts': 'x'.repeat(11_001) } }, 'aws', 'at most 11000'],
  [{ groups: { a: { image: 'etcd' } } }, 'aws', 'accepted'],
])('judges %j on %s', (fields, runner, message) => {
  const spec = specOf(fields);
  const refusal = groupRefusal(spec) ?? abilityRefusal(spec, runnerAbilities[runner]);
  expect(refusal?.message ?? 'accepted').toContain(message);
});
