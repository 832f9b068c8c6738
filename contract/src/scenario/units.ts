/** Parses sizes, rates and times with units into bytes, bytes per second and milliseconds. */

type Factors = Readonly<Record<string, number>>;

const byteUnits: Factors = {
  B: 1,
  kB: 1e3,
  MB: 1e6,
  GB: 1e9,
  TB: 1e12,
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  TiB: 2 ** 40,
};
const bitUnits: Factors = {
  'bit/s': 1 / 8,
  'kbit/s': 1e3 / 8,
  'Mbit/s': 1e6 / 8,
  'Gbit/s': 1e9 / 8,
};
const rateUnits: Factors = {
  ...bitUnits,
  ...Object.fromEntries(Object.entries(byteUnits).map(([unit, bytes]) => [`${unit}/s`, bytes])),
};
const timeUnits: Factors = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

export interface Units {
  /** Matches exactly the texts that `parse` accepts. */
  readonly pattern: RegExp;
  /** Tells the user how to write a value. */
  readonly hint: string;
  /** Returns a whole number of base units, or NaN if the text does not match. */
  parse(text: string): number;
}

function units(factors: Factors, hint: string, sign = ''): Units {
  const pattern = new RegExp(`^(${sign}\\d{1,15}(?:\\.\\d{1,6})?) ?(${Object.keys(factors).join('|')})$`);
  function parse(text: string) {
    const [, number, unit = ''] = pattern.exec(text) ?? [];
    return Math.round(Number(number) * (factors[unit] ?? Number.NaN));
  }
  return { pattern, hint, parse };
}

/**
 * Sizes as Kubernetes and Docker write them: `20Gi`, `20G` and `20gb`. The two disagree about `20G`. It is the larger amount here, as in
 * the options of the command.
 */
const otherSpellings: Factors = Object.fromEntries(
  ['K', 'M', 'G', 'T'].flatMap((prefix, index) => {
    const [decimal, binary] = [1_000 ** (index + 1), 1_024 ** (index + 1)];
    const amounts = { '': binary, i: binary, iB: binary, B: decimal };
    return Object.entries(amounts).flatMap(([ending, bytes]) => [
      [prefix + ending, bytes],
      [(prefix + ending).toLowerCase(), bytes],
    ]);
  }),
);

/** The sizes that the first releases read too. */
export const standardSizes = units(byteUnits, '');
export const sizes = units(
  { ...otherSpellings, ...byteUnits },
  'Write a size such as 64 MiB, 1.5 GB or 16384 (bytes).',
);
export const rates = units(
  rateUnits,
  'Write a rate such as 10 Mbit/s, 500 kB/s or 1250000 (bytes per second).',
);
export const times = units(timeUnits, 'Write a time with its unit, such as 250ms, 1.5s, 2m or 1h.');
export const signedTimes = units(timeUnits, times.hint, '-?');

/** Parses a size as a person types it: `512`, `64K` or `64 MiB`. Returns NaN for any other text. */
export const parseTypedSize = (text: string): number => sizes.parse(text.replace(/\d$/, '$&B'));

/** Parses bytes per second, typed like a size or as in scenarios (`10 Mbit/s`). Throws an error for the user. */
export function parseTypedRate(text: string): number {
  const rate = rates.pattern.test(text) ? rates.parse(text) : parseTypedSize(text.replace(/\/s$/, ''));
  if (!Number.isSafeInteger(rate)) throw new Error('Write a rate such as 512K, 2 MB/s or 10 Mbit/s.');
  return rate;
}

/** Parses a limit on a peer's rate, for the command and the dashboard. 0 means unlimited. */
export function parseLimit(text: string): number {
  const rate = parseTypedRate(text);
  // Below 2K per second, a 16K block takes more than 8 seconds, so the sender would appear dead.
  if (rate < 2048 && Number.parseFloat(text) !== 0)
    throw new Error('The minimum is 2K (bytes per second). Use 0 for no limit.');
  return rate;
}
