import {
  Conditions,
  combineConditions,
  Fault,
  NetworkSpec,
  type PathConditions,
  regionLatencyMs,
} from '@skep/contract';
import { describe, expect, it } from 'vitest';
import { serving } from '../../testing/serving-cluster.ts';
import { baseConditions, faultConditions, type NetworkContext } from './conditions.ts';

const API = '10.9.9.9';
const networkContext: NetworkContext = { controlApiHosts: [API], modelsNetwork: false };
const STRANGER = '203.0.113.7';
const state = serving();
const { slots } = state;
const hosts = Object.fromEntries([...slots.values()].map((row) => [row.slot, row.addresses.listen.host!]));
const everywhere = { ...hosts, api: API, stranger: STRANGER };

/** The effective path conditions towards each remote, by name. Omits unaffected remotes. */
function pathsByRemote(conditions: Conditions | undefined): Record<string, Omit<PathConditions, 'with'>> {
  return Object.fromEntries(
    Object.entries(everywhere).flatMap(([name, host]) => {
      const decides = conditions?.paths?.find((path) => path.with === 'any' || path.with.includes(host));
      if (decides === undefined) return [];
      const { with: _, ...path } = decides;
      return Object.keys(path).length === 0 ? [] : [[name, path]];
    }),
  );
}

const ofFault = (fault: unknown, slot: string) =>
  faultConditions(Fault.parse(fault), state, slot, networkContext);
const both = { cut: 'both' };

describe('a partition', () => {
  const partition = (more: object) => ({ kind: 'partition', way: 'both', forMs: 1_000, ...more });

  it.each([
    [
      'isolates two nodes from all others',
      { nodes: ['bootstrap-1', 'peer-1'] },
      'bootstrap-1',
      ['bootstrap-2', 'bootstrap-3', 'peer-2', 'api', 'stranger'],
      'both',
    ],
    [
      'blocks the isolated nodes from the other side too',
      { nodes: ['bootstrap-1', 'peer-1'] },
      'peer-2',
      ['bootstrap-1', 'peer-1'],
      'both',
    ],
    [
      'blocks only the remotes listed in "from"',
      { nodes: ['peer-1'], from: ['peer-2', 'control-api'] },
      'peer-1',
      ['peer-2', 'api'],
      'both',
    ],
    [
      'also applies on a node listed in "from"',
      { nodes: ['peer-1'], from: ['peer-2', 'control-api'] },
      'peer-2',
      ['peer-1'],
      'both',
    ],
    ['does not affect unlisted nodes', { nodes: ['peer-1'], from: ['peer-2'] }, 'bootstrap-1', [], 'both'],
    [
      'does not cut a node off from itself',
      { nodes: ['peer-1'], from: ['peer-1', 'peer-2'] },
      'peer-1',
      ['peer-2'],
      'both',
    ],
    [
      'can block only outgoing traffic',
      { nodes: ['peer-1'], from: ['peer-2'], way: 'out' },
      'peer-1',
      ['peer-2'],
      'out',
    ],
    [
      'turns "out" into "in" at the other end',
      { nodes: ['peer-1'], from: ['peer-2'], way: 'out' },
      'peer-2',
      ['peer-1'],
      'in',
    ],
    ['turns "in" into "out" at the other end', { nodes: ['peer-1'], way: 'in' }, 'peer-2', ['peer-1'], 'out'],
    ['isolates the control API', { nodes: ['control-api'] }, 'peer-2', ['api'], 'both'],
    [
      'can block only traffic to the control API',
      { nodes: ['control-api'], way: 'in' },
      'peer-2',
      ['api'],
      'out',
    ],
    [
      'isolates a node together with the control API',
      { nodes: ['control-api', 'peer-1'] },
      'peer-1',
      ['bootstrap-1', 'bootstrap-2', 'bootstrap-3', 'peer-2', 'stranger'],
      'both',
    ],
  ] as const)('%s', (_, fault, slot, cutOff, cut) => {
    const expected = Object.fromEntries(cutOff.map((name) => [name, { cut }]));
    expect(pathsByRemote(ofFault(partition(fault), slot))).toEqual(expected);
  });

  it('leaves out a control API whose address is not known', () => {
    const fault = Fault.parse(partition({ nodes: ['peer-1'], from: ['control-api'] }));
    expect(faultConditions(fault, state, 'peer-1', { ...networkContext, controlApiHosts: [] })).toEqual({});
  });
});

describe('a degradation', () => {
  it('applies at both ends, and adds the delay and loss of both directions towards the control API', () => {
    const fault = {
      kind: 'degrade',
      nodes: ['peer-1'],
      with: ['peer-2', 'control-api'],
      forMs: 9,
      delayMs: 20,
      lossRate: 0.5,
      upBytesPerSecond: 1_000,
    };
    const path = { delayMs: 20, lossRate: 0.5 };
    const here = ofFault(fault, 'peer-1');
    expect(here?.link).toEqual({ upBytesPerSecond: 1_000 });
    expect(pathsByRemote(here)).toEqual({ 'peer-2': path, api: { delayMs: 40, lossRate: 0.75 } });
    const there = ofFault(fault, 'peer-2');
    expect(there?.link).toBeUndefined();
    expect(pathsByRemote(there)).toEqual({ 'peer-1': path });
    expect(ofFault(fault, 'bootstrap-1')).toBeUndefined();
  });

  it.each([
    [undefined, 'peer-1', ['bootstrap-1', 'bootstrap-2', 'bootstrap-3', 'peer-2', 'api', 'stranger']],
    [['peer-1', 'peer-2'], 'peer-1', ['peer-2']],
    [['peer-1', 'bootstrap-1'], 'peer-1', ['bootstrap-1', 'peer-2']],
    [['peer-1', 'bootstrap-1'], 'peer-2', ['bootstrap-1', 'peer-1']],
    [['peer-1', 'bootstrap-1'], 'bootstrap-1', ['peer-1', 'peer-2']],
  ])('with %j also applies between the named nodes, seen from %s', (others, slot, remotes) => {
    const fault = { kind: 'degrade', nodes: ['peer-1', 'peer-2'], with: others, forMs: 9, lossRate: 0.2 };
    expect(Object.keys(pathsByRemote(ofFault(fault, slot)))).toEqual(remotes);
  });

  it('yields valid conditions even at the maximum delay', () => {
    const fault = { kind: 'degrade', nodes: ['peer-1'], forMs: 9, delayMs: 600_000, jitterMs: 600_000 };
    expect(Conditions.parse(ofFault(fault, 'peer-1'))).toEqual(ofFault(fault, 'peer-1'));
  });

  it('that only limits bandwidth does not affect other nodes', () => {
    const fault = { kind: 'degrade', nodes: ['peer-1'], forMs: 9, downBytesPerSecond: 5 };
    expect(ofFault(fault, 'peer-1')).toEqual({ link: { downBytesPerSecond: 5 } });
    expect(ofFault(fault, 'peer-2')).toBeUndefined();
  });
});

it('applies clock and disk faults only to the named slots', () => {
  const clock = { kind: 'clock', nodes: ['peer-1'], skewMs: -500, forMs: 9 };
  expect(ofFault(clock, 'peer-1')).toEqual({ clock: { skewMs: -500 } });
  expect(ofFault(clock, 'peer-2')).toBeUndefined();
  const disk = { kind: 'disk', nodes: ['peer-1'], forMs: 9, full: true };
  expect(ofFault(disk, 'peer-1')).toEqual({ disk: { full: true } });
  expect(ofFault(disk, 'peer-2')).toBeUndefined();
  expect(ofFault({ kind: 'crash', nodes: ['peer-1'] }, 'peer-1')).toBeUndefined();
});

describe('baseConditions', () => {
  const of = (network: object, slot = 'peer-1', around = networkContext) =>
    baseConditions(NetworkSpec.parse(network), state, slots.get(slot)!, around);

  it('is empty if the spec is empty or the launcher models the network', () => {
    expect(of({})).toEqual({});
    const network = { latencyMs: 9, links: { default: { upBytesPerSecond: 5 } } };
    expect(of(network, 'peer-1', { ...networkContext, modelsNetwork: true })).toEqual({});
  });

  it('applies the one-way delay to other hosts and the round-trip delay to the control API', () => {
    const conditions = of({
      latencyMs: 20,
      jitterMs: 2,
      lossRate: 0.5,
      links: { byRole: { peer: { upBytesPerSecond: 5 } } },
    });
    const path = { delayMs: 20, jitterMs: 2, lossRate: 0.5 };
    expect(conditions.link).toEqual({ upBytesPerSecond: 5 });
    expect(pathsByRemote(conditions)).toEqual({
      'bootstrap-1': path,
      'bootstrap-2': path,
      'bootstrap-3': path,
      'peer-2': path,
      stranger: path,
      api: { delayMs: 40, jitterMs: 4, lossRate: 0.75 },
    });
  });

  it('groups remotes into one entry per region', () => {
    const regions = ['eu-central-1', 'us-east-1'] as const;
    const conditions = of({ latencyMs: { regions } }, 'peer-2');
    const [near, far] = [
      regionLatencyMs('us-east-1', 'us-east-1'),
      regionLatencyMs('us-east-1', 'eu-central-1'),
    ];
    expect(pathsByRemote(conditions)).toEqual({
      'bootstrap-1': { delayMs: far },
      'bootstrap-2': { delayMs: near },
      'bootstrap-3': { delayMs: far },
      'peer-1': { delayMs: far },
      api: { delayMs: far * 2 },
    });
    expect(conditions.paths!.length).toBeLessThanOrEqual(5);
  });

  it('combines with the conditions of faults', () => {
    const partition = ofFault(
      { kind: 'partition', nodes: ['peer-1'], from: ['peer-2'], way: 'both', forMs: 9 },
      'peer-1',
    );
    const whole = combineConditions([of({ latencyMs: 20 }), partition!]);
    expect(pathsByRemote(whole)['peer-2']).toEqual({ delayMs: 20, ...both });
    expect(pathsByRemote(whole)['bootstrap-1']).toEqual({ delayMs: 20 });
  });
});
