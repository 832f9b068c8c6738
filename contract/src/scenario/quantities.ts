/**
 * Sizes, rates and times with units, such as `64 MiB`, `10 Mbit/s` and `250ms`. The schemas parse them into
 * bytes, bytes per second and milliseconds.
 */
import * as z from 'zod';
import { rates, signedTimes, sizes, times, type Units } from './units.ts';

const amount = ({ pattern, hint, parse }: Units) => z.string().regex(pattern, hint).transform(parse);

/** Bytes: `64 MiB`, `1.5 GB`, or a number. */
export const Size = z
  .union([z.int().min(0, sizes.hint), amount(sizes)], { error: sizes.hint })
  .describe('A size: a number of bytes, or text such as 64 MiB or 1.5 GB.');

/** Bytes per second: `10 Mbit/s`, `500 kB/s`, or a number. */
export const Rate = z
  .union([z.number().min(0, rates.hint), amount(rates)], { error: rates.hint })
  .describe('A rate: a number of bytes per second, or text such as 10 Mbit/s or 500 kB/s.');

/** Milliseconds: `250ms`, `1.5s`, `2m`, `1h`. Only 0 may omit the unit. */
export const Duration = z
  .union([z.literal(0), amount(times)], { error: times.hint })
  .describe('A time, with its unit: 250ms, 1.5s, 2m, 1h.');

export const SignedDuration = z
  .union([z.literal(0), amount(signedTimes)], { error: times.hint })
  .describe('A positive or negative time, with its unit: 30s, -2m.');

const SHARE_HINT = 'Write a share such as 90% or 0.9.';
const Percentage = z
  .string()
  .regex(/^\d{1,3}(\.\d{1,6})? ?%$/, SHARE_HINT)
  .transform((text) => Number.parseFloat(text) / 100);

/** A share from 0 to 1: `90%` or `0.9`. */
export const Share = z
  .union([z.number(), Percentage], { error: SHARE_HINT })
  .refine((share) => share >= 0 && share <= 1, SHARE_HINT);
