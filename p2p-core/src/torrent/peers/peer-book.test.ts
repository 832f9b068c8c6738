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

test('our own address is never tried', () => {
  const book = new PeerBook();
  book.avoid({ host: '10.0.0.1', port: 1 });
  expect(book.add({ host: '10.0.0.1', port: 1 })).toBe(false);
});

test('calls peers with fewer failures first, and then those of higher canonical priority', () => {
  const book = new PeerBook(({ port }) => port);
  for (const port of [1, 3, 4, 2]) book.add({ host: '10.0.0.1', port });
  book.ended({ host: '10.0.0.1', port: 4 }, { failure: 'refused', isSeed: false }, 0, 0);
  expect(book.take(2, false, 60_000, () => true).map(({ port }) => port)).toEqual([3, 2]);
});

test('shrinks to its share of the node’s addresses when it learns another', () => {
  let share = 300;
  const book = new PeerBook(undefined, () => share);
  for (let port = 1; port <= 400; port++) book.add({ host: '10.0.0.1', port });
  expect(book.size).toBe(300);
  share = 100;
  book.add({ host: '10.0.0.2', port: 1 });
  expect(book.size).toBe(100);
});
