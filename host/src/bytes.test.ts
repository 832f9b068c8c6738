import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  compareBytes,
  concatBytes,
  decodeFileName,
  encodeFileName,
  equalBytes,
  fromHex,
  toHex,
} from './bytes.ts';

const anyBytes = fc.uint8Array({ maxLength: 40 });

test('hexadecimal text round-trips and agrees with Buffer', () => {
  fc.assert(
    fc.property(anyBytes, (bytes) => {
      expect(toHex(bytes)).toBe(Buffer.from(bytes).toString('hex'));
      expect(fromHex(toHex(bytes))).toEqual(bytes);
      expect(fromHex(toHex(bytes).toUpperCase())).toEqual(bytes);
    }),
  );
});

test.each(['0', 'abc', '0g', 'g0', '0x12', ' 12', '１２', '`0', '@a', '/1', ':1'])(
  'fromHex rejects %j',
  (text) => {
    expect(fromHex(text)).toBeUndefined();
  },
);

test('order and equality agree with Buffer', () => {
  fc.assert(
    fc.property(anyBytes, anyBytes, (left, right) => {
      expect(Math.sign(compareBytes(left, right))).toBe(Buffer.compare(left, right));
      expect(equalBytes(left, right)).toBe(Buffer.compare(left, right) === 0);
      expect(equalBytes(left, left.slice())).toBe(true);
    }),
  );
});

test('concatBytes copies its parts in order', () => {
  const first = Uint8Array.of(1, 2);
  const whole = concatBytes([first, new Uint8Array(), Uint8Array.of(3)]);
  expect(whole).toEqual(Uint8Array.of(1, 2, 3));
  first[0] = 9;
  expect(whole[0]).toBe(1);
  expect(concatBytes([])).toEqual(new Uint8Array());
});

test.each<[string, number[]]>([
  ['caf\udce9', [0x63, 0x61, 0x66, 0xe9]],
  ['\udcc0\udc80', [0xc0, 0x80]],
  ['\udced\udca0\udc80', [0xed, 0xa0, 0x80]],
  ['\udcf4\udc90\udc80\udc80', [0xf4, 0x90, 0x80, 0x80]],
  ['\udce2\udc82', [0xe2, 0x82]],
  ['💀\udcff\ufeffä', [0xf0, 0x9f, 0x92, 0x80, 0xff, 0xef, 0xbb, 0xbf, 0xc3, 0xa4]],
])('the file name %j round-trips', (name, bytes) => {
  expect(decodeFileName(Uint8Array.from(bytes))).toBe(name);
  expect([...encodeFileName(name)]).toEqual(bytes);
});

test('any file name round-trips, and only valid UTF-8 decodes to well-formed text', {
  tags: ['slow'],
}, () => {
  const nearUtf8 = fc
    .array(
      fc.oneof(
        fc.string({ unit: 'binary' }).map((text) => Buffer.from(text)),
        anyBytes,
      ),
    )
    .map((parts) => Uint8Array.from(Buffer.concat(parts)));
  fc.assert(
    fc.property(nearUtf8, (bytes) => {
      const name = decodeFileName(bytes);
      expect(encodeFileName(name)).toEqual(bytes);
      const isUtf8 = Buffer.from(Buffer.from(bytes).toString()).equals(bytes);
      expect(name.isWellFormed()).toBe(isUtf8);
    }),
  );
});
