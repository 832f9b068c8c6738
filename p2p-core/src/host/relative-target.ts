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

/** Whether an existing link's `text` leads to the link's target. Ignores `./` and extra slashes. */
export function isTextOf(link: { readonly path: string; readonly target: string }, text: string): boolean {
  const names = text.split('/').filter((name) => name !== '' && name !== '.');
  return !text.startsWith('/') && (names.join('/') || '.') === relativeTarget(link);
}
