import { expect, it } from 'vitest';
import { changeTags } from './tags.ts';

const full = (length: number) =>
  Object.fromEntries(Array.from({ length }, (_, at) => [`key${at}`, 'x'.repeat(1_024)]));

it('keeps, replaces and removes tags by name', () => {
  expect(changeTags({ a: '1', b: '2', c: '3' }, { b: '4', c: null }, 1)).toEqual({
    tags: { a: '1', b: '4' },
  });
  expect(changeTags({}, full(20), 50)).toEqual({ tags: full(20) });
});

it.each([
  ['must be a text', { port: 1 }],
  ['up to 1024 bytes', { key: 'é'.repeat(513) }],
  ['Name a tag', { 'peer id': 'a' }],
  ['at most 20', full(21)],
  ['Among 250 nodes', full(5)],
])('refuses tags with the advice "%s"', (advice, printed) => {
  expect(changeTags({}, printed, 250)).toEqual({ advice: expect.stringContaining(advice) });
});
