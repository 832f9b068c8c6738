/** Approximations from Abramowitz and Stegun, "Handbook of Mathematical Functions" (1964). */

/** The chance that a standard normal value exceeds `z`. Formula 26.2.17; the error is below 1e-7. */
export function normalTail(z: number): number {
  if (z < 0) return 1 - normalTail(-z);
  const t = 1 / (1 + 0.2316419 * z);
  const series = polynomial([0, 0.31938153, -0.356563782, 1.781477937, -1.821255978, 1.330274429], t);
  return (series * Math.exp((-z * z) / 2)) / Math.sqrt(2 * Math.PI);
}

/** The 97.5th percentile of Student's t. Formula 26.7.5; the error is below 0.001 from 4 degrees of freedom. */
export function studentT975(degreesOfFreedom: number): number {
  return polynomial([1.959964, 2.372271, 2.822499, 2.55585, 1.589534], 1 / degreesOfFreedom);
}

function polynomial(coefficients: readonly number[], x: number): number {
  return coefficients.reduceRight((sum, coefficient) => sum * x + coefficient, 0);
}
