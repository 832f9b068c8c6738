import { createHash } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { METADATA_PIECE_LENGTH, MetadataExchange } from './metadata-exchange.ts';

const info = Uint8Array.from({ length: 3 * METADATA_PIECE_LENGTH + 100 }, (_, i) => (i * 31) & 0xff);
const sha1 = (bytes: Uint8Array) => new Uint8Array(createHash('sha1').update(bytes).digest());
const pieceOf = (bytes: Uint8Array, piece: number) =>
  bytes.subarray(piece * METADATA_PIECE_LENGTH, (piece + 1) * METADATA_PIECE_LENGTH);

function make() {
  const compute = { hash: (_: string, bytes: Uint8Array) => sha1(bytes), hmacSha256: sha1, parallelism: 1 };
  return new MetadataExchange<string>({ compute }, sha1(info));
}

/** Responds to each request with the peer's `bytes`. Returns the first outcome other than `more`. */
function answer(exchange: MetadataExchange<string>, bytes: (peer: string) => Uint8Array, nowMs = 0) {
  for (let requests = exchange.requests(nowMs); requests.length > 0; requests = exchange.requests(nowMs)) {
    for (const { peer, piece } of requests) {
      const outcome = exchange.data(peer, piece, pieceOf(bytes(peer), piece));
      if (outcome.type !== 'more') return outcome;
    }
  }
  return undefined;
}

describe('fetching metadata', () => {
  test('requests each piece from one peer at a time', () => {
    const exchange = make();
    exchange.addPeer('a', info.length);
    const first = exchange.requests(0);
    exchange.addPeer('b', info.length);
    expect(first.map(({ piece }) => piece)).toEqual([0, 1, 2, 3]);
    expect(exchange.requests(0)).toEqual([]);
    exchange.rejected('a', 2, 0);
    expect(exchange.requests(0)).toEqual([{ peer: 'b', piece: 2 }]);
  });

  test('completes when the bytes match the infohash', () => {
    const exchange = make();
    exchange.addPeer('a', info.length);
    expect(answer(exchange, () => info)).toEqual({ type: 'complete', infoBytes: info });
  });

  test('blames a peer that sent all of the corrupt metadata', () => {
    const exchange = make();
    exchange.addPeer('liar', info.length);
    expect(answer(exchange, () => new Uint8Array(info.length))).toEqual({ type: 'corrupt', culprit: 'liar' });
  });

  test('tries one peer at a time after corrupt metadata from several peers', () => {
    const exchange = make();
    exchange.addPeer('liar', info.length);
    const [first] = exchange.requests(0);
    exchange.rejected('liar', 3, 0);
    exchange.addPeer('honest', info.length);
    const bytes = (peer: string) => (peer === 'liar' ? new Uint8Array(info.length) : info);
    for (const piece of [0, 1, 2]) exchange.data('liar', piece, pieceOf(bytes('liar'), piece));
    expect(first!.peer).toBe('liar');
    expect(answer(exchange, bytes)).toEqual({ type: 'corrupt', culprit: undefined });
    const verdict = answer(exchange, bytes, 60_000);
    expect(verdict).toEqual({ type: 'corrupt', culprit: 'liar' });
    exchange.removePeer('liar');
    expect(answer(exchange, bytes, 60_000)).toEqual({ type: 'complete', infoBytes: info });
  });

  test.each([0, -1, 10_000_001, 2 ** 52])('rejects a size of %d', (size) => {
    expect(make().addPeer('a', size)).toBe(false);
  });

  test('a wrong size affects only the peer that claims it', () => {
    const exchange = make();
    exchange.addPeer('liar', 9_000_000);
    exchange.addPeer('honest', info.length);
    expect(answer(exchange, () => info)).toMatchObject({ type: 'corrupt', culprit: 'liar' });
    exchange.removePeer('liar');
    // The requests to the honest peer time out, and are retried after the backoff.
    expect(exchange.requests(60_000)).toEqual([]);
    expect(answer(exchange, () => info, 66_000)).toMatchObject({ type: 'complete' });
  });

  test('peers that claim large sizes and never finish cannot exhaust memory or block others', {
    tags: ['slow'],
  }, () => {
    const exchange = make();
    const liars = Array.from({ length: 12 }, (_, index) => `liar ${index}`);
    for (const [index, liar] of liars.entries()) exchange.addPeer(liar, 9_900_000 + index);
    const piece = new Uint8Array(METADATA_PIECE_LENGTH);
    let outcome: unknown;
    for (let round = 0; round < 300; round++) {
      if (round === 250) exchange.addPeer('honest', info.length);
      for (const { peer, piece: index } of exchange.requests(0)) {
        const result = exchange.data(peer, index, peer === 'honest' ? pieceOf(info, index) : piece);
        if (result.type === 'complete') outcome = result.infoBytes;
      }
      expect(exchange.heldBytes).toBeLessThan(31_000_000);
    }
    expect(outcome).toEqual(info);
  });

  test('sends a timed-out request to another peer', () => {
    const exchange = make();
    exchange.addPeer('slow', info.length);
    exchange.requests(0);
    exchange.addPeer('quick', info.length);
    expect(exchange.requests(8_001).every(({ peer }) => peer === 'quick')).toBe(true);
  });

  test('accepts late responses', () => {
    const exchange = make();
    exchange.addPeer('slow', info.length);
    const asked = exchange.requests(0);
    expect(exchange.requests(8_001)).toEqual([]);
    const outcomes = asked.map(({ piece }) => exchange.data('slow', piece, pieceOf(info, piece)));
    expect(outcomes.at(-1)).toEqual({ type: 'complete', infoBytes: info });
  });

  test('keeps only the last size that a peer claims', () => {
    const exchange = make();
    for (let size = 1; size <= 5; size++) exchange.addPeer('liar', size * METADATA_PIECE_LENGTH);
    exchange.addPeer('liar', info.length);
    exchange.addPeer('liar', info.length);
    expect(exchange.assemblyCount).toBe(1);
    expect(exchange.requests(0)).toHaveLength(4);
    exchange.addPeer('liar', info.length);
    // A repeated claim does not cause duplicate requests.
    expect(exchange.requests(0)).toEqual([]);
  });

  test.each(['is silent', 'rejects'])('switches to another peer when the only allowed source %s', (how) => {
    const exchange = make();
    exchange.addPeer('liar', info.length);
    const asked = exchange.requests(0);
    exchange.rejected('liar', 3, 0);
    exchange.addPeer('honest', info.length);
    for (const { piece } of asked.slice(0, 3))
      exchange.data('liar', piece, new Uint8Array(METADATA_PIECE_LENGTH));
    expect(answer(exchange, () => info)).toEqual({ type: 'corrupt', culprit: undefined });
    // After its backoff, the liar is chosen as the only allowed source.
    let nowMs = 10_000;
    let last: string | undefined;
    for (let round = 0; round < 4 && last !== 'honest'; round++) {
      const requests = exchange.requests(nowMs);
      last = requests[0]?.peer;
      if (last === 'liar' && how === 'rejects') exchange.rejected('liar', requests[0]!.piece, nowMs);
      if (last === 'honest') {
        for (const { piece } of requests.slice(0, 3)) exchange.data('honest', piece, pieceOf(info, piece));
        const { piece } = requests[3]!;
        expect(exchange.data('honest', piece, pieceOf(info, piece))).toMatchObject({ type: 'complete' });
      }
      nowMs += 8_001;
    }
    expect(last).toBe('honest');
  });

  test('ignores unrequested pieces', () => {
    const exchange = make();
    exchange.addPeer('a', info.length);
    expect(exchange.data('a', 0, pieceOf(info, 0))).toEqual({ type: 'ignored' });
    expect(exchange.data('stranger', 0, pieceOf(info, 0))).toEqual({ type: 'ignored' });
  });
});
