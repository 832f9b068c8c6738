/**
 * A later release may add fields to what it stores. An earlier one must neither fail on them nor drop them,
 * because the user may go back and forth. Many stored values have the strict schemas of the files that people
 * write, so this works with those too.
 */
import type * as z from 'zod';

type Path = readonly PropertyKey[];
type Issue = z.core.$ZodIssue;

/** With `jitless`, zod compiles no code for a schema. That saves time if a process parses only a few values. */
export interface ParseOptions {
  readonly jitless?: boolean;
}

type ParseResult<T> =
  | { readonly success: true; readonly data: T }
  | { readonly success: false; readonly error?: { readonly issues: readonly Issue[] } };

/** The part of a schema that a reader needs. */
export interface Parser<T = unknown, Result = ParseResult<T>> {
  safeParse(json: unknown, options?: ParseOptions): Result;
}

/** Like `safeParse`, but a strict object may have further fields. The result lacks them. */
export function parseIgnoringUnknownFields<T>(schema: z.ZodType<T>, data: unknown): z.ZodSafeParseResult<T> {
  // Most schemas read one small file, for which zod would need longer to compile code than to interpret the
  // schema.
  return parseWithout(unknownFields, schema, data, { jitless: true });
}

/**
 * Reads a message from another release. It also leaves out each item of a list whose kind is unknown, such as a new command.
 * Stored data must not lose those.
 */
export function parseIgnoringUnknownParts<T>(
  schema: Parser<T>,
  data: unknown,
  options?: ParseOptions,
): ParseResult<T> {
  return parseWithout((issues) => [...unknownFields(issues), ...unknownItems(issues)], schema, data, options);
}

function parseWithout<Result extends ParseResult<unknown>>(
  unknownParts: (issues: readonly Issue[]) => Path[],
  schema: Parser<unknown, Result>,
  data: unknown,
  options: ParseOptions | undefined,
): Result {
  const result = schema.safeParse(data, options);
  const paths = result.success ? [] : unknownParts(result.error?.issues ?? []);
  if (paths.length === 0) return result;
  const known = structuredClone(data);
  for (const path of paths) {
    const parent = Object(path.slice(0, -1).reduce((value, key) => Object(value)[key], known));
    if (Array.isArray(parent)) parent.splice(Number(path.at(-1)), 1);
    else delete parent[path.at(-1)!];
  }
  return parseWithout(unknownParts, schema, known, options);
}

function unknownFields(issues: readonly Issue[]): Path[] {
  return issues.flatMap((issue) => {
    if (issue.code === 'unrecognized_keys') return issue.keys.map((key) => [...issue.path, key]);
    if (issue.code !== 'invalid_union') return [];
    const [closest = []] = issue.errors
      .filter((option) => option.every((each) => unknownFields([each]).length > 0))
      .map(unknownFields)
      .sort((one, other) => one.length - other.length);
    return closest.map((path) => [...issue.path, ...path]);
  });
}

/** The last item comes first, because the removal of an item moves all later ones. */
function unknownItems(issues: readonly Issue[]): Path[] {
  return issues
    .filter((issue) => issue.code === 'invalid_union' && issue.discriminator !== undefined)
    .map(({ path }) => path.slice(0, -1))
    .filter((path) => typeof path.at(-1) === 'number')
    .reverse();
}

/** Adds the unknown fields of a stored value to its next version. */
export type KeepUnknownFields = (next: object) => object;

/**
 * Compares a stored object with what its schema has read. Returns undefined if it has no unknown fields.
 *
 * An unknown field inside a known one lasts only as long as that is unchanged. For example, a new spec must
 * not inherit a setting of the old one that this release cannot even show.
 */
export function unknownFieldsOf(stored: unknown, read: object): KeepUnknownFields | undefined {
  const fields = Object.entries(Object(stored))
    .map(([key, whole]) => ({ key, whole, known: Object(read)[key] }))
    .filter(({ whole, known }) => hasMore(whole, known))
    .map(({ key, whole, known }) => ({ key, whole, text: JSON.stringify(known) }));
  if (fields.length === 0) return undefined;
  return (next) => {
    const unchanged = fields.filter(({ key, text }) => JSON.stringify(Object(next)[key]) === text);
    return { ...next, ...Object.fromEntries(unchanged.map(({ key, whole }) => [key, whole])) };
  };
}

function hasMore(whole: unknown, known: unknown): boolean {
  if (known === undefined) return true;
  if (typeof whole !== 'object' || whole === null) return false;
  return Object.entries(whole).some(([key, value]) => hasMore(value, Object(known)[key]));
}
