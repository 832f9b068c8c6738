/** The result of the checks that involve more than one field of a scenario. */

export interface Contradiction {
  /** The field's path, using the names in the file. */
  readonly path: (string | number)[];
  readonly message: string;
}

/** Puts `parent` in front of each path. */
export function below(parent: Contradiction['path'], found: readonly Contradiction[]): Contradiction[] {
  return found.map(({ path, message }) => ({ path: [...parent, ...path], message }));
}

/** The problems of the rules that are broken. An empty field name means the whole object. */
export function broken(
  ...rules: (readonly [isBroken: boolean, field: string, message: string])[]
): Contradiction[] {
  return rules.flatMap(([isBroken, field, message]) =>
    isBroken ? { path: field ? [field] : [], message } : [],
  );
}
