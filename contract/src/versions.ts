/** Compares versions of Skep. */
import manifest from '../package.json' with { type: 'json' };

/** The same as in `@skep/host/version`, which the contract and the dashboard may not import. */
export const version: string = manifest.version;

/** Whether `one` is an earlier version than `other`. Builds of one version have no order. */
export function isEarlier(one: string, other: string): boolean {
  const numbersOf = (text: string) => text.split('.', 3).map((part) => Number.parseInt(part, 10));
  const others = numbersOf(other);
  const differences = numbersOf(one).map((number, at) => number - others[at]!);
  return (differences.find((difference) => difference !== 0) ?? 0) < 0;
}
