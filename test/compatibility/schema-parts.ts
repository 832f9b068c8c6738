/** Compares two schemas by their JSON Schemas. It misses the rules that only code states, such as a `refine`. */
import * as z from 'zod';

const rules = [
  'type',
  'format',
  'pattern',
  'minimum',
  'maximum',
  'exclusiveMinimum',
  'exclusiveMaximum',
] as const;
const sizes = ['minLength', 'maxLength', 'minItems', 'maxItems'] as const;

/**
 * Lists all that a schema says, as `PATH FACT`. In a path, `*` stands for each entry of a list or a record, and `(KIND)`
 * for one member of a union.
 */
export function partsOf(schema: z.ZodType, root = ''): Set<string> {
  const whole = z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' });
  function walk(given: z.core.JSONSchema._JSONSchema | undefined, path: string): string[] {
    if (typeof given !== 'object') return [];
    if (given.$ref) return walk(whole.$defs![given.$ref.split('/').at(-1)!], path);
    const {
      properties = {},
      required = [],
      anyOf = [],
      oneOf = [],
      allOf = [],
      additionalProperties,
    } = given;
    const kind = Object(properties.kind).const;
    const at = kind ? `${path}(${kind})` : path;
    const values = given.enum ?? [given.const ?? []].flat();
    return [
      ...[...rules, ...sizes].flatMap((rule) =>
        rule in given ? `${at} has the ${rule} ${given[rule]}` : [],
      ),
      ...values.map((value) => `${at} can be ${value}`),
      ...(additionalProperties === false ? [`${at} is strict`] : []),
      ...Object.entries(properties).flatMap(([name, field]) => [
        `${at}.${name} exists`,
        ...(required.includes(name) ? [`${at}.${name} is required`] : []),
        ...walk(field, `${at}.${name}`),
      ]),
      ...[...anyOf, ...oneOf, ...allOf].flatMap((each) => walk(each, at)),
      ...walk(given.propertyNames, `${at}.*(key)`),
      ...[additionalProperties, given.items, given.prefixItems]
        .flat()
        .flatMap((each) => walk(each, `${at}.*`)),
    ];
  }
  return new Set(walk(whole, root));
}

export const pathOf = (part: string): string => part.slice(0, part.indexOf(' '));

/** The parts that only `one` has. A whole field counts as one part, unless it is also required. */
function onlyIn(one: ReadonlySet<string>, other: ReadonlySet<string>): string[] {
  const parts = [...one.difference(other)];
  const fields = parts.filter((part) => part.endsWith(' exists')).map(pathOf);
  const isInside = (part: string, field: string) =>
    [`${field}.`, `${field}(`].some((start) => part.startsWith(start)) ||
    (pathOf(part) === field && !/ (exists|is required)$/.test(part));
  return parts.filter((part) => !fields.some((field) => isInside(part, field)));
}

export function changesBetween(old: ReadonlySet<string>, current: ReadonlySet<string>) {
  return { added: onlyIn(current, old), removed: onlyIn(old, current) };
}
