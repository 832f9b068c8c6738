/**
 * Upper limits for Lamport timestamps, terms and incarnations. Every node adopts the highest value that it
 * receives, so a malicious node could otherwise exhaust these counters. Nodes ignore values above the limits,
 * and a normal cluster stays far below them.
 *
 * The limits depend only on `ageMs`, the time since the cluster was created. An attacker therefore cannot get
 * past them with many small increments.
 */

/**
 * Allows a million ticks per second. Each message adds one tick, and a cluster of 1,000 nodes sends only a
 * few thousand messages per second.
 */
const TICKS_PER_MS = 1_000;
/** Allows a new term every 10 ms. A real election takes 100 ms or more. */
const TERMS_PER_MS = 0.1;
/**
 * Allows 1,000 incarnations per second. A member raises its incarnation only to refute a claim or after a
 * pause, rarely more than once per second.
 */
const INCARNATIONS_PER_MS = 1;
/** Added to the age. Nodes learn the age from a control API response, so they underestimate it slightly. */
const MARGIN_MS = 60_000;

export function maxLamportTimeAtAge(ageMs: number): number {
  return Math.floor((ageMs + MARGIN_MS) * TICKS_PER_MS);
}

export function maxTermAtAge(ageMs: number): number {
  return Math.floor((ageMs + MARGIN_MS) * TERMS_PER_MS);
}

export function maxIncarnationAtAge(ageMs: number): number {
  return Math.floor((ageMs + MARGIN_MS) * INCARNATIONS_PER_MS);
}
