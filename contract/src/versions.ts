/** Compares versions of Skep. */
export { version } from '@skep/host/version';

/** Whether `one` is an earlier version than `other`. Builds of one version have no order. */
export function isEarlier(one: string, other: string): boolean {
  const withoutBuild = (text: string) => text.split('+')[0]!;
  return withoutBuild(one).localeCompare(withoutBuild(other), 'en', { numeric: true }) < 0;
}
