import { describe, expect, it } from 'vitest';
import { Groups } from '../cluster/group-spec.ts';
import { type Member, memberNamed } from '../cluster/layout.ts';
import { plannedMembers } from '../scenario/timeline.ts';
import { controlApiMember, latencyBetweenMs, linkOf, NetworkSpec, regionOf } from './network.ts';
import { regionLatencyMs } from './region-latencies.ts';

const cluster = { peers: 20 };
const slots = Array.from({ length: 20 }, (_, index) => memberNamed(`peer-${index + 1}`));

describe('a network spec', () => {
  it('defaults to no latency and no limits', () => {
    expect(NetworkSpec.parse({})).toEqual({ latencyMs: 0 });
  });

  it.each([
    { latencyMs: -1 },
    { latencyMs: { minMs: 5, maxMs: 4 } },
    { latencyMs: { regions: [] } },
    { latencyMs: { regions: ['mars-north-1'] } },
    { latencyMs: { regions: ['us-east-1', 'us-east-1'] } },
    { latencyMs: { regions: ['us-east-1'], weights: { 'eu-west-1': 2 } } },
    { lossRate: 1.1 },
    { links: { byRole: { king: {} } } },
    { links: { bySlot: { king: {} } } },
    { links: { default: { upBytesPerSecond: 0 } } },
  ])('rejects %j', (spec) => {
    expect(NetworkSpec.safeParse(spec).success).toBe(false);
  });
});

describe('latencyBetweenMs', () => {
  it('assigns each pair its own stable, symmetric latency within the range', () => {
    const network = NetworkSpec.parse({ latencyMs: { minMs: 10, maxMs: 50 } });
    const drawn = slots.flatMap((one) =>
      slots.map((other) => latencyBetweenMs(network, cluster, one, other)),
    );
    expect(Math.min(...drawn)).toBeGreaterThanOrEqual(10);
    expect(Math.max(...drawn)).toBeLessThan(50);
    const mean = drawn.reduce((total, ms) => total + ms, 0) / drawn.length;
    expect(mean).toBeGreaterThan(28);
    expect(mean).toBeLessThan(32);
    expect(new Set(drawn).size).toBe((slots.length * (slots.length + 1)) / 2);
    // This value must not change, or earlier runs could not be reproduced.
    expect(latencyBetweenMs(network, cluster, memberNamed('peer-1'), controlApiMember)).toBeCloseTo(
      35.8243,
      4,
    );
  });

  it('assigns slots to regions in turn and the control API to the first region', () => {
    const regions = ['eu-central-1', 'us-east-1', 'ap-south-1'] as const;
    const network = NetworkSpec.parse({ latencyMs: { regions: [...regions] } });
    expect(
      [...['bootstrap-1', 'peer-2', 'peer-3', 'peer-4'].map(memberNamed), controlApiMember].map((n) =>
        regionOf({ regions: [...regions] }, cluster, n),
      ),
    ).toEqual(['eu-central-1', 'us-east-1', 'ap-south-1', 'eu-central-1', 'eu-central-1']);
    expect(latencyBetweenMs(network, cluster, memberNamed('peer-2'), controlApiMember)).toBe(
      regionLatencyMs('us-east-1', 'eu-central-1'),
    );
  });
});

it('chooses a link by slot, then role, then default', () => {
  const network = NetworkSpec.parse({
    links: {
      default: { upBytesPerSecond: 1 },
      byRole: { bootstrap: { upBytesPerSecond: 2 } },
      bySlot: { 'bootstrap-2': { upBytesPerSecond: 3 } },
    },
  });
  expect(linkOf(network, memberNamed('peer-1'))?.upBytesPerSecond).toBe(1);
  expect(linkOf(network, memberNamed('bootstrap-1'))?.upBytesPerSecond).toBe(2);
  expect(linkOf(network, memberNamed('bootstrap-2'))?.upBytesPerSecond).toBe(3);
  expect(linkOf(NetworkSpec.parse({}), memberNamed('peer-1'))).toBeUndefined();
});

describe.each([{}, { command: 'app' }])('groups with %j', (kind) => {
  const groups = Groups.parse({
    far: { count: 8, region: 'sa-east-1', ...kind },
    fast: { count: 8, ...kind },
    constructor: { count: 4, ...kind },
  });
  const grouped = { peers: 'command' in kind ? 4 : 24, groups };
  const timeline = [{ atMs: 0, churn: { forMs: 240, arriveEveryMs: 10 } }];
  const members = plannedMembers({ cluster: grouped, timeline }).filter(({ group }) => group !== 'bootstrap');
  /** Counts the nodes by group and value. Half of them have joined later. */
  function tally(read: (node: Member) => unknown) {
    const keys = members.map((node) => `${node.group} ${read(node)}`);
    return Object.fromEntries(keys.map((key) => [key, keys.filter((each) => each === key).length]));
  }

  it('stay in their region, or are spread by the weights', () => {
    expect(
      tally((node) =>
        regionOf({ regions: ['eu-west-1', 'us-east-1'], weights: { 'us-east-1': 7 } }, grouped, node),
      ),
    ).toEqual({
      'far sa-east-1': 16,
      'fast us-east-1': 14,
      'fast eu-west-1': 2,
      'constructor us-east-1': 7,
      'constructor eu-west-1': 1,
      'others us-east-1': 7,
      'others eu-west-1': 1,
    });
  });

  it('get the link of their group before that of their role', () => {
    const up = (upBytesPerSecond: number) => ({ upBytesPerSecond });
    const network = NetworkSpec.parse({
      links: {
        byRole: { peer: up(1), program: up(1) },
        byGroup: { fast: up(2), others: up(3) },
        bySlot: { 'peer-1': up(4) },
      },
    });
    expect(tally((node) => linkOf(network, node)?.upBytesPerSecond)).toEqual({
      'far 1': 16,
      'constructor 1': 8,
      'fast 2': 16,
      'others 3': 7,
      'others 4': 1,
    });
  });
});
