import { expect, test } from 'vitest';
import { PeerBook } from './peer-book.ts';

test('counts addresses by their last failure', () => {
  const book = new PeerBook();
  const at = (port: number) => ({ host: '127.0.0.1', port });
  const end = (port: number, failure?: 'refused' | 'timeout') =>
    book.ended(at(port), { failure, isSeed: false }, 0, 0);
  for (const port of [1, 2, 3, 4]) book.add(at(port));
  end(1, 'refused');
  end(1, 'refused');
  end(2, 'refused');
  end(3, 'timeout');
  expect(book.countFailed()).toEqual({ refused: 2, timeout: 1 });
  book.connected(at(1));
  end(2);
  expect(book.countFailed()).toEqual({ timeout: 1 });
});

test('retries a banned peer after a growing delay', () => {
  const book = new PeerBook();
  const address = { host: '10.0.0.1', port: 1 };
  book.add(address);
  const taken = (nowMs: number) => book.take(1, false, nowMs).length > 0;
  const ban = (nowMs: number) => {
    book.ban(address, 'id', nowMs);
    book.ended(address, { failure: undefined, isSeed: true }, nowMs, 0);
  };
  ban(0);
  // A second corrupt piece on the same connection does not extend the ban.
  ban(1);
  expect(book.isBanned({ host: '10.0.0.1', port: 2 }, 1_999, 'id')).toBe(true);
  // The ban does not affect peers that share only the host or only the peer id.
  expect(book.isBanned({ host: '10.0.0.1', port: 2 }, 1_999, 'other')).toBe(false);
  expect(book.isBanned({ host: '10.0.0.2', port: 1 }, 1_999, 'id')).toBe(false);
  expect(book.countBanned(1_999)).toBe(1);
  expect(taken(1_999)).toBe(false);
  expect(taken(2_000)).toBe(true);
  ban(2_000);
  expect(taken(9_999)).toBe(false);
  expect(taken(10_000)).toBe(true);
  // Bans last at most 15 s while few peers are known.
  for (let nowMs = 10_000; nowMs <= 55_000; nowMs += 15_000) ban(nowMs);
  expect(taken(69_999)).toBe(false);
  expect(taken(70_000)).toBe(true);
});

test('our own address is never tried', () => {
  const book = new PeerBook();
  book.avoid({ host: '10.0.0.1', port: 1 });
  expect(book.add({ host: '10.0.0.1', port: 1 })).toBe(false);
});
