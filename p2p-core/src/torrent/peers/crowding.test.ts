import { expect, test } from 'vitest';
import { subnetOf } from '../../reputation/peer-name.ts';
import { Crowding } from './crowding.ts';

/** The peers connect in the given order. */
function crowdOf(hosts: string[], priorities: number[] = []) {
  const peers = hosts.map((host, at) => ({
    address: { host, port: 1 },
    unchokePriority: priorities[at] ?? 0,
    connectedMs: at,
    lastPayloadMs: at,
  }));
  return new Crowding(peers, subnetOf);
}

test.each([
  ['the newest stranger', [0, 0, 9], '10.6.6.2'],
  ['the lowest priority, if all have credit,', [1, 2, 3], '10.6.6.1'],
])('a newcomer replaces %s in the most crowded group', (_, priorities, host) => {
  const crowd = crowdOf(['10.6.6.1', '10.6.6.2', '10.6.6.3', '10.0.1.1'], priorities);
  expect(crowd.surplusFor('10.0.2.1')?.address.host).toBe(host);
});

test('a newcomer replaces nobody if its own group would become the largest', () => {
  const crowd = crowdOf(['10.6.6.1', '10.6.6.2', '10.0.1.1']);
  expect([crowd.surplusFor('10.6.6.3'), crowd.surplusFor('10.0.1.2')]).toEqual([undefined, undefined]);
});

test('one IPv6 machine cannot lock out its neighbours by using many addresses', () => {
  const crowd = crowdOf(['2001:db8:0:6::1', '2001:db8:0:6::2', '2001:db8:0:1::1']);
  expect(crowd.surplusFor('2001:db8:0:2::1')?.address.host).toBe('2001:db8:0:6::2');
});

test('a newcomer of higher canonical priority replaces only an idle stranger outside its own group', () => {
  const crowd = crowdOf(['10.0.1.1', '10.0.3.1', '10.0.2.1', '10.0.5.1'], [1]);
  const priorityOf = ({ host }: { host: string }) => Number(host.split('.')[2]);
  const leaving = (host: string, nowMs = 31_000) =>
    crowd.outrankedBy({ host, port: 1 }, priorityOf, nowMs)?.address.host;
  expect(leaving('10.0.4.1')).toBe('10.0.2.1');
  expect([leaving('10.0.4.1', 29_000), leaving('10.0.0.1'), leaving('10.0.5.2')]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
});
