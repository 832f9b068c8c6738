/** Checks cost estimates against manual calculations, and checks that the price table is complete. */
import { ClusterSpec } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import type { Output } from '../../../basics/terminal/output.ts';
import { costOf, type DeploymentSize } from './cost.ts';
import { costLines, formatDollars, printCost } from './cost-table.ts';
import { deploymentSize } from './deployment-size.ts';
import { instancePricePerHour, knownInstanceTypes, type PriceTable, priceTable } from './price-table.ts';

/** Prices that are easy to add up. */
const plain: PriceTable = {
  compiled: '2026-01-01',
  currency: 'USD',
  source: 'made up',
  monthHours: 100,
  sizes: { small: 0.25, large: 1, xlarge: 2 },
  families: { t4g: ['small', 'large'], c7g: ['large', 'xlarge'] },
  regions: {
    'xx-test-1': {
      largePerHour: { t4g: 0.4, c7g: 1 },
      gp3PerGiBMonth: 0.1,
      dynamodbPerMillion: { writes: 10, reads: 1 },
      loadBalancerPerHour: 0.5,
      toInternetPerGB: 0.1,
    },
  },
  everywhere: {
    publicIpv4PerHour: 0.01,
    betweenZonesPerGB: 0.02,
    secretPerMonth: 0.5,
    monitoringPerMonth: 4,
    hostedZonePerMonth: 1,
    lambdaPerMillionCalls: 1,
    lambdaPerGBSecond: 0.001,
    buildPerMinute: 0.1,
  },
};

const size: DeploymentSize = {
  region: 'xx-test-1',
  hours: 10,
  controlInstanceType: 't4g.small',
  nodes: [
    { name: 'bootstrap', role: 'bootstrap', count: 3, instanceType: 't4g.large' },
    { name: 'others', role: 'peer', count: 6, instanceType: 'c7g.xlarge' },
  ],
  disks: [],
  volumeGiB: 20,
  zones: 3,
  leaseMs: 5_000,
  contentBytes: 0,
  loadBalancer: false,
};

const perHourOf = (changes: Partial<DeploymentSize>) =>
  Object.fromEntries(
    costOf(plain, { ...size, ...changes }).items.map(({ what, perHour }) => [what, perHour]),
  );

describe('costOf', () => {
  it('includes CPU credits and the addresses of a load balancer', () => {
    // On t4g, a CPU hour above the baseline costs 0.04. The control API can exceed its baseline by 2 × 80 %,
    // and each bootstrap node by 2 × 70 %.
    expect(costOf(plain, size).creditsPerHour).toBeCloseTo(0.04 * (1.6 + 3 * 1.4), 6);
    expect(perHourOf({ loadBalancer: true })['public IPv4 addresses']).toBeCloseTo(0.13, 6);
  });

  it('prices the spare Elastic IPs of an open swarm, and its traffic at all limits', () => {
    const fields = { peers: 2, uploadBytesPerSecond: 1e6, public: { from: ['anywhere'], elasticIps: 4 } };
    const { access } = deploymentSize(ClusterSpec.parse({ name: 'open', ...fields }), {
      region: 'xx-test-1',
    });
    expect(perHourOf({ access })['public IPv4 addresses']).toBeCloseTo(0.11, 6);
    // Each peer sends 1 MB/s of content and as much metadata. The DHT of each of the five nodes sends 256 KiB/s.
    const gigabytesPerDay = ((4e6 + 5 * 262_144) * 86_400) / 1e9;
    expect(costOf(plain, { ...size, access }).access).toEqual({
      elasticIps: 4,
      elasticIpsPerMonth: 4,
      perGB: 0.1,
      worstPerDay: expect.closeTo(gigabytesPerDay * 0.1, 5),
      hasUnlimitedNodes: false,
    });
  });

  it('prices each item by the hour', () => {
    expect(perHourOf({})).toEqual({
      'control API': 0.1,
      'bootstrap nodes': 1.2,
      'peer nodes': 12,
      // 30 GiB, and nine times 20 GiB, at 0.1 per GiB per 100 hours.
      'control API disk': 0.03,
      'node disks': 0.18,
      CloudWatch: 0.04,
      'public IPv4 addresses': 0.1,
      secrets: 0.01,
      'private hosted zone': 0.01,
      // Per hour: 360 heartbeat writes, 3 renewal writes in each of 720 lease periods, and 1,800 reads.
      'DynamoDB requests': 0.027,
      // Per hour: 72 Lambda calls, each taking 0.5 s with 0.5 GB of memory.
      'watchdog and reaper': 0.018072,
    });
  });

  it.each([
    ['a load balancer adds an item', { loadBalancer: true }, { 'load balancer': 0.5 }],
    ['each MiB/s above 125 costs extra', { volumeThroughput: 325 }, { 'node disks': 1.08 }],
    ['more than 750 MiB/s also needs more IOPS', { volumeThroughput: 850 }, { 'node disks': 3.6675 }],
    ['a longer lease is renewed less often', { leaseMs: 10_000 }, { 'DynamoDB requests': 0.0162 }],
  ])('%s', (_, changes, expected) => {
    expect(perHourOf(changes)).toMatchObject(expected);
  });

  it('omits roles without nodes', () => {
    const nodes = [{ name: 'others', role: 'peer', count: 0, instanceType: 't4g.large' }] as const;
    expect(perHourOf({ nodes })).not.toHaveProperty('peer nodes');
    expect(perHourOf({ nodes })).not.toHaveProperty('node disks');
  });

  it('has no build with a prebuilt image', () => {
    expect(costOf(plain, { ...size, isPrebuilt: true }).once).toEqual([]);
  });

  it('computes hourly, daily and total cost, including one-time costs', () => {
    const cost = costOf(plain, size);
    expect(cost.perHour).toBeCloseTo(13.715072, 9);
    expect(cost.perDay).toBeCloseTo(13.715072 * 24, 5);
    expect(cost.once).toEqual([{ what: 'image build', quantity: '5 min', amount: 0.5 }]);
    expect(cost.untilEnd).toBeCloseTo(137.15072 + 0.5, 6);
  });

  it.each([
    // Five leeches fetch 3 GB each, two thirds of it from other zones.
    [3, 3e9, 0.2],
    [1, 3e9, undefined],
    [2, 0, undefined],
  ])('with %i zones and %i bytes per peer, cross-zone traffic costs %s', (zones, contentBytes, amount) => {
    const crossing = costOf(plain, { ...size, zones, contentBytes }).once.find(({ what }) =>
      /zones/.test(what),
    );
    expect(crossing?.amount).toBe(amount);
  });

  it.each([
    ['a region', { region: 'xx-moon-1' }, /no region xx-moon-1\..*xx-test-1/],
    ['a family', { controlInstanceType: 'm5.large' }, /no instance type m5.large.*t4g.small, t4g.large, c7g/],
    ['a size', { controlInstanceType: 't4g.xlarge' }, /no instance type t4g.xlarge/],
    ['an empty type', { controlInstanceType: '' }, /no instance type/],
    ['an Object.prototype key', { controlInstanceType: 't4g.constructor' }, /no instance type/],
  ])('reports that %s has no price', (_, changes, message) => {
    expect(() => costOf(plain, { ...size, ...changes })).toThrow(message);
  });

  it('only warns about a missing price before a deployment', () => {
    const notes: string[] = [];
    const output = { note: (line: string) => void notes.push(line) } as Output;
    expect(printCost(output, { ...size, region: 'xx-moon-1' })).toBeUndefined();
    expect(notes).toEqual([expect.stringContaining('xx-moon-1')]);
  });
});

describe('deploymentSize', () => {
  const spec = ClusterSpec.parse({
    name: 'lab',
    peers: 7,
    placement: { instanceTypes: ['m7g.large', 't3.large'], zones: ['a', 'b'] },
  });

  it('takes counts, zones and the first instance type from the spec', () => {
    expect(deploymentSize(spec, { region: 'eu-west-1', hours: 2, contentBytes: 5 })).toMatchObject({
      hours: 2,
      nodes: [
        { role: 'bootstrap', count: 3, instanceType: 'm7g.large' },
        { role: 'index', count: 0 },
        { role: 'peer', count: 7, instanceType: 'm7g.large' },
      ],
      zones: 2,
      contentBytes: 5,
    });
  });

  it.each([
    ['arm64', 't4g.small'],
    ['x86_64', 't3.small'],
  ] as const)('defaults to small instances on %s: %s', (architecture, type) => {
    const size = deploymentSize(ClusterSpec.parse({ name: 'lab', index: 2 }), {
      region: 'eu-west-1',
      architecture,
    });
    expect(size.controlInstanceType).toBe(type);
    expect(size.nodes).toContainEqual({ name: 'index', role: 'index', count: 2, instanceType: type });
  });

  it('has a price for every default', () => {
    const cost = costOf(
      priceTable,
      deploymentSize(ClusterSpec.parse({ name: 'lab' }), { region: 'us-east-1' }),
    );
    expect(cost.untilEnd).toBeGreaterThan(1);
    expect(cost.untilEnd).toBeLessThan(5);
  });
});

describe('the built-in price table', () => {
  it.each(Object.keys(priceTable.regions))('has every type in %s', (region) => {
    for (const type of knownInstanceTypes(priceTable)) {
      // AWS has never offered this family in Stockholm.
      if (region === 'eu-north-1' && type.startsWith('t2.')) continue;
      expect(instancePricePerHour(priceTable, region, type), type).toBeGreaterThan(0.002);
    }
  });

  it.each([
    ['us-east-1', 't4g.small', 0.0168],
    ['us-west-2', 't3.micro', 0.0104],
    ['eu-central-1', 'm7g.2xlarge', 0.391],
    ['eu-west-1', 't4g.nano', 0.0046],
    ['ap-south-1', 't4g.xlarge', 0.0896],
  ])('in %s, %s costs %f per hour', (region, type, price) => {
    expect(instancePricePerHour(priceTable, region, type)).toBeCloseTo(price, 9);
  });
});

describe('formatting', () => {
  it.each([
    [0, '$0.000'],
    [0.0003, '<$0.001'],
    [0.0168, '$0.017'],
    [12.345, '$12.35'],
  ])('%f is %s', (amount, text) => {
    expect(formatDollars(amount)).toBe(text);
  });

  it('prints a row per item, then the total and the date of the prices', () => {
    const lines = costLines(costOf(plain, size), plain);
    expect(lines[0]).toMatch(/PER HOUR +PER DAY +TOTAL \(10 H\)/);
    expect(lines[3]).toMatch(/^peer nodes +6 × c7g.xlarge +\$12.00 +\$288.00 +\$120.00$/);
    expect(lines.at(-3)).toMatch(/^total +\$13.72 +\$329.16 +\$137.65$/);
    expect(lines.at(-1)).toBe('made up (2026-01-01)');
  });
});

it('counts the disks of programs, also after the expiry', () => {
  const groups = {
    db: { count: 3, command: 'etcd', disk: '50GiB' },
    web: { command: 'nginx' },
    cache: { command: 'memcached', disk: 'none' },
  };
  const spec = ClusterSpec.parse({ name: 'lab', groups });
  const { disks } = deploymentSize(spec, { region: 'eu-north-1', hours: 10 });
  const cost = costOf(plain, { ...size, disks });
  // 160 GiB at $0.10 for a month of 100 hours.
  expect(cost.perHour - costOf(plain, size).perHour).toBeCloseTo(0.16);
  expect(costLines(cost, plain).join()).toContain('They cost $16.00 per month until you delete them.');
});

it('prices a group with its own instance type, also the nodes that join it later', () => {
  const groups = { big: { count: 1, instanceTypes: ['c7g.xlarge', 't4g.large'] }, small: { count: 2 } };
  const spec = ClusterSpec.parse({ name: 'lab', bootstrap: 1, peers: 4, groups });
  const { items } = costOf(plain, deploymentSize(spec, { ...size, architecture: 'arm64', joining: ['big'] }));
  expect(items.filter(({ what }) => what.endsWith(' nodes'))).toMatchObject([
    { what: 'bootstrap nodes', quantity: '1 × t4g.small' },
    { what: 'big nodes', quantity: '2 × c7g.xlarge', perHour: 4 },
    { what: 'small nodes', quantity: '2 × t4g.small' },
    { what: 'peer nodes', quantity: '1 × t4g.small' },
  ]);
});
