import { expect, test } from 'vitest';
import { PiecePool } from './buffers.ts';

const MIB = 2 ** 20;

test('bursts of pieces of different sizes reuse the same memory', () => {
  const pool = new PiecePool(256 * 2 ** 20);
  const memories = new Set<ArrayBufferLike>();
  for (const length of [MIB, 2 * MIB, 3 * MIB - 1, MIB]) {
    const pieces = Array.from({ length: (192 * MIB) / length }, () => pool.allocate(length));
    for (const piece of pieces) memories.add(piece.bytes.buffer);
    for (const piece of pieces) piece.release();
  }
  expect([...memories].reduce((sum, { byteLength }) => sum + byteLength, 0)).toBeLessThanOrEqual(256 * MIB);
});

test('pieces never overlap, even beyond the arena', () => {
  const pool = new PiecePool(256 * 2 ** 20);
  const gap = pool.allocate(20_000);
  const first = pool.allocate(1);
  gap.release();
  const lengths = [40_000, 16_385, 200 * MIB, 200 * MIB, 1];
  const views = [first, ...lengths.map((length) => pool.allocate(length))].map(({ bytes }) => bytes);
  for (const one of views)
    for (const other of views)
      if (one !== other && one.buffer === other.buffer && one.byteOffset <= other.byteOffset)
        expect(one.byteOffset + one.length).toBeLessThanOrEqual(other.byteOffset);
});
