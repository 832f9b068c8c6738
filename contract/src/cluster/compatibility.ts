/**
 * The table of all that a spec can use beyond the release 0cddb55c. Each entry has two consequences:
 *
 * - An agent of an earlier release lacks its *ability*. The control API withholds the field from such an agent, and a plan
 *   replaces its machine.
 * - An earlier control API would ignore the field, and run the cluster without it. So its first use raises the cluster's
 *   *format*, which makes that control API refuse the store.
 *
 * docs/explanation/control-api.md#stored-formats has the rules.
 */

interface AddedField {
  readonly ability: string;
  readonly format: number;
}

/** By the name of the field in a group. A setting of the program has the same name in the command `run-program`. */
export const addedFields = {
  preStop: { ability: 'pre-stop', format: 3 },
  members: { ability: 'members', format: 3 },
  leader: { ability: 'members', format: 3 },
  volumes: { ability: 'volumes', format: 3 },
  iamRole: { ability: 'iam-role', format: 3 },
  serviceAccount: { ability: 'service-account', format: 3 },
} as const satisfies Record<string, AddedField>;

type FieldName = keyof typeof addedFields;
type Settings = { readonly [Name in FieldName]?: unknown };
type Spec = { readonly groups?: Readonly<Record<string, Settings>> | undefined };

/** The format of a cluster that uses no added field. */
export const BASE_FORMAT = 2;
/** The highest format that this release reads. */
export const LATEST_FORMAT = 3;
/** By format, the first version of Skep that reads it. */
const firstReaders: Readonly<Record<number, string>> = { 2: '0.1.0', 3: '0.2.0' };

export const firstReaderOf = (format = BASE_FORMAT): string => firstReaders[format]!;

const fieldsIn = (settings: Settings): FieldName[] =>
  (Object.keys(addedFields) as FieldName[]).filter((name) => settings[name] !== undefined);

/** The fields of these settings that an agent with these abilities does not understand. */
export function fieldsBeyond(abilities: readonly string[], settings: Settings): FieldName[] {
  return fieldsIn(settings).filter((name) => !abilities.includes(addedFields[name].ability));
}

/** The settings without the fields that such an agent does not understand. */
export function withinAbilities<T extends Settings>(abilities: readonly string[], settings: T): T {
  const withheld: string[] = fieldsBeyond(abilities, settings);
  return Object.fromEntries(Object.entries(settings).filter(([name]) => !withheld.includes(name))) as T;
}

/** The format that a cluster needs for this spec, if that is higher than its own. A format never falls. */
export function raisedFormat(
  spec: Spec,
  current = BASE_FORMAT,
): { readonly format: number; readonly note: string } | undefined {
  const used = new Set(Object.values(spec.groups ?? {}).flatMap(fieldsIn));
  const fields = [...used].filter((name) => addedFields[name].format > current);
  if (fields.length === 0) return undefined;
  const format = Math.max(...fields.map((name) => addedFields[name].format));
  const note =
    `With ${fields.join(', ')}, the cluster gets the format ${format}. ` +
    `While it exists, Skep cannot go back to a version before ${firstReaderOf(format)}.`;
  return { format, note };
}
