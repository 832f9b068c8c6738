/**
 * Sizes, rates and times with units, such as `64 MiB`, `10 Mbit/s` and `250ms`. The schemas parse them into
 * bytes, bytes per second and milliseconds.
 */
import * as z from 'zod';

const byteUnits: Readonly<Record<string, number>> = {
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
const bitUnits: Readonly<Record<string, number>> = {
  'bit/s': 1 / 8,
  'kbit/s': 1e3 / 8,
  'Mbit/s': 1e6 / 8,
  'Gbit/s': 1e9 / 8,
};
const rateUnits: Readonly<Record<string, number>> = {
  ...bitUnits,
  ...Object.fromEntries(Object.entries(byteUnits).map(([unit, bytes]) => [`${unit}/s`, bytes])),
};
const timeUnits: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };

const sizeHint = 'Write a size such as 64 MiB, 1.5 GB or 16384 (bytes).';
const rateHint = 'Write a rate such as 10 Mbit/s, 500 kB/s or 1250000 (bytes per second).';
const timeHint = 'Write a time with its unit, such as 250ms, 1.5s, 2m or 1h.';

/** Bytes: `64 MiB`, `1.5 GB`, or a number. */
export const Size = z
  .union([z.int().min(0, sizeHint), amount(byteUnits, sizeHint)], { error: sizeHint })
  .describe('A size: a number of bytes, or text such as 64 MiB or 1.5 GB.');

/** Bytes per second: `10 Mbit/s`, `500 kB/s`, or a number. */
export const Rate = z
  .union([z.number().min(0, rateHint), amount(rateUnits, rateHint)], { error: rateHint })
  .describe('A rate: a number of bytes per second, or text such as 10 Mbit/s or 500 kB/s.');

/** Milliseconds: `250ms`, `1.5s`, `2m`, `1h`. Only 0 may omit the unit. */
export const Duration = z
  .union([z.literal(0), amount(timeUnits, timeHint)], { error: timeHint })
  .describe('A time, with its unit: 250ms, 1.5s, 2m, 1h.');

export const SignedDuration = z
  .union([z.literal(0), amount(timeUnits, timeHint, '-?')], { error: timeHint })
  .describe('A positive or negative time, with its unit: 30s, -2m.');

const shareHint = 'Write a share such as 90% or 0.9.';
const Percentage = z
  .string()
  .regex(/^\d{1,3}(\.\d{1,6})? ?%$/, shareHint)
  .transform((text) => Number.parseFloat(text) / 100);

/** A share from 0 to 1: `90%` or `0.9`. */
export const Share = z
  .union([z.number(), Percentage], { error: shareHint })
  .refine((share) => share >= 0 && share <= 1, shareHint);

/** A schema that parses a number with a unit and rounds it to a whole number of base units. */
function amount(units: Readonly<Record<string, number>>, hint: string, sign = '') {
  const names = Object.keys(units).join('|');
  const pattern = new RegExp(`^(${sign}\\d{1,15}(?:\\.\\d{1,6})?) ?(${names})$`);
  return z
    .string()
    .regex(pattern, hint)
    .transform((text) => {
      const [, number, unit] = pattern.exec(text) ?? [];
      return Math.round(Number(number) * (units[unit ?? ''] ?? Number.NaN));
    });
}
