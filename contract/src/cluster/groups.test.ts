import { expect, it } from 'vitest';
import {
  ClusterSpec,
  clusterRefusal,
  imagesOf,
  runnerAbilities,
  Scenario,
  scenarioIssues,
} from '../index.ts';
import { plannedMembers } from '../scenario/timeline.ts';
import type { groupFields } from './group-spec.ts';
import { observationShare, resolveGroups } from './groups.ts';
import { type Member, membersOf } from './layout.ts';
import { isTorrentPeer } from './roles.ts';
import { changeTable, templateChanges } from './spec-changes.ts';

const specOf = (fields: object) => ClusterSpec.parse({ name: 'bees', peers: 10, ...fields });
const groupsOf = (members: readonly Member[]) =>
  members.flatMap(({ slot, group }) => (isTorrentPeer(slot) ? group : [])).join(' ');

it('lets the groups alternate in the last slots, and churn repeats the pattern without the attackers', () => {
  const cluster = specOf({ peers: 6, groups: { a: { count: '50%' }, b: { attack: 'flood' }, c: {} } });
  const members = plannedMembers({
    cluster,
    timeline: [{ atMs: 0, churn: { forMs: 600, arriveEveryMs: 100 } }],
  });
  expect(groupsOf(members)).toBe('others a b c a a others a c a a others');
});

it('names programs after their groups, also those that join later', () => {
  const groups = { db: { count: 2, command: 'db' }, slow: { nat: 'symmetric' }, app: { command: 'app' } };
  const members = membersOf(specOf({ bootstrap: 1, peers: 2, groups }), [
    'db',
    'others',
    'slow',
    'db',
    'app',
    'others',
  ]);
  expect(members.map(({ slot }) => slot).join(' ')).toBe(
    'bootstrap-1 peer-1 peer-2 db-1 app-1 db-2 db-3 peer-3 peer-4 db-4 app-2 peer-5',
  );
  expect(groupsOf(members)).toBe('others slow others slow others');
  const peers = members.filter(({ slot }) => isTorrentPeer(slot));
  expect(peers.map(({ numberInGroup }) => numberInGroup)).toEqual([1, 1, 2, 2, 3]);
});

it('counts the image of an empty group once a node joins it', () => {
  const spec = specOf({ groups: { spare: { count: 0, image: 'etcd' } } });
  expect([imagesOf(spec), imagesOf(spec, ['spare'])]).toEqual([[], ['etcd']]);
});

it.each([
  [{}, { bootstrap: 0, app: 1, others: 0 }],
  [{ bootstrap: 3 }, { bootstrap: 3, app: 1, others: 0 }],
  [{ peers: 2 }, { bootstrap: 3, app: 1, others: 2 }],
  [{ groups: { app: { command: 'app' }, slow: { count: 2 } } }, { bootstrap: 3, slow: 2, others: 0 }],
  [{ groups: undefined }, { bootstrap: 3, index: 0, others: 5 }],
])('gives programs a ring only on request or beside peers: %j', (fields, expected) => {
  const spec = ClusterSpec.parse({ name: 'bees', groups: { app: { command: 'app' } }, ...fields });
  const counts = [...resolveGroups(spec).values()].map(({ name, count }) => [name, count]);
  expect(Object.fromEntries(counts)).toMatchObject(expected);
});

/** Two values for each setting of a group that can change. */
const values = {
  command: ['a', 'b'],
  files: [['a'], ['b']],
  env: [{ A: 1 }, { A: 2 }],
  ready: [
    { tcp: 1, withinMs: 1_000 },
    { tcp: 2, withinMs: 1_000 },
  ],
  preStop: ['a', 'b'],
  members: [{ join: 'a' }, { join: 'b' }],
  leader: ['a', 'b'],
  scrape: [':1/a', ':1/b'],
  metrics: [{ a: 'a' }, { a: 'b' }],
  region: ['us-east-1', 'eu-west-1'],
  image: ['a', 'b'],
  build: ['a', 'b'],
  volumes: [['/a'], ['/b']],
  user: ['a', 'b'],
  secrets: [{ key: 'a' }, { key: 'b' }],
  iamRole: [undefined, { arn: 'a', region: 'b' }],
  serviceAccount: ['a', 'b'],
  instanceTypes: [['a'], ['b']],
  nat: ['symmetric', 'full-cone'],
  strategy: ['a', 'b'],
  params: [{ a: 1 }, { a: 2 }],
  uploadBytesPerSecond: [2_048, 4_096],
  after: [['a'], ['b']],
  stopGracePeriodMs: [1_000, 2_000],
  minReadyMs: [1_000, 2_000],
  maxUnavailable: [1, 2],
} satisfies Record<
  keyof (typeof groupFields.program & typeof groupFields.machine & typeof groupFields.policy),
  unknown[]
>;

it.each(Object.entries(values))('a change of %s has the effect that the table names', (field, pair) => {
  const packs = { a: { id: 'a' }, b: { id: 'b' } };
  const builds = { a: { image: 'a' }, b: { image: 'b' } };
  const isOfPeers = ['strategy', 'params', 'uploadBytesPerSecond'].includes(field);
  const [before, after] = pair.map((value) => {
    const app = { count: 1, command: isOfPeers ? undefined : 'app', [field]: value };
    return resolveGroups({ ...specOf({}), packs, builds, groups: { app } } as unknown as ClusterSpec).get(
      'app',
    )!;
  });
  const { effect } = changeTable.group[field as keyof typeof values];
  const effects = templateChanges(before!.template, after!.template, after!.role).map(
    (change) => change.effect,
  );
  expect(effects).toEqual(effect === 'at once' ? [] : [effect]);
  if (effect === 'at once') expect(after!.policy).not.toEqual(before!.policy);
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
  [fault({ kind: 'crash', nodes: 'peer' }), 'use program, or app'],
  [{ cluster: { heal: ['peer'], groups: { app: program } } }, 'write `program`'],
  [{ cluster: { peers: 4, groups: { app: { ...program, count: '50%' } } } }, 'write a number'],
  [{ timeline: [{ at: '1s', join: { group: 'bootstrap' } }] }, 'only peers and programs'],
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
  const { error } = Scenario.safeParse({ ...rest, cluster });
  expect(scenarioIssues(error!)[0]!.message).toContain(advice);
});

it('rounds shares so that they fit into the cluster', () => {
  const spec = specOf({ peers: 5, groups: { a: { count: '50%' }, b: { count: '50%' } } });
  expect(clusterRefusal(spec, runnerAbilities.process)).toBeUndefined();
  expect(groupsOf(membersOf(spec))).toBe('a b a b a');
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
  [{ load: 1 }, 'load', 5_000],
  [{ load: 1, store: 99 }, 'load', 2_500],
  [{ load: 1, store: 99 }, 'store', 50],
  [{ load: 0, store: 10 }, 'load', 500],
])('shares the limit for observations in %j, so that %s gets %i', (counts, group, share) => {
  const groups = Object.fromEntries(
    Object.entries(counts).map(([name, count]) => [name, { count, command: 'app' }]),
  );
  expect(observationShare({ groups }, group)).toBe(share);
});
