import { HeldMemory } from '@skep/host';
import { TokenBucket } from '@skep/host/timing';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { ExtensionContext, ExtensionPeer } from './extension.ts';
import { decodeMetadataMessage, encodeMetadataMessage, utMetadata } from './ut-metadata.ts';

const ascii = (text: string) => new TextEncoder().encode(text);
const text = (bytes: Uint8Array) => new TextDecoder('latin1').decode(bytes);

describe('ut_metadata', () => {
  test.each([
    [{ type: 'request', piece: 0 } as const, 'd8:msg_typei0e5:piecei0ee'],
    [{ type: 'reject', piece: 3 } as const, 'd8:msg_typei2e5:piecei3ee'],
    [
      { type: 'data', piece: 0, totalSize: 34256, data: ascii('xxxxxxxx') } as const,
      'd8:msg_typei1e5:piecei0e10:total_sizei34256eexxxxxxxx',
    ],
  ])('encodes and decodes %o as in BEP 9', (message, expected) => {
    expect(text(encodeMetadataMessage(message))).toBe(expected);
    expect(decodeMetadataMessage(ascii(expected))).toEqual(message);
  });

  test.each([
    'd8:msg_typei9e5:piecei0ee',
    'd8:msg_typei0e5:piecei-1ee',
    'd8:msg_typei1e5:piecei0e10:total_sizei5ee',
    'd5:piecei0ee',
  ])('rejects %s', (payload) => {
    expect(decodeMetadataMessage(ascii(payload))).toBeUndefined();
  });

  test('never throws while decoding', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 100 }), (bytes) => {
        decodeMetadataMessage(bytes);
      }),
    );
  });
});

test.each([
  [-1, 0],
  [0, 0],
  [ascii('1'), 0],
  [1, 1],
])('a metadata_size of %o leads to %i requests', (size, expected) => {
  let requests = 0;
  const context = { host: { clock: { now: () => 0 } }, info: () => undefined, send: () => requests++ };
  const session = utMetadata.start(context as unknown as ExtensionContext);
  session.onHandshake!({} as ExtensionPeer, new Map([['metadata_size', size]]));
  expect(requests).toBe(expected);
});

test('unfinished metadata takes limited memory over all torrents of a node', { tags: ['slow'] }, () => {
  const memory = new HeldMemory(64 * 2 ** 20);
  const host = { clock: { now: () => 0 } };
  const data = new Uint8Array(16_384);
  /** Sends 8 MiB of unfinished metadata. Returns a function that lists the requests after one more piece. */
  function stall() {
    const peer = {} as ExtensionPeer;
    const asked: number[] = [];
    const send = (_: unknown, bytes: Uint8Array) => asked.push(decodeMetadataMessage(bytes)!.piece);
    const session = utMetadata.start({
      host,
      memory,
      info: () => undefined,
      send,
    } as unknown as ExtensionContext);
    session.onHandshake!(peer, new Map([['metadata_size', 9_000_000]]));
    const answer = () =>
      session.onMessage(
        peer,
        encodeMetadataMessage({ type: 'data', piece: asked.shift()!, totalSize: 1, data }),
      );
    for (let piece = 0; piece < 512; piece++) answer();
    return () => {
      answer();
      return asked;
    };
  }
  const torrents = Array.from({ length: 10 }, stall);
  // The oldest torrents have lost their pieces, and start again.
  expect(torrents[1]!()).toContain(0);
  expect(torrents[9]!()).not.toContain(0);
});

test('rejects the requests that exceed the limit for metadata', () => {
  const answers: (string | undefined)[] = [];
  const context = {
    host: { clock: { now: () => 0 } },
    info: () => ({ infoBytes: new Uint8Array(100) }),
    metadataLimit: new TokenBucket({ perSecond: 1, burst: 250 }, 0),
    send: (_peer: unknown, payload: Uint8Array) => answers.push(decodeMetadataMessage(payload)?.type),
  };
  const session = utMetadata.start(context as unknown as ExtensionContext);
  for (let count = 0; count < 3; count++)
    session.onMessage({} as ExtensionPeer, encodeMetadataMessage({ type: 'request', piece: 0 }));
  expect(answers).toEqual(['data', 'data', 'reject']);
});
