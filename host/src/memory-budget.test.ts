import { expect, test } from 'vitest';
import { PieceBudget } from '../../p2p-core/src/torrent/download/piece-budget.ts';
import { memoryBudget } from './memory-budget.ts';

const MiB = 2 ** 20;

test.each([256, 512, 4_096])('the buffers of a node with %i MiB take less than two thirds of it', (size) => {
  const { pieceBytes, metadataBytes, earlyClaimBytes, tcpBytes, utpBytes, readBufferBytes } = memoryBudget(
    size * MiB,
  );
  const total = pieceBytes + metadataBytes + earlyClaimBytes + tcpBytes + utpBytes + readBufferBytes;
  expect(total).toBeGreaterThan((size * MiB) / 3);
  expect(total).toBeLessThan((size * MiB * 2) / 3);
});

test.each([
  { memory: 512, piece: 16, pieces: 6 },
  { memory: 512, piece: 256, pieces: 1 },
  { memory: 96, piece: 16, pieces: 3 },
])(
  'with $memory MiB, one torrent fetches $pieces pieces of $piece MiB at a time',
  ({ memory, piece, pieces }) => {
    const budget = new PieceBudget(memoryBudget(memory * MiB).pieceBytes);
    const torrent = { bufferedPieces: 0, bufferedBytes: 0, evictIdle: () => false };
    while (budget.makeRoomFor(torrent)) torrent.bufferedBytes = ++torrent.bufferedPieces * piece * MiB;
    expect(torrent.bufferedPieces).toBe(pieces);
  },
);
