import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decodeExtensionHandshake, encodeExtensionHandshake } from './extension-messages.ts';

const ascii = (text: string) => new TextEncoder().encode(text);
const text = (bytes: Uint8Array) => new TextDecoder('latin1').decode(bytes);

describe('the extension handshake', () => {
  test('is encoded as in BEP 10', () => {
    const handshake = {
      ids: new Map([['ut_metadata', 1]]),
      listenPort: 6881,
      fields: new Map([['metadata_size', 31235]]),
      requestQueue: 5,
      client: 'x',
    };
    const encoded = encodeExtensionHandshake(handshake);
    expect(text(encoded)).toBe('d1:md11:ut_metadatai1ee13:metadata_sizei31235e1:pi6881e4:reqqi5e1:v1:xe');
    expect(decodeExtensionHandshake(encoded)).toEqual(handshake);
  });

  test('ignores fields with the wrong type or range', () => {
    const payload = ascii('d1:md1:ai300e1:bi0e1:ci7ee13:metadata_sizei-1e1:pi70000e4:reqq1:x1:vi1ee');
    const decoded = decodeExtensionHandshake(payload)!;
    expect([...decoded.ids]).toEqual([
      ['b', 0],
      ['c', 7],
    ]);
    expect({ ...decoded, ids: undefined }).toEqual({ fields: new Map([['metadata_size', -1]]) });
  });

  test('may use every id, and may have deeply nested fields', () => {
    const ids = Array.from({ length: 255 }, (_, index) => `3:${100 + index}i${index + 1}e`).join('');
    const payload = ascii(`d1:md${ids}e1:x${'l'.repeat(40)}${'e'.repeat(40)}e`);
    expect(decodeExtensionHandshake(payload)?.ids.size).toBe(255);
  });

  test('never throws while decoding', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 100 }), (bytes) => void decodeExtensionHandshake(bytes)),
    );
  });

  test.each(['', 'i1e', 'le', 'd1:m', 'd'.repeat(500)])('rejects %j', (payload) => {
    expect(decodeExtensionHandshake(ascii(payload))).toBeUndefined();
  });
});
