/**
 * Returns `target` relative to the directory of the link at `path`. Both inputs are '/'-separated and
 * relative to the same root.
 */
export function relativeTarget({ path, target }: { readonly path: string; readonly target: string }): string {
  const from = path.split('/').slice(0, -1);
  const to = target.split('/');
  let shared = 0;
  while (shared < Math.min(from.length, to.length) && from[shared] === to[shared]) shared++;
  return [...from.slice(shared).map(() => '..'), ...to.slice(shared)].join('/') || '.';
}

/** Max length of a chain of links, as on Linux. */
export const MAX_LINKS_FOLLOWED = 40;

/** Returns the raw target of the link at `path`, or undefined if there is no link. */
type ReadLink = (path: string) => Promise<string | undefined>;

const namesOf = (text: string): string[] => text.split('/').filter((name) => name !== '' && name !== '.');

/**
 * Resolves the raw target `text` of the link at `link` to a path without `..`. Returns undefined if the link
 * leaves its top folder, forms a cycle, or is absolute and therefore not portable.
 */
export async function targetOf(link: string, text: string, readLink: ReadLink): Promise<string | undefined> {
  if (text.startsWith('/')) return undefined;
  const rest = [...link.split('/').slice(0, -1), ...namesOf(text)];
  const path = rest.splice(0, 1);
  let followed = 0;
  // Follow links only before a `..`, because `..` goes up from a link's target, not from the link.
  while (rest.includes('..')) {
    const name = rest.shift()!;
    const next = name === '..' ? undefined : await readLink([...path, name].join('/'));
    if (next !== undefined) {
      if (next.startsWith('/') || ++followed > MAX_LINKS_FOLLOWED) return undefined;
      rest.unshift(...namesOf(next));
    } else if (name === '..') path.pop();
    else path.push(name);
    if (path.length === 0) return undefined;
  }
  return [...path, ...rest].join('/');
}

/** Whether an existing link's `text` leads to the link's target, in any relative spelling. */
export async function isTextOf(
  link: { readonly path: string; readonly target: string },
  text: string,
  readLink: ReadLink,
): Promise<boolean> {
  return text === relativeTarget(link) || (await targetOf(link.path, text, readLink)) === link.target;
}
