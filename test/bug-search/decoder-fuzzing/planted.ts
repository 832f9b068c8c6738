/** A decoder with a planted bug, which shows that the fuzzer can find something. */
import { BencodeError, decodeBencode, dictOf, integerOf, textOf } from '@skep/p2p-core/wire';
import type { Decoder } from './judge.ts';

const planted: Decoder = {
  samples: ['d4:name1:a4:sizei1ee'],
  error: BencodeError,
  // Three conditions hide the bug, and the sample meets none of them. Blind mutation would rarely meet all three.
  check(bytes) {
    const dict = dictOf(decodeBencode(bytes).value);
    if (dict === undefined || !dict.has('attr')) return;
    if (textOf(dict.get('name')) !== 'secret') return;
    if ((integerOf(dict.get('size')) ?? 0) > 1) new DataView(new ArrayBuffer(0)).getUint8(0);
  },
};

export const decoders = { planted };
