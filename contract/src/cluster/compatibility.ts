/**
 * Running software works with the release before it, and stored data opens from every release.
 * docs/explanation/control-api.md#stored-formats has the rules.
 *
 * `addedFields` lists all that a spec could not use in the format 2. Each entry has two consequences:
 *
 * - An agent of an earlier release lacks its *ability*. The control API withholds the setting from such an agent, and a
 *   plan replaces its machine.
 * - An earlier control API would ignore or misread the setting. So its first use raises the cluster's *format*, which
 *   makes that control API refuse the store.
 */
import type * as z from 'zod';
import { isEarlier, version } from '../versions.ts';

/** The oldest control API and agent that work with this version, and so the end of the way back. */
export const PREVIOUS_RELEASE = '0.2.0';

export const isTooOld = (other: string): boolean => isEarlier(other, PREVIOUS_RELEASE);

/** Explains why an upgrade must wait. `running` has the parts that are too old, such as `the control API`. */
export function describeTooOld(running: string): string {
  return (
    `Skep ${version} cannot work with a release before ${PREVIOUS_RELEASE}, and such a release still runs ${running}. ` +
    `First upgrade to ${PREVIOUS_RELEASE}, and run \`skep nodes redeploy GROUP\` there for each group. See docs/how-to/upgrade-skep.md.`
  );
}

interface AddedField {
  readonly ability: string;
  readonly format: number;
  /** Set if the field is older than this entry. It accepts the new forms of the value, and none of the old ones. */
  readonly form?: z.ZodType;
}

/**
 * By the path of the field in a group, such as `preStop` or `ready.tcp`. A `*` stands for each entry of a list or a
 * record. A setting that the agent reads has the same path in the command `run-program`.
 */
export const addedFields: Readonly<Record<string, AddedField>> = {
  preStop: { ability: 'pre-stop', format: 3 },
  members: { ability: 'members', format: 3 },
  leader: { ability: 'members', format: 3 },
  volumes: { ability: 'volumes', format: 3 },
  iamRole: { ability: 'iam-role', format: 3 },
  serviceAccount: { ability: 'service-account', format: 3 },
};

type Spec = { readonly groups?: Readonly<Record<string, object>> | undefined };

/** The format of a cluster that uses no added field. */
export const BASE_FORMAT = 2;
/** The highest format that this release reads. */
export const LATEST_FORMAT = 4;
/** By format, the first version of Skep that reads it. */
const firstReaders: Readonly<Record<number, string>> = { 2: '0.1.0', 3: '0.2.0', 4: '0.3.0' };

export const firstReaderOf = (format = BASE_FORMAT): string => firstReaders[format]!;

/** Returns `value` without the parts at this path that have the form. If there are none, it returns `value` itself. */
function without(value: unknown, [step, ...rest]: readonly string[], form: z.ZodType | undefined): unknown {
  if (step === undefined) return form === undefined || form.safeParse(value).success ? undefined : value;
  if (typeof value !== 'object' || value === null) return value;
  const before = Object.entries(value);
  const after = before.map(([key, part]) => [
    key,
    step === '*' || step === key ? without(part, rest, form) : part,
  ]);
  if (after.every(([, part], at) => part === before[at]![1])) return value;
  const kept = after.filter(([, part]) => part !== undefined);
  return Array.isArray(value) ? kept.map(([, part]) => part) : Object.fromEntries(kept);
}

const withoutField = (settings: unknown, path: string) =>
  without(settings, path.split('.'), addedFields[path]!.form);

/** The entries of `addedFields` that a group's spec uses. */
export function addedFieldsIn(group: object): string[] {
  return Object.keys(addedFields).filter((path) => withoutField(group, path) !== group);
}

/** Those of these entries that an agent with these abilities does not understand. */
export function fieldsBeyond(abilities: readonly string[], paths: readonly string[]): string[] {
  return paths.filter((path) => !abilities.includes(addedFields[path]!.ability));
}

/** The settings without the parts that such an agent does not understand. */
export function withinAbilities<T extends object>(abilities: readonly string[], settings: T): T {
  return fieldsBeyond(abilities, Object.keys(addedFields)).reduce(withoutField, settings) as T;
}

/** The format that a cluster needs for this spec, if that is higher than its own. A format never falls. */
export function raisedFormat(
  spec: Spec,
  current = BASE_FORMAT,
): { readonly format: number; readonly note: string } | undefined {
  const used = [...new Set(Object.values(spec.groups ?? {}).flatMap(addedFieldsIn))];
  const format = Math.max(current, ...used.map((path) => addedFields[path]!.format));
  if (format === current) return undefined;
  const causes = used
    .filter((path) => addedFields[path]!.format === format)
    .map((path) => (addedFields[path]!.form ? `this form of ${path.replaceAll('.*', '')}` : path));
  const note =
    `With ${causes.join(', ')}, the cluster gets the format ${format}. ` +
    `While it exists, Skep cannot go back to a version before ${firstReaderOf(format)}.`;
  return { format, note };
}

/** Like `raisedFormat`, but only if the previous release cannot read the new format. */
export function endOfWayBack(spec: Spec, current?: number): ReturnType<typeof raisedFormat> {
  const raised = raisedFormat(spec, current);
  return raised && isEarlier(PREVIOUS_RELEASE, firstReaderOf(raised.format)) ? raised : undefined;
}
