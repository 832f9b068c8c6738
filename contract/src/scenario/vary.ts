/** The fields that turn a scenario into a study. */
import * as z from 'zod';

/** Values by field path, such as `content.0.seeders`. */
const Settings = z.record(z.string(), z.unknown());

/** Each parameter is a field path with a list of values, or a name with named steps. */
export const VaryParameters = z.record(
  z.string(),
  z.union(
    [z.array(z.unknown()).min(1), z.record(z.string(), Settings)],
    'use a list of values, or named steps that each set fields',
  ),
);
export type VaryParameters = z.infer<typeof VaryParameters>;

const ListedVariant = z.strictObject({
  name: z.string().min(1).max(100).optional().describe('Name of the variant. By default, its values.'),
  set: Settings.default({}).describe('Values by field path, such as `content.0.seeders: 2`.'),
});

export const Vary = z.union([VaryParameters, z.array(ListedVariant).min(1)]);
export type Vary = z.infer<typeof Vary>;

export const MAX_REPEATS = 10_000;

export const studyFields = {
  vary: Vary.optional().describe(
    'Variants to compare. A map such as `{ content.0.seeders: [1, 2, 4] }` gives all combinations of its ' +
      'parameters. A parameter can also have named steps that each set several fields. A list gives one ' +
      'variant per entry. The first variant is the baseline.',
  ),
  byRunner: z
    .record(z.string(), Settings)
    .optional()
    .describe('Values by field path for one runner, such as `aws: { limit: 10m }`. Variants override them.'),
  repeats: z
    .int()
    .min(1)
    .max(MAX_REPEATS)
    .optional()
    .describe('Number of runs of each variant, each with another random seed. By default, 1.'),
};
