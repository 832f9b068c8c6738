import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { DockerAddresses, type DockerAddressOptions, overlap, subnetOf } from './addresses.ts';

const byte = fc.nat(255);
const address = fc.tuple(byte, byte, byte, byte).map((bytes) => bytes.join('.'));

describe('subnets', () => {
  it('are derived from any of their addresses', () => {
    const subnet = { cidr: '10.64.4.0/22', gateway: '10.64.4.1', dynamicRange: '10.64.7.192/26' };
    for (const host of ['10.64.4.0', '10.64.4.2', '10.64.7.255']) expect(subnetOf(host)).toEqual(subnet);
    expect(subnetOf('10.64.8.0').cidr).toBe('10.64.8.0/22');
  });

  it('overlap if they share an address', () => {
    expect(overlap('10.0.0.0/8', '10.64.4.0/22')).toBe(true);
    expect(overlap('10.64.4.0/22', '10.64.8.0/22')).toBe(false);
    expect(overlap('10.64.7.255/32', '10.64.4.0/22')).toBe(true);
    expect(overlap('0.0.0.0/0', '255.255.255.255/32')).toBe(true);
    fc.assert(
      fc.property(address, address, (one, other) => {
        const [a, b] = [subnetOf(one), subnetOf(other)];
        expect(overlap(a.cidr, b.cidr)).toBe(a.cidr === b.cidr);
        expect(overlap(a.cidr, `${one}/32`)).toBe(true);
        expect(overlap(a.dynamicRange, a.cidr)).toBe(true);
      }),
    );
  });
});

describe('DockerAddresses', () => {
  let nowMs = 0;
  const clock = { now: () => nowMs } as ConstructorParameters<typeof DockerAddresses>[0]['clock'];
  const random = {
    float: () => 0,
    bytes: (length: number) => new Uint8Array(length),
  } as ConstructorParameters<typeof DockerAddresses>[0]['random'];
  const make = (options: Partial<DockerAddressOptions> = {}) =>
    new DockerAddresses({ clock, random }, { inUse: async () => [], ownSubnets: async () => [], ...options });
  const ofDisk = async () => ['10.99.4.0/22'];
  const hostsOf = (given: readonly { listen: { host: string } }[]) => given.map(({ listen }) => listen.host);

  it('avoids ranges that are in use and the subnets of other clusters', async () => {
    const addresses = make({ inUse: async () => ['10.64.0.0/23', '10.64.9.9/32'] });
    expect(hostsOf(await addresses.allocate(2, [], { clusterUid: 'a' }))).toEqual(['10.64.4.2', '10.64.4.3']);
    expect(hostsOf(await addresses.allocate(1, [], { clusterUid: 'b' }))).toEqual(['10.64.12.2']);
  });

  it('allocates in the cluster’s existing subnet and reserves addresses for one minute', async () => {
    const addresses = make();
    const existing = { clusterUid: 'a', clusterHost: '10.99.4.200' };
    const first = await addresses.allocate(2, [], existing);
    expect(hostsOf(first)).toEqual(['10.99.4.2', '10.99.4.3']);
    const [second, third] = await Promise.all([
      addresses.allocate(1, first, existing),
      addresses.allocate(1, first, existing),
    ]);
    expect(hostsOf([...second, ...third])).toEqual(['10.99.4.4', '10.99.4.5']);
    nowMs += 60_000;
    expect(hostsOf(await addresses.allocate(2, first, existing))).toEqual(['10.99.4.4', '10.99.4.5']);
  });

  it.each([
    ['is free', {}, ['10.99.4.3', '10.99.4.2']],
    [
      'has only the network of a lost cluster',
      { inUse: ofDisk, ownSubnets: ofDisk },
      ['10.99.4.3', '10.99.4.2'],
    ],
    ['belongs to somebody else', { inUse: ofDisk }, ['10.64.0.2', '10.64.0.3']],
  ])('chooses for a node with an earlier disk whose subnet %s', async (_, options, hosts) => {
    const slot = { role: 'program', group: 'db' } as const;
    const slots = [slot, { ...slot, disk: { address: { host: '10.99.4.2', port: 6881 } } }];
    const given = await make(options).allocate(2, [], { clusterUid: 'a', slots, diskHosts: ['10.99.4.2'] });
    expect(hostsOf(given)).toEqual(hosts);
  });

  it('rejects if the subnet is full or no subnet is free', async () => {
    const addresses = make();
    expect(await addresses.allocate(958, [], { clusterUid: 'a' })).toHaveLength(958);
    await expect(addresses.allocate(1, [], { clusterUid: 'a' })).rejects.toMatchObject({
      code: 'no-free-address',
    });
    const none = make({ inUse: async () => ['10.0.0.0/8'] });
    await expect(none.allocate(1, [], { clusterUid: 'a' })).rejects.toThrow(
      'remove Docker networks that are not needed',
    );
  });
});
