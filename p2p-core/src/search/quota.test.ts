import type { Clock } from '@skep/host';
import { expect, it } from 'vitest';
import { Quota } from './quota.ts';

function start() {
  const time = { nowMs: 0 };
  const quota = new Quota({ now: () => time.nowMs } as Clock);
  quota.exempt = new Set(['10.0.0.9']);
  const isAccepted = (ip: string, body = Promise.resolve(new Uint8Array(1))) =>
    quota
      .run(
        ip,
        () => body,
        async () => {},
      )
      .then(
        () => true,
        () => false,
      );
  return { time, isAccepted };
}

it.each([
  ['10.0.0.1', '10.0.0.2', '10.0.1.1', 1_000, 1],
  ['2001:db8:1::1', '2001:db8:1:2::1', '2001:db8:2::1', 16, 4 * 2 ** 20],
])('%s shares its daily limit with %s, but not with %s', async (ip, neighbour, other, count, bytes) => {
  const { time, isAccepted } = start();
  const body = Promise.resolve(new Uint8Array(bytes));
  for (let at = 0; at < count; at++) expect(await isAccepted(ip, body)).toBe(true);
  expect([await isAccepted(neighbour), await isAccepted(other), await isAccepted('10.0.0.9')]).toEqual([
    false,
    true,
    true,
  ]);
  time.nowMs = 24 * 3_600_000;
  expect(await isAccepted(ip)).toBe(true);
});

it('stalled uploads leave room for other groups, and always for exempt addresses', async () => {
  const { isAccepted } = start();
  const never = new Promise<never>(() => {});
  for (let at = 0; at < 100; at++) void isAccepted('10.1.0.1', never);
  expect([await isAccepted('10.1.0.1'), await isAccepted('10.2.0.1')]).toEqual([false, true]);
  for (let at = 0; at < 100; at++) void isAccepted(`10.3.${at}.1`, never);
  expect([await isAccepted('10.2.0.1'), await isAccepted('10.0.0.9')]).toEqual([false, true]);
});

it('gives each exempt address of one subnet its own limit for foreign torrents', () => {
  const quota = new Quota({ now: () => 0 } as Clock);
  quota.exempt = new Set(['10.0.0.8', '10.0.0.9']);
  quota.exemptTorrents = new Set();
  const admit = (ip: string) => quota.admit(ip, new Uint8Array(20), 1);
  for (let at = 0; at < 1_000; at++) admit('10.0.0.8');
  expect(() => admit('10.0.0.8')).toThrow('too much today');
  expect(() => admit('10.0.0.9')).not.toThrow();
});
