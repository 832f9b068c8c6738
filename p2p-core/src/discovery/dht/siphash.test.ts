import { expect, it } from 'vitest';
import { toHex } from '../../bytes.ts';
import { sipHash } from './siphash.ts';

/** The first test vectors of the authors' reference implementation (vectors.h, SipHash-2-4, 64 bits). */
const VECTORS = [
  '310e0edd47db6f72',
  'fd67dc93c539f874',
  '5a4fa9d909806c0d',
  '2d7efbd796666785',
  'b7877127e09427cf',
  '8da699cd64557618',
  'cee3fe586e46c9cb',
  '37d1018bf50002ab',
  '6224939a79f5f593',
  'b0e4a90bdf82009e',
  'f3b9dd94c5bb5d7a',
  'a7ad6b22462fb3f4',
  'fbe50e86bc8f1e75',
  '903d84c02756ea14',
  'eef27a8e90ca23f7',
  'e545be4961ca29a1',
];

it('matches the reference test vectors', () => {
  const key = Uint8Array.from({ length: 16 }, (_, index) => index);
  const out = new Uint8Array(8);
  for (const [length, expected] of VECTORS.entries()) {
    sipHash(key, key.slice(0, length), out);
    expect(toHex(out)).toBe(expected);
  }
});
