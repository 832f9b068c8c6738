/**
 * Mathematical functions that give the same bits in every JavaScript engine. `Math.exp` and its relatives do not,
 * so a simulation that used them would differ between Node and a browser. These use only operations that IEEE 754
 * defines exactly. `exp` and `log` follow fdlibm's e_exp.c and e_log.c, and are off by less than one last bit.
 *
 * fdlibm: Copyright (C) 1993 by Sun Microsystems, Inc. All rights reserved. Permission to use, copy, modify, and
 * distribute this software is freely granted, provided that this notice is preserved.
 */

const LN2_HIGH = 0.6931471803691238;
const LN2_LOW = 1.9082149292705877e-10;
const bits = new DataView(new ArrayBuffer(8));

/** For exponents from -1022 to 1023. */
function powerOfTwo(exponent: number): number {
  bits.setUint32(0, (exponent + 1023) << 20);
  bits.setUint32(4, 0);
  return bits.getFloat64(0);
}

/** Returns e to the power of `x`. Results below 1e-307 become 0, and those above 1e307 become Infinity. */
export function exp(x: number): number {
  if (!(Math.abs(x) <= 707)) return x < 0 ? 0 : x * Infinity;
  const k = Math.trunc(Math.LOG2E * x + (x < 0 ? -0.5 : 0.5));
  const high = x - k * LN2_HIGH;
  const low = k * LN2_LOW;
  const r = high - low;
  const t = r * r;
  const tail = 6.613756321437934e-5 + t * (-1.6533902205465252e-6 + t * 4.1381367970572385e-8);
  const c = r - t * (0.16666666666666602 + t * (-0.0027777777777015593 + t * tail));
  return (1 - (low - (r * c) / (2 - c) - high)) * powerOfTwo(k);
}

/** Returns the natural logarithm of `x`, which must be 0 or from 1e-307 to 1e308. */
export function log(x: number): number {
  if (x === 0) return -Infinity;
  // Split x into 2^k × (1 + f), with 1 + f between √½ and √2.
  bits.setFloat64(0, x);
  const fraction = bits.getUint32(0) & 0xfffff;
  const carry = (fraction + 0x95f64) & 0x100000;
  const k = (bits.getUint32(0) >> 20) - 1023 + (carry >> 20);
  bits.setUint32(0, fraction | (carry ^ 0x3ff00000));
  const f = bits.getFloat64(0) - 1;
  const s = f / (2 + f);
  const z = s * s;
  const w = z * z;
  const even = w * (0.3999999999940942 + w * (0.22222198432149784 + w * 0.15313837699209373));
  const odd =
    z * (0.6666666666666735 + w * (0.2857142874366239 + w * (0.1818357216161805 + w * 0.14798198605116586)));
  const r = odd + even;
  if (fraction < 0x6147a || fraction > 0x6b851) return k * LN2_HIGH - (s * (f - r) - k * LN2_LOW - f);
  const half = 0.5 * f * f;
  return k * LN2_HIGH - (half - (s * (half + r) + k * LN2_LOW) - f);
}

/** Returns the cosine of an angle that is given in whole turns, from 0 to 1. */
export function cosOfTurns(turns: number): number {
  const angle = 2 * Math.PI * (turns - 0.5);
  let sum = 1;
  // Taylor's series, from its smallest term.
  for (let n = 30; n > 0; n -= 2) sum = 1 - (sum * angle * angle) / (n * (n - 1));
  return -sum;
}

/** Returns the base-2 logarithm of a whole number from 1 to 2^32, rounded up. */
export const ceilLog2 = (value: number): number => 32 - Math.clz32(value - 1);
