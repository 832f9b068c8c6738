import type { PieceChoice } from '@skep/p2p-core';
import { expect, test } from 'vitest';
import textbook from './textbook.ts';

/** A choice between the `started` pieces and one new piece. As many leeches have a piece as its index says. */
const choiceFrom = (source: 'seed' | 'leech', started: number[], rarest?: number) =>
  ({
    isFromSeed: source === 'seed',
    haveCount: 1,
    started: () => [...started],
    rarest: () => rarest,
    availability: (index: number) => index,
    random: () => 0,
  }) as PieceChoice;

test('asks a seed for a rarer piece instead of one that was started at a leech', () => {
  const { pickPiece } = textbook();
  expect(pickPiece!(choiceFrom('leech', [], 5))).toBe(5);
  expect(pickPiece!(choiceFrom('seed', [5], 1))).toBe(1);
});

test('finishes a piece that was started at a seed, from any peer', () => {
  const { pickPiece } = textbook();
  expect(pickPiece!(choiceFrom('seed', [], 5))).toBe(5);
  expect(pickPiece!(choiceFrom('seed', [3, 5], 1))).toBe(5);
  expect(pickPiece!(choiceFrom('leech', [5], 1))).toBe(5);
});

test('asks a seed for a piece that was started at a leech, if no other is rarer', () => {
  expect(textbook().pickPiece!(choiceFrom('seed', [2], 5))).toBe(2);
  expect(textbook().pickPiece!(choiceFrom('seed', [2]))).toBe(2);
});

test('finishes the rarest of the started pieces first', () => {
  expect(textbook().pickPiece!(choiceFrom('leech', [5, 2, 3], 1))).toBe(2);
});
