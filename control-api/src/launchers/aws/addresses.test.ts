import { expect, it } from 'vitest';
import { createVirtualHost } from '../../testing/virtual-host.ts';
import { AwsAddresses, freeAddresses } from './addresses.ts';

const a = { subnetId: 'subnet-a', zone: 'a', cidr: '10.0.0.0/28' };
const b = { subnetId: 'subnet-b', zone: 'b', cidr: '10.0.1.0/28' };
const c = { subnetId: 'subnet-c', zone: 'c', cidr: '10.0.2.0/24' };

it.each([
  ['spreads addresses over the subnets', [a, b, c], 4, [], ['10.0.0.4', '10.0.1.4', '10.0.2.4', '10.0.0.5']],
  ['skips addresses that are taken', [a], 2, ['10.0.0.4', '10.0.0.6'], ['10.0.0.5', '10.0.0.7']],
  ['prefers the subnet with the fewest slots', [a, b], 2, ['10.0.0.4', '10.0.0.5'], ['10.0.1.4', '10.0.1.5']],
  ['ignores taken addresses outside the subnets', [a], 1, ['192.168.0.4'], ['10.0.0.4']],
  [
    'uses all addresses of a small subnet alongside a larger one',
    [{ ...a, cidr: '10.0.0.0/29' }, b],
    5,
    [],
    ['10.0.0.4', '10.0.1.4', '10.0.0.5', '10.0.1.5', '10.0.0.6'],
  ],
  [
    'allocates the last free address',
    [{ ...a, cidr: '10.0.0.0/29' }],
    3,
    [],
    ['10.0.0.4', '10.0.0.5', '10.0.0.6'],
  ],
  ['returns undefined if too few addresses are free', [{ ...a, cidr: '10.0.0.0/29' }], 4, [], undefined],
])('%s', (_, subnets, count, taken, found) => {
  expect(freeAddresses(subnets, Array(count).fill({}), new Set(taken))).toEqual(found);
});

it.each([
  ['in the requested zones', ['c', 'a', 'c', undefined], ['10.0.2.4', '10.0.0.4', '10.0.2.5', '10.0.1.4']],
  ['in another zone if the requested zone does not exist', ['z', 'b'], ['10.0.0.4', '10.0.1.4']],
])('allocates addresses %s', (_, zones, found) => {
  expect(
    freeAddresses(
      [a, b, c],
      zones.map((zone) => ({ group: 'index', zones: zone ? [zone] : undefined })),
      new Set(),
    ),
  ).toEqual(found);
});

it('uses another zone if the requested zone is full', () => {
  const small = { ...a, cidr: '10.0.0.0/29' };
  const found = freeAddresses([small, b], Array(4).fill({ zones: ['a'] }), new Set());
  expect(found).toEqual(['10.0.0.4', '10.0.0.5', '10.0.0.6', '10.0.1.4']);
});

it('spreads each group over the zones, also if the slots of two groups alternate', () => {
  const slots = ['db', 'web', 'db', 'web'].map((group) => ({ group, groupHosts: [] }));
  const zones = freeAddresses([a, b], slots, new Set())!.map((address) => address.split('.')[2]);
  expect(zones).toEqual(['0', '1', '1', '0']);
});

it('adds a slot to the zone that lacks its group, even if that zone is the fullest', () => {
  const hosts = ['10.0.0.4', '10.0.2.4'];
  const taken = new Set([...hosts, '10.0.1.4', '10.0.1.5']);
  expect(freeAddresses([a, b, c], [{ group: 'db', groupHosts: hosts }], taken)).toEqual(['10.0.1.6']);
});

it('reserves allocated addresses for one minute', async () => {
  const { host, advance } = createVirtualHost();
  const addresses = new AwsAddresses(host, { subnets: [a] });
  const hosts = (count: number) =>
    addresses.allocate(Array(count).fill({}), []).map(({ listen }) => listen.host);
  expect(hosts(6)).toHaveLength(6);
  expect(new Set([...hosts(5)]).has('10.0.0.4')).toBe(false);
  expect(() => hosts(1)).toThrow(/the subnets 10.0.0.0\/28 have too few free addresses \(1 needed\)/);
  await advance(60_000);
  expect(hosts(1)).toEqual(['10.0.0.4']);
});
