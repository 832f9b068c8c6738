/** Speeds up `toEqual` for equal byte arrays. Vitest compares them key by key, which takes seconds per megabyte. */
import { expect } from 'vitest';

/** Returns true for equal byte arrays. Otherwise returns undefined, so that Vitest compares as usual. */
function areSameBytes(a: unknown, b: unknown): true | undefined {
  if (!(a instanceof Uint8Array && b instanceof Uint8Array)) return undefined;
  return (a.constructor === b.constructor && Buffer.compare(a, b) === 0) || undefined;
}

// Add the tester only once. A worker runs this file before every test file, and keeps earlier testers.
const added = Symbol.for('skep.areSameBytes');
if (!(added in globalThis)) expect.addEqualityTesters([areSameBytes]);
Object.assign(globalThis, { [added]: true });
