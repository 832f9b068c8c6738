import { expect, it } from 'vitest';
import { parseScenario } from './plan.ts';

const scenario = (more: string, client = '') =>
  `name: lab\nfor: 1s\ncluster: { groups: { redis: { count: 3, command: a }, app: { command: b, ${client} } } }\n${more}`;

it.each([
  ['{ lowest: x }', 'write { lowest: redis.METRIC } (groups: redis, app)'],
  ['{ highest: redis }', 'write { highest: redis.METRIC }'],
  ['{ highest: reddis.up }', '(groups: redis, app)'],
  ['{ smallest: redis.up }', 'nodes: Name a node or a group, or write'],
  ['{ some: 1 }', 'nodes: Name a node or a group, or write { some: 3, of: GROUP }'],
  ['{ some: 1, of: redis-1 }', 'to choose from: use redis, app.'],
  ['Redis', 'name a node such as redis-1, or use redis, app.'],
  ['peer-1', 'no peer-1 in this scenario: name a node such as redis-1'],
  ['[app, redis-9]', 'no redis-9 in this scenario: name a node such as redis-1'],
  ['leech', 'or use redis, app.'],
  ['leader', '{ highest: redis.isLeader }'],
])('says what to write instead of the nodes %s', (nodes, advice) => {
  const text = scenario(`timeline: [{ at: 1s, fault: { kind: crash, nodes: ${nodes} } }]`);
  expect(() => parseScenario(text)).toThrow(advice);
});

it.each([
  ['', 'after: redis', 'such as [redis]'],
  ['', 'after: [reddis]', 'use redis'],
  ['', 'ready: true', '{ tcp: 6379 }'],
  ['measure: [healingTime]', '', 'as in redis.METRIC'],
  ['measure: [redisUpload]', '', 'as in redis.METRIC'],
  ['measure: [reddis.up]', '', 'or use redis, app'],
  ['expect: { metrics: [{ metric: elections, atMost: 0 }] }', '', 'as in redis.METRIC'],
  ['expect: { variants: [{ metric: elections, of: a, atMost: 0 }] }', '', 'as in redis.METRIC'],
  ['limit: 6s\nexpect: { metrics: [{ metric: redis.up, atMost: 0, until: 6s }] }', '', 'increase limit'],
  ['timeline: [{ when: { metric: leaders, atMost: 0 }, join: { group: app } }]', '', 'as in redis.METRIC'],
  ['timeline: [{ at: 1s, join: {} }]', '', 'only programs. Set the group to one of: redis, app.'],
  ['timeline: [{ at: 1s, join: { group: reddis } }]', '', 'There is no group reddis. Use redis, app.'],
  ['timeline: [{ at: 1s, join: 2 }]', '', 'as in join: { group: store, count: 2 }'],
  ['timeline: [{ at: 1s, addPeers: 2 }]', '', 'There is no field addPeers here'],
  ['timeline: [{ at: 1s, join: { group: redis, count: 2 } }, { at: 2s, leave: app-2 }]', '', 'no app-2'],
  ['timeline: [{ at: 1s, join: { group: redis, count: 2 } }, { at: 2s, leave: redis-6 }]', '', 'no redis-6'],
  ['vary: { cluster.groups: [[redis]] }', '', 'as in groups: { redis: {'],
  ['vary: { cluster.groups.app: [b] }', '', 'as in groups: { redis: {'],
  ['vary: { setup: [a, b] }', '', 'All variants share this field'],
])('says what to write instead of %s%s', (more, client, advice) => {
  expect(() => parseScenario(scenario(more, client))).toThrow(advice);
});

it('knows the names of the nodes that join', () => {
  const timeline = 'timeline: [{ at: 1s, join: { group: redis, count: 2 } }, { at: 2s, leave: redis-5 }]';
  expect(() => parseScenario(scenario(timeline))).not.toThrow();
});
