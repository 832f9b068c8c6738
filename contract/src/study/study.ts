/** A study runs each variant of a scenario several times, each time with another random seed. */
import * as z from 'zod';
import { RunTarget } from '../cluster/lasting-run.ts';
import { VaryParameters } from '../scenario/vary.ts';
import { RunnerName } from './runner-name.ts';

export const studyFiles = {
  /** One StudyManifest. */
  manifest: 'study.json',
  /** One row per finished run. */
  table: 'runs.csv',
  /** The same rows, as one JSON object per line. */
  rows: 'runs.ndjson',
  /** The verdict and the statistics. */
  summary: 'summary.json',
  report: 'report.html',
  /** The folder with one bundle per run. */
  bundles: 'runs',
  /** The folder with the bundles that do not count, such as inconclusive runs that were repeated. */
  attempts: 'attempts',
} as const;

/** One combination of parameter values. */
export const Variant = z.strictObject({
  /** A short label that is unique in the study, such as `seeders=2`. */
  name: z.string().min(1).max(200),
  /** Values as a scenario file writes them, by field path: `{"content.0.seeders": 2}`. */
  values: z.record(z.string(), z.unknown()),
  /** The chosen step of each parameter that has named steps. */
  steps: z.record(z.string(), z.string()).optional(),
});
export type Variant = z.infer<typeof Variant>;

/** All inputs of a study. Two folders hold the same study if their manifests differ only in `repeats` and `file`. */
export const StudyManifest = z
  .strictObject({
    /** The text of the scenario file. */
    scenario: z.string(),
    /** Parameters that were added to those of the file. */
    vary: VaryParameters.optional(),
    /** The first variant is the baseline. A scenario without `vary` has one variant, without values. */
    variants: z.array(Variant).min(1),
    repeats: z.int().min(1),
    /** The seed of the first repeat. Each further repeat adds 1. All variants use the same seeds. */
    seed: z.string().regex(/^[0-9]{1,21}$/),
    runner: RunnerName,
    target: RunTarget.optional(),
    /** The container image, if it is not the default. */
    image: z.string().optional(),
    /** For programs, images and other clients: the path of the scenario file. The commands start in its folder. */
    file: z.string().optional(),
    /** For the same studies: the digest of each file and image that Skep could see, by its name. */
    code: z.record(z.string(), z.string()).optional(),
    /** The image of each `build`. Absent for shards, because each computer builds its own. */
    builtImages: z.record(z.string(), z.string()).optional(),
    versions: z.strictObject({ skep: z.string() }),
  })
  .meta({ id: 'StudyManifest' });
export type StudyManifest = z.infer<typeof StudyManifest>;
