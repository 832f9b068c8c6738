/**
 * Returns a view of `inner` in which `changes` replace some members. Unlike a copy, the view keeps getters and
 * private fields working. Assignments change only the view.
 */
export function override<T extends object>(inner: T, changes: Partial<T>): T {
  return new Proxy(changes, {
    get(_, key) {
      if (Object.hasOwn(changes, key)) return changes[key as keyof T];
      const value = inner[key as keyof T];
      return typeof value === 'function' ? value.bind(inner) : value;
    },
  }) as T;
}
