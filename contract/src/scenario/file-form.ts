/**
 * Derives the form of a schema that scenario files use. For example, `graceMs: 6000` becomes `grace: 6s`, and
 * `upBytesPerSecond: 1250000` becomes `up: 10 Mbit/s`. A number from 0 to 1 may be a percentage. Parsing returns
 * the original form, but errors use the field names in the file.
 */
import * as z from 'zod';
import { Duration, Rate, Share, SignedDuration, Size } from './quantities.ts';

/** Unit suffixes, longest first. Files omit the suffix and put the unit in the value. */
const suffixes: readonly (readonly [suffix: string, quantity: z.ZodType<number>])[] = [
  ['BytesPerSecond', Rate],
  ['bytesPerSecond', Rate],
  ['Ms', Duration],
];

interface FileField {
  readonly name: string;
  readonly quantity: z.ZodType<number> | undefined;
}

/** A field's name and quantity in files. For example, `graceMs` is named `grace` and takes a Duration. */
export function fileField(name: string): FileField {
  if (name === 'bytes' || name === 'pieceSize') return { name, quantity: Size };
  if (name === 'skewMs') return { name: 'skew', quantity: SignedDuration };
  for (const [suffix, quantity] of suffixes) {
    if (name === suffix) return { name: 'rate', quantity };
    if (name.endsWith(suffix)) return { name: name.slice(0, -suffix.length), quantity };
  }
  return { name, quantity: undefined };
}

/** Returns a schema that accepts the file form and has the same output as `schema`. */
export function fileForm<S extends z.ZodType>(schema: S): z.ZodType<z.output<S>> {
  return convert(schema, undefined) as z.ZodType<z.output<S>>;
}

const errorOf = ({ def }: z.ZodType) => ({ error: def.error as z.core.$ZodErrorMap | undefined });

function convert(schema: z.ZodType, quantity: z.ZodType<number> | undefined): z.ZodType {
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodDefault || schema instanceof z.ZodPrefault) {
    return convert(schema.unwrap() as z.ZodType, quantity).optional();
  }
  if (schema instanceof z.ZodNumber) {
    if (quantity !== undefined) return within(quantity, schema);
    return schema.minValue === 0 && schema.maxValue === 1 ? Share : schema;
  }
  // Pipe into the original schema to apply its limits, refinements and defaults.
  if (schema instanceof z.ZodObject) return convertObject(schema).pipe(schema);
  if (schema instanceof z.ZodRecord) {
    const key = schema.keyType as z.ZodString;
    return z
      .partialRecord(key, convert(schema.valueType as z.ZodType, quantity), errorOf(schema))
      .pipe(schema);
  }
  if (schema instanceof z.ZodArray) {
    return z.array(convert(schema.element as z.ZodType, quantity), errorOf(schema)).pipe(schema);
  }
  if (schema instanceof z.ZodDiscriminatedUnion) {
    const options = schema.options.map((option) => convert(option as z.ZodType, undefined));
    return z.discriminatedUnion(schema.def.discriminator, options as [z.ZodObject, ...z.ZodObject[]]);
  }
  if (schema instanceof z.ZodUnion) {
    const options = schema.options.map((option) => convert(option as z.ZodType, quantity));
    return z.union(options, errorOf(schema));
  }
  return schema;
}

/** The result is always strict, so that a misspelled field is an error. */
function convertObject(object: z.ZodObject): z.ZodType {
  const shape: Record<string, z.ZodType> = {};
  const keys = new Map<string, string>();
  for (const [key, schema] of Object.entries(object.shape) as [string, z.ZodType][]) {
    const { name, quantity } = fileField(key);
    const converted = convert(schema, quantity);
    const description = describe(schema, quantity);
    shape[name] = description === undefined ? converted : converted.describe(description);
    keys.set(name, key);
  }
  return z.strictObject(shape, errorOf(object)).transform((given: Record<string, unknown>) => {
    const entries = Object.entries(given).filter(([, value]) => value !== undefined);
    return Object.fromEntries(entries.map(([name, value]) => [keys.get(name)!, value]));
  });
}

/** Applies the limits of `number` to a quantity. Error messages show the limit with a unit. */
function within(quantity: z.ZodType<number>, number: z.ZodNumber): z.ZodType<number> {
  return quantity.superRefine((value, context) => {
    for (const issue of number.safeParse(value).error?.issues ?? []) {
      const format = (limit: number | bigint) => formatQuantity(Number(limit), quantity);
      const message =
        issue.code === 'too_small'
          ? `The minimum is ${format(issue.minimum)}.`
          : issue.code === 'too_big'
            ? `The maximum is ${format(issue.maximum)}.`
            : issue.message;
      context.addIssue({ code: 'custom', message });
    }
  });
}

function describe(schema: z.ZodType, quantity: unknown): string | undefined {
  const { description } = schema;
  const fallback = schema instanceof z.ZodDefault ? schema.def.defaultValue : undefined;
  if (fallback === undefined || typeof fallback === 'object') return description;
  const shown = typeof fallback === 'number' ? formatQuantity(fallback, quantity) : String(fallback);
  return `${description === undefined ? '' : `${description} `}Default: ${shown}.`;
}

function formatQuantity(value: number, quantity: unknown): string {
  if (quantity === Duration || quantity === SignedDuration) return formatTime(value);
  if (quantity === Rate) return `${value} B/s`;
  return quantity === Size ? `${value} B` : String(value);
}

/** Formats a time in the largest unit that divides it evenly: 90000 becomes `90s`. */
export function formatTime(ms: number): string {
  if (ms !== 0 && ms % 3_600_000 === 0) return `${ms / 3_600_000}h`;
  if (ms !== 0 && ms % 60_000 === 0) return `${ms / 60_000}m`;
  return ms % 1_000 === 0 ? `${ms / 1_000}s` : `${ms}ms`;
}

/** Replaces field names in a message with their names in files: `delayMs` becomes `delay`. The metric `app.delayMs` stays. */
export function withFileFieldNames(message: string): string {
  return message.replace(/(?<!\.)\b[a-z][A-Za-z]*(?:Ms|BytesPerSecond)\b/g, (name) => fileField(name).name);
}
