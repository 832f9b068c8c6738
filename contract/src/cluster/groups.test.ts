import { expect, it } from 'vitest';
import {
  attackOf,
  ClusterSpec,
  clusterRefusal,
  imagesOf,
  initialRoster,
  memberOf,
  numberInGroup,
  runnerAbilities,
  Scenario,
  scenarioIssues,
  slotName,
  withPlannedPeers,
  withProgramDefaults,
} from '../index.ts';
import { observationShare } from './groups.ts';

const specOf = (fields: object) => ClusterSpec.parse({ name: 'bees', peers: 10, ...fields });
const groupsOf = (spec: ClusterSpec, peers: number) =>
  Array.from({ length: peers }, (_, index) => memberOf(spec, `peer-${index + 1}`)?.group).join(' ');

/** The spec after one peer has joined each of these groups. */
const afterJoins = (spec: ClusterSpec, ...groups: (string | undefined)[]) => ({
  ...spec,
  roster: [...initialRoster(spec), ...groups.map((group) => group ?? 'others')],
});

it('lets the groups alternate in the last slots, and churn repeats the pattern without the attackers', () => {
  const spec = specOf({ peers: 6, groups: { a: { count: '50%' }, b: { attack: 'flood' }, c: {} } });
  const grown = withPlannedPeers(spec, [{ atMs: 0, churn: { forMs: 600, arriveEveryMs: 100 } }]);
  expect(groupsOf(grown, 12)).toBe('others a b c a a others a c a a others');
  expect(memberOf(spec, 'index-2')).toBeUndefined();
});

it('names programs after their groups, also those that join later', () => {
  const groups = { db: { count: 2, command: 'db' }, slow: { nat: 'symmetric' }, app: { command: 'app' } };
  const spec = specOf({ peers: 5, groups });
  const grown = afterJoins(spec, 'db', undefined, 'slow', 'db', 'app');
  const names = Array.from({ length: 11 }, (_, at) => slotName(grown, 'peer', at + 1));
  expect(names.join(' ')).toBe('peer-1 peer-2 db-1 app-1 db-2 db-3 peer-3 peer-4 db-4 app-2 peer-5');
  expect(groupsOf(grown, 5)).toBe('others slow others slow others');
  expect([1, 2, 3, 4, 5].map((each) => numberInGroup(grown, `peer-${each}`))).toEqual([1, 1, 2, 2, 3]);
  expect(names.slice(0, 4).map((name) => memberOf(spec, name)?.group)).toEqual([
    'others',
    'slow',
    'db',
    'app',
  ]);
});

it('counts the image of an empty group once a node joins it', () => {
  const spec = specOf({ groups: { spare: { count: 0, image: 'etcd' } } });
  expect([imagesOf(spec), imagesOf(afterJoins(spec, 'spare'))]).toEqual([[], ['etcd']]);
});

it.each([
  [{}, { peers: 1, bootstrap: 0 }],
  [{ bootstrap: 3 }, { peers: 1, bootstrap: 3 }],
  [{ peers: 2 }, { peers: 2, bootstrap: 3 }],
  [
    { peers: 4, groups: { app: { count: '100%', command: 'app' } } },
    { peers: 4, bootstrap: 0 },
  ],
])('gives programs a ring only on request or beside other peers: %j', (fields, expected) => {
  const cluster = withProgramDefaults({ name: 'bees', groups: { app: { command: 'app' } }, ...fields });
  expect(ClusterSpec.parse(cluster)).toMatchObject(expected);
});

const program = { command: 'app' };
const fault = (fields: object) => ({ timeline: [{ at: '1s', fault: fields }] });
it.each([
  [fault({ kind: 'crash', nodes: 'leader' }), 'highest'],
  [
    { ...fault({ kind: 'crash', nodes: 'app' }), expect: { healed: { within: '1m' } } },
    'metric of the program',
  ],
  [fault({ kind: 'crash', nodes: 'peer-1' }), 'no peer-1'],
  [fault({ kind: 'crash', nodes: 'app', disk: 'lose' }), 'add for'],
  [
    { ...fault({ kind: 'move', nodes: 'peer' }), cluster: { peers: 2, groups: { app: program } } },
    'Only programs can move',
  ],
  [fault({ kind: 'clock', nodes: 'app-1', skew: '1s' }), 'would not reach a program'],
  [
    { ...fault({ kind: 'stop', nodes: 'peer' }), cluster: { peers: 2, groups: { app: program } } },
    'Only programs',
  ],
  [{ timeline: [{ at: '1s', upgrade: { nodes: 'app' } }] }, 'set command, env, image or build'],
  [{ timeline: [{ at: '1s', script: { nodes: 'app' } }] }, 'either file or command'],
  [{ network: { links: { bySlot: { 'peer-1': { up: '1 Mbit/s' } } } } }, 'no peer-1'],
  [{ cluster: { groups: { myApp: program } } }, 'myapp'],
  [
    { cluster: { groups: { a: { ...program, after: ['b'] }, b: { ...program, after: ['a'] } } } },
    'each other',
  ],
  [{ cluster: { bootstrap: 0, peers: 2, groups: { app: program } } }, 'Use at least 1'],
])('explains a mistake in a scenario of programs: %j', (fields, advice) => {
  const { cluster, ...rest } = { name: 'bees', for: '5s', cluster: { groups: { app: program } }, ...fields };
  const { error } = Scenario.safeParse({ ...rest, cluster: withProgramDefaults(cluster) });
  expect(scenarioIssues(error!)[0]!.message).toContain(advice);
});

it('rounds shares so that they fit into the cluster', () => {
  const spec = specOf({ peers: 5, groups: { a: { count: '50%' }, b: { count: '50%' } } });
  expect(clusterRefusal(spec, runnerAbilities.process)).toBeUndefined();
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
const join = (group: string) => ({ timeline: [{ at: '1s', join: { group } }] });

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
  [{ a: {} }, crash('b'), 'or use a, others'],
  [{ a: {} }, crash({ some: 2, of: 'a' }), 'only 1 a nodes'],
  [{ a: {} }, join('b'), 'no group b. Use a, others'],
  [{ a: { attack: 'flood' } }, join('a'), 'attackers only when a cluster starts'],
  [{ a: { client: 'aria2', count: 0 } }, join('a'), 'a count of at least 1'],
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
  const refusal = clusterRefusal(spec, runnerAbilities[runner]);
  expect(refusal ?? 'accepted').toContain(message);
});

it.each([
  [{ load: 1 }, 'load-1', 5_000],
  [{ load: 1, store: 99 }, 'load-1', 2_500],
  [{ load: 1, store: 99 }, 'store-7', 50],
  [{ load: 0, store: 10 }, 'load-1', 500],
])('shares the limit for observations in %j, so that %s gets %i', (counts, slot, share) => {
  const groups = Object.fromEntries(
    Object.entries(counts).map(([name, count]) => [name, { count, command: 'app' }]),
  );
  const peers = Object.values(counts).reduce((sum, count) => sum + count);
  expect(observationShare({ peers, groups }, slot)).toBe(share);
});
