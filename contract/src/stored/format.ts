/**
 * The one way to read what Skep has stored: find its version, apply the migrations in order, and validate the
 * result. docs/explanation/control-api.md#stored-formats has the rules for changing a format.
 */
import type * as z from 'zod';
import { jsonOf } from '../unknown-values.ts';
import { parseIgnoringUnknownFields } from './unknown-fields.ts';

export interface Format<T> {
  readonly schema: z.ZodType<T>;
  /** The version that `schema` describes. @default 1 */
  readonly version?: number;
  /** By default, the field `format`. Data without a version has the first one. */
  readonly versionOf?: (data: Fields) => unknown;
  /** By version, the pure function that converts data of that version to the next one. */
  readonly migrations?: Readonly<Record<number, (data: Fields) => unknown>>;
  /** A sentence that says what to do if the data is damaged. */
  readonly remedy: string;
}

export type Fields = Readonly<Record<string, unknown>>;

/**
 * The data exists, but this version of Skep cannot use it. The caller must neither change it nor treat it as
 * missing.
 */
export class UnreadableData extends Error {
  override readonly name = 'UnreadableData';
  readonly code: 'newer-format' | 'damaged';

  constructor(code: UnreadableData['code'], message: string) {
    super(message);
    this.code = code;
  }
}

/** `place` names the file or the row for the user. Throws `UnreadableData`. */
export function readStored<T>(format: Format<T>, stored: unknown, place: string): T {
  const { schema, version = 1, versionOf = (fields) => fields.format, migrations = {}, remedy } = format;
  let data = stored;
  for (let at = knownVersion(versionOf(Object(stored)), version, place); at < version; at++) {
    const migrate = migrations[at];
    if (migrate === undefined) throw damaged(place, `Skep has never written the format ${at}`, remedy);
    data = migrate(Object(data));
  }
  const result = parseIgnoringUnknownFields(schema, data);
  if (result.success) return result.data;
  const { path, message } = result.error.issues[0]!;
  throw damaged(place, path.length === 0 ? message : `${path.join('.')}: ${message}`, remedy);
}

/** Like `readStored`, for the text of a JSON file. */
export function parseStored<T>(format: Format<T>, text: string, place: string): T {
  const data = jsonOf(text);
  if (data === undefined) throw damaged(place, 'it is not JSON', format.remedy);
  return readStored(format, data, place);
}

/**
 * Returns a stored version as a number. Labels and tags have it as text. Throws `UnreadableData` if it is
 * above `latest`.
 */
export function knownVersion(found: unknown, latest: number, place: string): number {
  const version = Number(found ?? 1);
  if (!Number.isInteger(version))
    throw damaged(place, 'its format is not a number', 'Restore it from a backup.');
  if (version <= latest) return version;
  throw new UnreadableData(
    'newer-format',
    `${place} has the format ${version}, but this version of Skep reads only formats up to ${latest}. ` +
      'Skep has not changed it. Use the newer version of Skep that wrote it.',
  );
}

export function damaged(place: string, reason: string, remedy: string): UnreadableData {
  return new UnreadableData('damaged', `${place} is damaged (${reason}). Skep has not changed it. ${remedy}`);
}
