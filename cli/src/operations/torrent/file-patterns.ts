/** Matches the paths in a folder or a torrent against the user's patterns. */
import { posix } from 'node:path';

/** `matchesGlob` skips names that start with a dot. A hidden file must not escape `--exclude '*.key'`. */
const withoutDots = (text: string) => text.replaceAll('.', '\uf8ff');

/**
 * A pattern without a slash matches a name at any depth. A pattern with a slash matches from the top. Matching a
 * folder matches everything in it. A pattern also matches its own text, because many names contain brackets.
 */
export function matcherOf(patterns: readonly string[]): (path: string) => boolean {
  const matchers = patterns.map((given) => {
    const pattern = given.replace(/^\.?\/+|\/+$/g, '');
    const isAnchored = given.replace(/\/+$/, '').includes('/');
    // The files of a folder share most of their path, and each call compiles the pattern.
    const results = new Map<string, boolean>();
    const matches = (text: string) => {
      if (!results.has(text))
        results.set(text, text === pattern || posix.matchesGlob(withoutDots(text), withoutDots(pattern)));
      return results.get(text)!;
    };
    return (names: string[]) =>
      names.some((name, at) => matches(isAnchored ? names.slice(0, at + 1).join('/') : name));
  });
  return (path) => matchers.some((matches) => matches(path.split('/')));
}
