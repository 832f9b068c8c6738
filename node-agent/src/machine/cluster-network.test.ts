import { spareAddress } from '@skep/host';
import { expect, it } from 'vitest';
import { clusterAddressGroups } from './cluster-network.ts';

const partiesAmong = (ownHost: string, hosts: string[]) =>
  new Set(hosts.map(clusterAddressGroups(ownHost))).size;

it.each(['127.77', '10.83', '172.20', '192.168', '100.64'])(
  'counts 10,000 nodes in %s separately',
  (network) => {
    const hosts = Array.from({ length: 10_000 }, (_, at) => `${network}.${at >> 8}.${at & 255}`);
    expect(partiesAmong(hosts[5]!, hosts)).toBe(10_000);
  },
);

it.each(['127.77.0.2', '10.1.0.1'])(
  'at %s, counts the identities of an attacker by their subnets',
  (ownHost) => {
    const identities = Array.from({ length: 100 }, (_, at) => spareAddress(ownHost, at % 2, at >> 1));
    expect(partiesAmong(ownHost, identities)).toBe(2);
  },
);

it.each(['10.83.0.4', '50.0.0.9'])('at %s, counts strangers by their subnets', (ownHost) => {
  expect(partiesAmong(ownHost, ['50.0.0.1', '50.0.0.2', '2001:db8::1', '2001:db8:0:1::1'])).toBe(2);
});
