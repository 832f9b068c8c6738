import fc from 'fast-check';
import { expect, it } from 'vitest';
import { decodePieceMap, encodePieceMap } from './piece-map.ts';
import { PieceMap } from './swarm-detail.ts';

it('keeps every piece of a small torrent', () => {
  fc.assert(
    fc.property(fc.array(fc.boolean(), { maxLength: 100 }), (flags) => {
      expect(decodePieceMap(encodePieceMap(flags.length, (index) => flags[index]!))).toEqual(flags);
    }),
  );
});

it.each([0, 2_500, 4_999])('shows missing piece %d of a large torrent as one cleared bit', (missing) => {
  const map = PieceMap.parse(encodePieceMap(5_000, (index) => index !== missing));
  expect(decodePieceMap(map).filter((has) => !has)).toHaveLength(1);
});
