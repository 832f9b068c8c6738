/** Mutates inputs, as bytes and as bencode. An input is a latin1 string with one character per byte. */

export interface MutationSource {
  /** Returns a whole number from 0 to `limit` - 1. */
  below(limit: number): number;
  /** Inputs to borrow parts from. */
  readonly corpus: readonly string[];
  /** Strings that the decoder's code mentions. */
  readonly words: readonly string[];
}

/** Long enough to reveal quadratic work. */
const MAX_LENGTH = 1 << 16;
const numbers = [0, 1, 7, 8, 14, 16, 31, 32, 53, 63, 64].flatMap((bits) =>
  [-1n, 0n, 1n].flatMap((step) => [`${2n ** BigInt(bits) + step}`, `-${2n ** BigInt(bits) + step}`]),
);
const utf8 = (text: string) => Buffer.from(text).toString('latin1');
const fragments = [
  ...[
    '\0',
    '\x7f',
    '\x80',
    '\xff',
    '\0\0\0\0',
    '\x7f\xff\xff\xff',
    '\xff\xff\xff\xff',
    '\xed\xa0\x80',
    '\xc0\xaf',
  ],
  ...['.', '..', '/', '../', '\\', 'C:', 'NUL', ' ', '\t', '\r\n', '%', '%00', '%ff', '__proto__', '[::1]'],
  ...['é', 'e\u0301', 'İ', '\u202e', '\ufeff', '😀'].map(utf8),
];

/** Applies one to four random changes. */
export function mutate(input: string, source: MutationSource): string {
  let result = input;
  for (let left = 1 + source.below(1 + source.below(4)); left > 0; left--) {
    const values = source.below(4) > 0 ? valuesIn(result) : [];
    const change = values.length > 0 ? changeValue(result, values, source) : changeBytes(result, source);
    result = change.slice(0, MAX_LENGTH);
  }
  return result;
}

const pick = <T>(items: readonly T[], { below }: MutationSource): T => items[below(items.length)]!;

/** Mostly twice, but sometimes thousands of times. */
function repeat(part: string, { below }: MutationSource): string {
  const count = below(40) > 0 ? 2 : 2 ** below(16);
  return part.repeat(Math.min(count, Math.ceil(MAX_LENGTH / 2 / (part.length + 1))));
}

function changeBytes(input: string, source: MutationSource): string {
  const { below } = source;
  const at = below(input.length + 1);
  const part = input.slice(at, at + below(2 ** below(7) + 1));
  const other = pick(source.corpus, source);
  const makers = [
    () => '',
    () => String.fromCharCode(below(256)),
    () => String.fromCharCode((input.charCodeAt(at) ^ (1 << below(8))) & 255),
    () => pick(fragments, source),
    () => pick(numbers, source),
    () => pick(source.words, source),
    () => other.slice(below(other.length)).slice(0, below(80)),
    () => repeat(part || pick(fragments, source), source),
  ];
  const text = pick(makers, source)();
  // Overwrite, insert or replace. Rarely cut off the rest.
  const removed = below(30) === 0 ? Infinity : pick([text.length, 0, part.length], source);
  return input.slice(0, at) + text + input.slice(at + removed);
}

type Span = readonly [start: number, end: number];

/** Finds the bencoded values and keys at the start of `input`. It does not use the decoder under test. */
function valuesIn(input: string): Span[] {
  const token = /[dle]|i-?\d+e|(\d+):/y;
  const spans: Span[] = [];
  const open: number[] = [];
  do {
    const start = token.lastIndex;
    const [text, length = 0] = token.exec(input) ?? [];
    const end = token.lastIndex + Number(length);
    if (text === undefined || end > input.length) break;
    token.lastIndex = end;
    if (text === 'd' || text === 'l') open.push(start);
    else spans.push([text === 'e' ? (open.pop() ?? start) : start, end]);
  } while (open.length > 0);
  return spans;
}

/** Changes one value and keeps the lengths correct, so that the input passes the bencode decoder. */
function changeValue(input: string, values: readonly Span[], source: MutationSource): string {
  const [start, end] = pick(values, source);
  const value = input.slice(start, end);
  const string = (text: string) => `${text.length}:${text}`;
  const word = () => string(pick(source.words, source));
  const borrowed = () => {
    const other = pick(source.corpus, source);
    return other.slice(...(pick(valuesIn(other), source) ?? [0, 0]));
  };
  const edited = () => {
    if (/^\d/.test(value)) return string(changeBytes(value.slice(value.indexOf(':') + 1), source));
    if (value[0] === 'd') return `d${word()}${borrowed()}${value.slice(1)}`;
    if (value[0] === 'l') return `l${repeat(borrowed(), source)}${value.slice(1)}`;
    return `i${source.below(2) ? pick(numbers, source) : Number(value.slice(1, -1)) + source.below(5) - 2}e`;
  };
  const nested = () => {
    const opening = repeat(pick(['l', 'd1:a'], source), source);
    return opening + value + 'e'.repeat(opening.match(/[ld]/g)!.length);
  };
  const constant = () => pick(['', 'le', 'de', '0:', 'i0e', string(pick(fragments, source))], source);
  const text = pick([edited, edited, edited, edited, borrowed, word, nested, constant], source)();
  return input.slice(0, start) + text + input.slice(end);
}
