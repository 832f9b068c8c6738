/** Open clusters: their plans, their refusals and their commands. test/aws/open-cluster.test.ts tries the packets. */

import {
  type ClusterPlan,
  ClusterSpec,
  clusterRefusal,
  planChange,
  planCreation,
  publicRefusal,
  rulesOf,
  runnerAbilities,
} from '@skep/contract';
import { describe, expect, it } from 'vitest';
import type { ClusterRecord } from '../../clusters/cluster-record.ts';
import { apply, networkContext, serving, T0 } from '../../testing/serving-cluster.ts';
import { baseConditions, faultConditions } from '../agents/conditions.ts';
import { nodeList } from '../agents/programs.ts';
import { decideAddNode } from '../requests/nodes.ts';
import { currentMachine, put, remove } from '../state/decision.ts';
import { runningCluster } from './differences.ts';
import { networkOrderOf, publicAddressCommands } from './public-addresses.ts';

const home = { from: ['203.0.113.7'] };
const boot = (access?: object, count = 2) => ({
  count,
  command: 'node',
  public: access && { ports: [4001], ...home, ...access },
});
const programs = (access?: object, count?: number) => ({
  bootstrap: 0,
  peers: 0,
  groups: { boot: boot(access, count), inner: { command: 'node' } },
});
const specOf = (fields: object) => ClusterSpec.parse({ name: 'bees', ...fields });

function add(state: ClusterRecord, group: string) {
  const addresses = { listen: { host: '127.88.0.1', port: 100 }, ringPort: 101, healthPort: 102 };
  return decideAddNode(state, { group }, addresses, T0);
}

function plan(state: ClusterRecord, fields: object, rollingUpdate = true) {
  const declaration = { spec: specOf(fields), owner: 'stack' as const, rollingUpdate };
  const planned = planChange(runningCluster(state), declaration, { base: undefined, abilities: {} });
  return 'plan' in planned ? planned.plan : planned;
}

describe('a spec', () => {
  it.each([
    [{ ports: [22] }, 'SSH'],
    [{ ports: ['9009-9000'] }, 'range of ports'],
    [{ ports: ['4001/quic'] }, 'range of ports'],
    [{ from: ['example.org'] }, 'anywhere'],
    [{ from: ['203.0.113.7/2'] }, 'write 192.0.0.0/2'],
    [{ from: undefined }, 'list of sources'],
  ])('cannot have %j', (access, message) => {
    expect(() => specOf(programs(access))).toThrow(message);
  });

  it.each([
    [programs({ elasticIps: 1 }), 'elasticIps to at least 2'],
    [programs({ ports: Array.from({ length: 21 }, (_, at) => 4000 + at), elasticIps: 2 }), '63 rules'],
    [programs({}, 200), 'at most 200 nodes'],
    [{ ...programs(), public: home }, 'in a group instead'],
    [{ bootstrap: 5, public: home }, 'elasticIps to at least 5'],
    [{ public: { from: ['anywhere'] } }, 'Give each peer a limit'],
    [{ public: { from: ['0.0.0.0/1', '128.0.0.0/1'] } }, 'Give each peer a limit'],
  ])('%j is refused', (fields, message) => {
    expect(clusterRefusal(specOf(fields), runnerAbilities.aws)).toContain(message);
  });

  it.each([
    ['aws', 'stack', 'opens'],
    ['aws', 'run', 'says so'],
    ['aws', undefined, 'refuses'],
    ['kubernetes', 'run', 'says so'],
    ['kubernetes', undefined, 'refuses'],
    ['docker', undefined, 'says so'],
    ['process', undefined, 'says so'],
  ] as const)('on %s, the owner %s %s', (runner, owner, result) => {
    const spec = specOf(programs({}));
    const text =
      publicRefusal(spec, rulesOf({ owner }), runnerAbilities[runner]) ??
      planCreation(spec, { owner }).notes.join();
    const words = {
      opens: 'can reach boot at 4001/tcp',
      'says so': 'these nodes stay closed',
      refuses: 'remove this field',
    };
    expect(text).toContain(words[result]);
  });
});

describe('an update', () => {
  const replaced = [1, 2].map((number) => expect.objectContaining({ slot: `boot-${number}` }));
  it.each([
    ['opens a group', undefined, {}, replaced],
    ['closes it', {}, undefined, replaced],
    ['gives it Elastic IPs', {}, { elasticIps: 2 }, replaced],
    ['gives it more of them', { elasticIps: 2 }, { elasticIps: 4 }, []],
    ['changes its rules', {}, { ports: ['4001/udp'], from: [] }, []],
  ])('that %s', (_change, before, after, replace) => {
    expect(plan(serving(programs(before), 'stack'), programs(after))).toMatchObject({ replace, restart: [] });
  });

  it.each([
    [{ from: ['198.51.100.9'] }, true],
    [{ ports: [4002] }, true],
    [{ ports: ['4000-4002'], from: ['203.0.113.0/24'] }, false],
  ])('to %j says whether open connections outlast their rule', (after, warns) => {
    const { notes } = plan(serving(programs({}), 'stack'), programs(after)) as ClusterPlan;
    expect(notes.join().includes('run `skep nodes redeploy boot`')).toBe(warns);
  });

  it('leaves no node with a deleted security group or address', () => {
    const state = serving(programs({ elasticIps: 2 }), 'stack');
    for (const access of [undefined, {}])
      expect(plan(state, programs(access), false)).toEqual({
        refusal: expect.stringContaining('`from: []`'),
      });
    expect(plan(serving(programs(), 'stack'), programs({}), false)).not.toHaveProperty('refusal');
  });

  it('removes the bootstrap node whose Elastic IP ends, even if it is older', () => {
    const state = serving({ public: home }, 'stack');
    state.apply(remove('slots', 'bootstrap-1'));
    const { isAddedByHand: _, ...added } = apply(state, add(state, 'bootstrap'));
    state.apply(put.slot(added));
    expect([added.slot, networkOrderOf(state, added)?.elasticIp]).toEqual(['bootstrap-4', 1]);
    expect(plan(state, { bootstrap: 2, peers: 2, public: { ...home, elasticIps: 2 } })).toMatchObject({
      remove: ['bootstrap-3'],
      notes: expect.arrayContaining([expect.stringContaining('releases 1 Elastic IP of bootstrap')]),
    });
  });
});

it.each([
  [programs({ elasticIps: 2 }), 'boot', 'no Elastic IP for boot-3'],
  [{ public: home }, 'bootstrap', 'no Elastic IP for bootstrap-4'],
  [{ peers: 0, public: { from: ['anywhere'] } }, 'others', 'Give each peer a limit'],
])('in %j, an operator cannot add a node to %s', (fields, group, message) => {
  expect(add(serving(fields, 'stack'), group)).toMatchObject({
    refusal: { detail: expect.stringContaining(message) },
  });
});

it('lists an Elastic IP also while its machine is dead, but no other address', () => {
  const listed = (access: object) => {
    const state = serving(programs(access), 'stack');
    state.apply(put.machine({ ...currentMachine(state, state.slots.get('boot-1')!), state: 'dead' }));
    return nodeList(state).map(({ publicAddress }) => publicAddress);
  };
  expect(listed({ elasticIps: 2 })).toEqual(['198.18.0.1', '198.18.0.3', undefined]);
  expect(listed({})).toEqual([undefined, '198.18.0.3', undefined]);
});

it('applies faults and latencies to both addresses, also of a closed node', () => {
  const state = serving(programs({}), 'stack');
  const own = state.slots.get('boot-1')!;
  const both = ['127.77.0.2', '198.18.0.2'];
  const partition = {
    kind: 'partition',
    nodes: ['boot-1'],
    from: ['inner-1'],
    way: 'both',
    forMs: 1_000,
  } as const;
  expect(faultConditions(partition as never, state, 'boot-1', networkContext)).toEqual({
    paths: [{ with: both, cut: 'both' }],
  });
  const { paths } = baseConditions({ latencyMs: { minMs: 10, maxMs: 90 } }, state, own, networkContext);
  expect(paths).toContainEqual(expect.objectContaining({ with: expect.arrayContaining(both) }));
  expect(publicAddressCommands(state, own)).toMatchObject([
    {
      publicHosts: { '127.77.0.2': '198.18.0.2' },
      openPorts: [{ protocol: 'tcp', first: 4001, last: 4001 }],
    },
  ]);
});

it('sends no public addresses in a closed cluster', () => {
  const state = serving(programs(), 'stack');
  expect(publicAddressCommands(state, state.slots.get('boot-1')!)).toEqual([]);
});
