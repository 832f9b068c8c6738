import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { TorrentInfo } from '../../metainfo/index.ts';
import { Suggestions } from './suggestions.ts';

/** Each piece has three blocks of one byte. */
const blockAt = (begin: number) => ({ index: 0, begin, length: 1 });

function seedOf(pieceCount: number, startFraction = 0) {
  const had = new Array<number>(pieceCount).fill(0);
  const suggestions = new Suggestions<string>({
    info: { pieceCount, pieceLength: 3, length: 3 * pieceCount } as TorrentInfo,
    availability: (index) => had[index]!,
    startFraction,
  });
  return { had, suggestions };
}

describe('Suggestions', () => {
  test('suggests each piece to one peer, up to the requested number', () => {
    const { suggestions } = seedOf(6);
    expect(suggestions.advise('a', 2, 0)).toEqual([0, 1]);
    expect(suggestions.advise('b', 2, 0)).toEqual([2, 3]);
    expect(suggestions.advise('a', 2, 0)).toEqual([]);
    suggestions.asked('a', 0);
    expect(suggestions.advise('a', 2, 0)).toEqual([4]);
  });

  test('skips pieces that a leech already has', () => {
    const { had, suggestions } = seedOf(3, 0.5);
    had[1] = 1;
    expect(suggestions.advise('a', 5, 0)).toEqual([2, 0]);
    had.fill(1);
    expect(suggestions.advise('b', 5, 0)).toEqual([]);
  });

  test('reassigns the pieces of a dropped peer', () => {
    const { suggestions } = seedOf(2);
    expect(suggestions.advise('a', 5, 0)).toEqual([0, 1]);
    suggestions.asked('a', 0);
    expect(suggestions.advise('b', 1, 0)).toEqual([]);
    suggestions.drop('a');
    expect(suggestions.advise('b', 1, 0)).toEqual([0]);
  });

  test('moves suggestions from a peer that is behind to one that has none', () => {
    const { suggestions } = seedOf(4);
    suggestions.advise('a', 4, 0);
    expect(suggestions.advise('b', 4, 0)).toEqual([3, 2]);
  });

  test('waits 10 s for the `have` of a piece that it has sent', () => {
    const { suggestions } = seedOf(1);
    suggestions.sent('a', blockAt(0), 0);
    expect(suggestions.advise('a', 1, 9_000)).toEqual([]);
    suggestions.renew(11_000);
    expect(suggestions.advise('a', 1, 11_000)).toEqual([0]);
  });

  test.each([
    ['while the first is on its way', [0], 0, 4_999, true],
    ['not after the first receiver has stopped', [0], 0, 5_000, false],
    ['not after the first was sent', [0, 1, 2], 0, 0, false],
    ['not if a leech has the piece', [0], 1, 0, false],
    ['not if the first receiver has another source', [0, 2], 0, 0, false],
  ])('a second copy of a piece waits %s', (_, sent, copies, nowMs, waits) => {
    const { had, suggestions } = seedOf(1);
    had[0] = copies;
    for (const begin of sent) suggestions.sent('a', blockAt(begin), 0);
    suggestions.renew(nowMs);
    expect(suggestions.slowsFirstCopy('b', 0)).toBe(waits);
    expect(suggestions.slowsFirstCopy('a', 0)).toBe(false);
  });

  test('after `renew`, suggests a piece that no leech has any more', () => {
    const { had, suggestions } = seedOf(2);
    had.fill(1);
    expect(suggestions.advise('a', 1, 0)).toEqual([]);
    had[1] = 0;
    expect(suggestions.advise('a', 1, 0)).toEqual([]);
    suggestions.renew(0);
    expect(suggestions.advise('a', 1, 0)).toEqual([1]);
  });
});

test('suggests no piece twice while others are left', () => {
  const peer = fc.constantFrom('a', 'b', 'c');
  const step = fc.oneof(
    fc.record({ do: fc.constant('advise' as const), peer, ahead: fc.nat(4) }),
    fc.record({ do: fc.constant('asked' as const), peer, index: fc.nat(9) }),
    fc.record({ do: fc.constant('drop' as const), peer }),
    fc.record({ do: fc.constant('has' as const), index: fc.nat(9) }),
  );
  fc.assert(
    fc.property(
      fc.array(step, { maxLength: 60 }),
      fc.double({ min: 0, max: 0.99, noNaN: true }),
      (steps, startFraction) => {
        const { had, suggestions } = seedOf(300, startFraction);
        const owner = new Map<number, string>();
        for (const each of steps) {
          if (each.do === 'has') had[each.index] = 1;
          else if (each.do === 'asked') suggestions.asked(each.peer, each.index);
          else if (each.do === 'drop') {
            suggestions.drop(each.peer);
            for (const [index, of] of owner) if (of === each.peer) owner.delete(index);
          } else {
            for (const index of suggestions.advise(each.peer, each.ahead, 0)) {
              expect(had[index]).toBe(0);
              expect(owner.has(index)).toBe(false);
              owner.set(index, each.peer);
            }
          }
        }
      },
    ),
  );
});
