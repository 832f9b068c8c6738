/** Expands `vary` into variants, and applies a variant's values to a scenario. */
import type { Vary, VaryParameters } from '@skep/contract';
import { type FieldPath, ScenarioError, type ScenarioSource } from './scenario-source.ts';

const MAX_VARIANTS = 1_000;
const MAX_NAME_LENGTH = 200;
const MAX_VALUE_LENGTH = 40;
/** Fields that describe the whole study. */
const fixedFields = ['name', 'question', 'setup', 'vary', 'repeats', 'byRunner'];

export interface Setting {
  readonly path: readonly string[];
  readonly value: unknown;
  /** The place of the value in the file. Absent if the caller added it. */
  readonly origin?: FieldPath;
}

/** One value of a parameter, or a combination of such values. */
export interface Choice {
  readonly name: string;
  readonly settings: readonly Setting[];
  readonly steps?: Readonly<Record<string, string>>;
}

/**
 * Returns all combinations; the last parameter changes fastest. A parameter in `added` replaces the file's
 * parameter of the same name. Throws `ScenarioError` for too many variants and for ambiguous ones.
 */
export function variantsOf(source: ScenarioSource, vary: Vary, added: VaryParameters): Choice[] {
  const refuse = (message: string) =>
    new ScenarioError([{ line: source.lineOf(['vary']), field: 'vary', message }]);
  const axes = axesOf(source, vary, added);
  const count = axes.reduce((product, axis) => product * axis.length, 1);
  if (count === 0) throw refuse('A parameter has no values. Add one, or remove the parameter.');
  if (count > MAX_VARIANTS) throw refuse(`There are ${count} variants. The maximum is ${MAX_VARIANTS}.`);
  const variants = axes.reduce<Choice[]>(
    (combined, axis) => combined.flatMap((one) => axis.map((other) => combine(one, other))),
    [{ name: '', settings: [] }],
  );
  const name = firstDuplicate(variants.map((variant) => variant.name));
  if (name !== undefined) throw refuse(`Two variants are named ${name}. Remove or rename one.`);
  for (const { name, settings } of variants) {
    if (name.length > MAX_NAME_LENGTH) throw refuse('The variants have very long names. Use named steps.');
    const field = firstDuplicate(settings.map(({ path }) => path.join('.')));
    if (field !== undefined) throw refuse(`Two parameters set ${field}. Remove one.`);
  }
  return variants;
}

function axesOf(source: ScenarioSource, vary: Vary, added: VaryParameters): Choice[][] {
  const parameters = { ...(Array.isArray(vary) ? {} : vary), ...added };
  const axes = Object.entries(parameters).map(([key, values]): Choice[] => {
    const origin = (part: string | number) => (Object.hasOwn(added, key) ? undefined : ['vary', key, part]);
    if (Array.isArray(values)) {
      return values.map((value, index) => ({
        name: label(key, Object.keys(parameters), value, index),
        settings: [{ path: pathOf(key), value, origin: origin(index) }],
      }));
    }
    // JavaScript sorts numeric keys, but the first step in the file must stay the baseline.
    const offset = (step: string) => source.offsetOf(origin(step) ?? []) ?? 0;
    return Object.entries(values)
      .sort(([one], [other]) => offset(one) - offset(other))
      .map(([step, set]) => ({
        name: `${key}=${step}`,
        settings: settingsOf(set, origin(step)),
        steps: { [key]: step },
      }));
  });
  if (!Array.isArray(vary)) return axes;
  const listed = vary.map(({ name, set }, index) => {
    const labels = Object.entries(set).map(([key, value]) => label(key, Object.keys(set), value, index));
    return { name: name ?? (labels.join(',') || 'base'), settings: settingsOf(set, ['vary', index, 'set']) };
  });
  return [listed, ...axes];
}

export function settingsOf(set: Record<string, unknown>, origin: FieldPath | undefined): Setting[] {
  return Object.entries(set).map(([key, value]) => ({
    path: pathOf(key),
    value,
    origin: origin?.concat(key),
  }));
}

function combine(one: Choice, other: Choice): Choice {
  return {
    name: one.name === '' ? other.name : `${one.name},${other.name}`,
    // A whole section comes before a field in it, which it would otherwise overwrite.
    settings: [...one.settings, ...other.settings].sort((a, b) => a.path.length - b.path.length),
    ...((one.steps ?? other.steps) && { steps: { ...one.steps, ...other.steps } }),
  };
}

/** Accepts `content.0.seeders` and `content[0].seeders`. */
function pathOf(key: string): string[] {
  return key.replace(/\[(\d+)\]/g, '.$1').split('.');
}

/** Returns `seeders=2`, with the shortest end of the path that tells it from the other `keys`. */
function label(key: string, keys: readonly string[], value: unknown, index: number): string {
  const isClear = (end: string) =>
    !/^\d/.test(end) && !keys.some((other) => other !== key && `.${other}`.endsWith(`.${end}`));
  const ends = key.split('.').map((_, start, parts) => parts.slice(start).join('.'));
  const text =
    typeof value === 'string' ? value : JSON.stringify(value).replaceAll('"', '').replaceAll(',', ' ');
  return `${ends.findLast(isClear) ?? key}=${text.length > MAX_VALUE_LENGTH ? `#${index + 1}` : text}`;
}

function firstDuplicate(texts: readonly string[]): string | undefined {
  const seen = new Set<string>();
  for (const text of texts) {
    if (seen.has(text)) return text;
    seen.add(text);
  }
  return undefined;
}

/**
 * Returns a copy of the scenario with one field set. The value `null` removes the field. Throws `RangeError`
 * if the path leads nowhere.
 */
export function withSetting(scenario: unknown, { path, value }: Setting): unknown {
  if (fixedFields.includes(path[0]!)) throw new RangeError('All variants share this field. Vary another.');
  const set = (node: unknown, depth: number): unknown => {
    const key = path[depth];
    if (key === undefined) return value;
    const parent = path.slice(0, depth).join('.');
    if (Array.isArray(node)) {
      if (!/^\d+$/.test(key) || Number(key) >= node.length) {
        throw new RangeError(`The list ${parent} has no entry ${key}. Entries are numbered from 0.`);
      }
      return node.with(Number(key), set(node[Number(key)], depth + 1));
    }
    if (node !== undefined && typeof node !== 'object') {
      throw new RangeError(`${parent} has no fields. Vary ${parent} as a whole.`);
    }
    const fields = new Map(Object.entries(node ?? {}));
    const child = set(fields.get(key), depth + 1);
    if (child !== null) fields.set(key, child);
    else if (!fields.delete(key)) throw new RangeError('The scenario has no such field to remove.');
    return Object.fromEntries(fields);
  };
  return set(scenario, 0);
}

/** Whether `pattern` is the variant's name, or some of its parts: `seeders=2` matches `seeders=2,peers=9`. */
export function matchesVariant(name: string, pattern: string): boolean {
  return pattern.split(',').every((part) => name.split(',').includes(part));
}
