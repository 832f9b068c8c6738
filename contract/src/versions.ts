/** Compares versions of Skep. */
import manifest from '../package.json' with { type: 'json' };

/** The same as in `@skep/host/version`, which the contract and the dashboard may not import. */
export const version: string = manifest.version;

/** Whether `one` is an earlier version than `other`. Builds of one version have no order. */
export function isEarlier(one: string, other: string): boolean {
  const withoutBuild = (text: string) => text.split('+')[0]!;
  return withoutBuild(one).localeCompare(withoutBuild(other), 'en', { numeric: true }) < 0;
}
