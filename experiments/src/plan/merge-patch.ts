/** JSON Merge Patch (RFC 7396). A patch has the fields that change, and `null` for those that go. */

export type Fields = Record<string, unknown>;

export const isFields = (value: unknown): value is Fields => value instanceof Object && !Array.isArray(value);

export function withPatch(target: unknown, patch: unknown): unknown {
  if (!isFields(patch)) return patch;
  const fields = new Map(Object.entries(isFields(target) ? target : {}));
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) fields.delete(name);
    else fields.set(name, withPatch(fields.get(name), value));
  }
  return Object.fromEntries(fields);
}

/** The smallest patch that turns `before` into `after`. */
export function patchBetween(before: unknown, after: unknown): unknown {
  if (!isFields(before) || !isFields(after)) return after ?? null;
  const changed = Object.keys({ ...before, ...after }).filter(
    (name) => JSON.stringify(before[name]) !== JSON.stringify(after[name]),
  );
  return Object.fromEntries(changed.map((name) => [name, patchBetween(before[name], after[name])]));
}
