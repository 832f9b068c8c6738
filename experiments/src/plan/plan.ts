/** Turns the text of a scenario into a study: a checked plan for each variant, and a numbered list of runs. */

import {
  bundleFiles,
  keptSpelling,
  type RunTarget,
  Scenario,
  type ScenarioIssue,
  type ScenarioPlan,
  type StudyManifest,
  savedScenario,
  scenarioIssues,
  studyFields,
  unknownNodesDuringUpdates,
  type Variant,
  type VaryParameters,
  withIdleClients,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { stringify } from 'yaml';
import * as z from 'zod';
import { scenarioWith } from './hunt/scenario-text.ts';
import { type HuntPlan, huntIssues, huntPlanOf, Targets } from './hunt/targets.ts';
import { baselineTimeline } from './hunt/timelines.ts';
import { isFields, withPatch } from './merge-patch.ts';
import { fieldName, type Mistake, ScenarioError, ScenarioSource } from './scenario-source.ts';
import { shellCommand } from './shell-command.ts';
import { settingsOfTarget, UPDATE_LIMIT } from './target.ts';
import { type Choice, type Setting, settingsOf, variantsOf, withSetting } from './variants.ts';

const MAX_RUNS = 100_000;
/** Limits the text of all variants together, and with it the time to check them. */
const MAX_EXPANDED_CHARS = 20_000_000;

export interface StudyOptions {
  /** The seed of the first repeat, in decimal digits. */
  readonly seed: string;
  readonly runner: string;
  readonly version: string;
  /** The container image, if it is not the default. */
  readonly image?: string;
  /** Parameters to add to the file's `vary`. */
  readonly vary?: VaryParameters;
  /** Replaces the file's `repeats`. */
  readonly repeats?: number;
  /** Set by `skep hunt`. The scenario may then rely on faults, even if it has neither those nor `hunt`. */
  readonly isHunt?: boolean;
  /** Set for a run on a lasting cluster. See `optionsForCluster`. */
  readonly target?: RunTarget | undefined;
  /** Set if `version` has saved the scenario with its results. The plan is then good only for a report. */
  readonly isSaved?: true;
  /** Further rules for each variant, such as those of a runner. */
  readonly check?: (plan: ScenarioPlan, variant: string) => readonly ScenarioIssue[];
}

export interface PlannedVariant extends Variant {
  readonly plan: ScenarioPlan;
  /** The text of a scenario that runs this variant alone. Bundles store it. */
  readonly scenario: string;
}

export interface PlannedRun {
  /** Counted from 1. A run keeps its number and its name when the study gets more repeats. */
  readonly number: number;
  /** The name of the run's bundle. */
  readonly name: string;
  readonly variant: PlannedVariant;
  /** Counted from 1. */
  readonly repeat: number;
  readonly seed: string;
}

export interface StudyPlan {
  readonly name: string;
  readonly manifest: StudyManifest;
  readonly variants: readonly PlannedVariant[];
  /** The first repeat of every variant comes first, so an interrupted study already compares them all. */
  readonly runs: readonly PlannedRun[];
  /** The scenario as it was written, if a hunt can run it. With `hunt`, the variants have the hunt's run without faults. */
  readonly hunt?: { readonly text: string; readonly plan: HuntPlan; readonly isWritten: boolean };
}

/** Plans a study. A plain scenario gives one run. Throws `ScenarioError` with the mistakes of all variants. */
export function planStudy(text: string, options: StudyOptions): StudyPlan {
  const fields = Object(new ScenarioSource(text).value);
  if (options.target) return planAsWritten(text, options, settingsOfTarget(options.target, fields));
  const { workload, messages, hunt, cluster, vary = options.vary, byRunner } = fields;
  if (workload !== undefined && (cluster ?? vary ?? byRunner) === undefined) {
    const message =
      'A workload needs programs. Add this section, or name a running cluster with `skep run --cluster NAME`.';
    throw new ScenarioError([{ field: 'cluster', message }]);
  }
  const takesDefaults = options.isHunt && (workload ?? messages) !== undefined && hunt === undefined;
  const study = planAsWritten(text, options, takesDefaults ? [{ path: ['hunt'], value: {} }] : []);
  const written = study.variants[0]!.plan;
  const plan = huntPlanOf(written);
  if (plan === undefined) return study;
  if (written.hunt === undefined) return { ...study, hunt: { text, plan, isWritten: false } };
  const baseline = planAsWritten(
    scenarioWith(text, plan, { timeline: baselineTimeline(new Targets(plan)) }),
    options,
  );
  // A study's folder and a control API plan the study again from the manifest, and must see `hunt` too.
  return { ...baseline, manifest: study.manifest, hunt: { text, plan, isWritten: true } };
}

/** The warnings that hold for every run of the study, if there are any. */
export function studyWarnings({ hunt }: StudyPlan): string[] | undefined {
  return hunt?.isWritten ? ['This adds no faults to the scenario. Use `skep hunt` for that.'] : undefined;
}

function planAsWritten(text: string, options: StudyOptions, added: readonly Setting[] = []): StudyPlan {
  const source = new ScenarioSource(text, {
    keepsSpelling: !options.isSaved || keptSpelling(options.version),
  });
  const fields = z.object(studyFields).safeParse(source.value);
  if (!fields.success) {
    const issues = scenarioIssues(Scenario.safeParse(source.value).error ?? fields.error);
    throw new ScenarioError(
      mergeMistakes([{ name: '', mistakes: issues.map((each) => locate(source, each)) }]),
    );
  }
  const choices = variantsOf(source, fields.data.vary ?? {}, options.vary ?? {});
  const repeats = options.repeats ?? fields.data.repeats ?? 1;
  const chars = text.length + JSON.stringify(options.vary ?? {}).length;
  if (choices.length * repeats > MAX_RUNS || choices.length * chars > MAX_EXPANDED_CHARS) {
    const message = `The study is too large. Use fewer variants or repeats, and at most ${MAX_RUNS} runs.`;
    throw new ScenarioError([{ line: source.lineOf(['repeats']), field: 'repeats', message }]);
  }
  const check = (plan: ScenarioPlan, variant: string) => [
    ...unknownVariants(plan, choices),
    ...(plan.hunt ? huntIssues(huntPlanOf(plan)!) : []),
    ...(options.check?.(plan, variant) ?? []),
  ];
  const ofRunner = settingsOf(fields.data.byRunner?.[options.runner] ?? {}, ['byRunner', options.runner]);
  const { update, limit } = Object(source.value);
  const ofUpdate =
    update !== undefined && limit === undefined ? [{ path: ['limit'], value: UPDATE_LIMIT }] : [];
  const checked = choices.map((choice) =>
    checkVariant(
      source,
      { ...choice, settings: [...added, ...ofUpdate, ...ofRunner, ...choice.settings] },
      { ...options, check },
    ),
  );
  const mistakes = mergeMistakes(checked);
  if (mistakes.length > 0) throw new ScenarioError(mistakes);

  const { name } = checked[0]!.plan!;
  const isPlain = choices[0]!.name === '' && fields.data.repeats === undefined;
  const listed = choices.map(({ settings, ...choice }) => ({
    ...choice,
    name: choice.name || name,
    values: Object.fromEntries(settings.map(({ path, value }) => [path.join('.'), value])),
  }));
  const variants = checked.map(({ plan, value }, index) => ({
    ...listed[index]!,
    plan: plan!,
    scenario: isPlain ? text : textOfOneRun(value),
  }));
  const { seed, runner, version, image, vary, target } = options;
  const manifest: StudyManifest = {
    scenario: text,
    ...(vary && { vary }),
    variants: listed,
    repeats,
    seed,
    runner,
    ...(target && { target }),
    ...(image && { image }),
    versions: { skep: version },
  };
  return { name, manifest, variants, runs: runsOf(variants, manifest) };
}

/** Plans the study of a manifest again. Throws `ScenarioError`. */
export function planOfManifest(manifest: StudyManifest): StudyPlan {
  const options = { ...manifest, version: manifest.versions.skep, isSaved: true as const };
  return { ...planStudy(manifest.scenario, options), manifest };
}

/** Returns the plan of a scenario's first variant. Throws `ScenarioError`. */
export function parseScenario(text: string): ScenarioPlan {
  return planStudy(text, { seed: '1', runner: 'sim', version: '', repeats: 1 }).variants[0]!.plan;
}

/** The command that runs the study again from the copy of the scenario in its folder. */
export function commandOf({
  vary = {},
  repeats,
  variants,
  seed,
  runner,
  image,
  target,
}: StudyManifest): string {
  if (target)
    return shellCommand([
      'skep',
      'run',
      bundleFiles.scenario,
      '--seed',
      seed,
      '--cluster',
      target.cluster,
      ...(target.awaitsUpdate ? ['--await-update'] : []),
    ]);
  const parameters = Object.entries(vary).flatMap(([key, values]) => {
    const json = JSON.stringify(values);
    return ['--vary', Array.isArray(values) ? `${key}=${json.slice(1, -1)}` : `{"${key}":${json}}`];
  });
  return shellCommand([
    ...['skep', 'run', bundleFiles.scenario, ...parameters],
    ...(repeats * variants.length > 1 ? ['--repeats', String(repeats)] : []),
    ...['--seed', seed, '--runner', runner],
    ...(image === undefined ? [] : ['--image', image]),
    // Results do not record their cluster. Without these, the command would install Skep in the default namespace.
    ...(runner === 'kubernetes' ? ['--context', 'CONTEXT', '--namespace', 'NAMESPACE'] : []),
  ]);
}

interface CheckedVariant {
  readonly name: string;
  readonly mistakes: readonly Mistake[];
  readonly value?: unknown;
  readonly plan?: ScenarioPlan;
}

function checkVariant(
  source: ScenarioSource,
  choice: Choice,
  { check, target, version, isSaved }: StudyOptions,
): CheckedVariant {
  const issues: ScenarioIssue[] = [];
  let { value } = source;
  for (const setting of choice.settings) {
    if (setting.path.join('.').endsWith('.script.file')) {
      const message = 'This would only rename the script. Vary the whole script, as in { file: other.py }.';
      issues.push({ path: setting.path, message });
    }
    try {
      value = withSetting(value, setting);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      issues.push({ path: setting.path, message: error.message });
    }
  }
  if (isSaved) value = savedScenario(version, value);
  const parse = (fields: unknown, next?: ScenarioPlan['next']) => {
    const { data, error } = Scenario.safeParse(withIdleClients(fields));
    if (error) return { found: scenarioIssues(error) };
    const plan: ScenarioPlan = {
      ...data,
      cluster: withContextsInFolder(data.cluster),
      ...defined({ target, next }),
    };
    const unknown = unknownNodesDuringUpdates(plan);
    return { plan, found: [...unknown, ...(check?.(plan, choice.name || plan.name) ?? [])] };
  };
  const { cluster, update } = Object(value);
  const ofNext = isFields(update)
    ? parse({ ...Object(value), cluster: withPatch(cluster, update) })
    : undefined;
  const { plan, found } = parse(value, ofNext?.plan?.cluster);
  // The next version mostly has the mistakes of the first one too.
  issues.push(...(found.length > 0 ? found : (ofNext?.found.map(inUpdate) ?? [])));
  return { name: choice.name, value, plan, mistakes: issues.map((issue) => locate(source, issue, choice)) };
}

/** A mistake that only the next version has is one of `update`. */
function inUpdate({ path, message }: ScenarioIssue): ScenarioIssue {
  return path[0] === 'cluster'
    ? { path: ['update', ...path.slice(1)], message }
    : { path, message: `after the update, ${message}` };
}

/** Lets the context of each `build` start in the folder of the scenario, so that the builds of two folders get different names. */
function withContextsInFolder(cluster: ScenarioPlan['cluster']): ScenarioPlan['cluster'] {
  const { folder, groups = {} } = cluster;
  if (folder === undefined) return cluster;
  const moved = Object.entries(groups).map(([name, group]) => {
    if (group.build === undefined) return [name, group];
    const { context = '.', ...options } =
      typeof group.build === 'string' ? { context: group.build } : group.build;
    return [
      name,
      { ...group, build: { ...options, context: context === '.' ? folder : `${folder}/${context}` } },
    ];
  });
  return { ...cluster, groups: Object.fromEntries(moved) };
}

function unknownVariants({ expect }: ScenarioPlan, choices: readonly Choice[]): ScenarioIssue[] {
  const names = choices.map(({ name }) => name);
  const advice = names.length > 1 ? `Choose from: ${names.slice(0, 20).join('; ')}` : 'Add it to vary.';
  return (expect.variants ?? []).flatMap((entry, index) =>
    (['of', 'times'] as const)
      .filter((key) => entry[key] !== undefined && !names.includes(entry[key]))
      .map((key) => ({
        path: ['expect', 'variants', index, key],
        message: `There is no variant ${entry[key]}. ${advice}`,
      })),
  );
}

/** A mistake in a varied field belongs to the line in `vary` that sets it. */
function locate(source: ScenarioSource, { path, message }: ScenarioIssue, choice?: Choice): Mistake {
  const startsWith = (whole: readonly unknown[], start: readonly unknown[]) =>
    start.every((part, index) => String(part) === String(whole[index]));
  const isInFile = source.offsetOf(path) !== source.offsetOf(path.slice(0, -1)) || path.length === 0;
  const setting = choice?.settings.findLast(
    (each) => startsWith(path, each.path) || (!isInFile && startsWith(each.path, path)),
  );
  const place = setting === undefined ? path : setting.origin?.concat(path.slice(setting.path.length));
  return { line: place && source.lineOf(place), ...(path.length > 0 && { field: fieldName(path) }), message };
}

/** Lists each mistake once, in the order of the file. */
function mergeMistakes(variants: readonly CheckedVariant[]): Mistake[] {
  const all = variants.flatMap(({ name, mistakes }) => mistakes.map((mistake) => ({ name, mistake })));
  return [...Map.groupBy(all, ({ mistake }) => JSON.stringify(mistake)).values()]
    .map((same) => {
      const names = [...new Set(same.map(({ name }) => name))];
      return { ...same[0]!.mistake, ...(names.length < variants.length && { variants: names }) };
    })
    .sort((one, other) => (one.line ?? 0) - (other.line ?? 0));
}

/** Leaves out the fields that need more than one run, and `byRunner`, whose values are already set. */
function textOfOneRun(value: unknown): string {
  const scenario = value as { expect: object };
  const expect = { ...scenario.expect, variants: undefined };
  const alone = {
    ...scenario,
    vary: undefined,
    repeats: undefined,
    byRunner: undefined,
    expect,
  };
  return stringify(alone, { aliasDuplicateObjects: false, blockQuote: 'literal' });
}

function runsOf(variants: readonly PlannedVariant[], { repeats, seed: first }: StudyManifest): PlannedRun[] {
  return Array.from({ length: repeats * variants.length }, (_, index) => {
    const variant = variants[index % variants.length]!;
    const earlier = Math.floor(index / variants.length);
    const seed = earlier === 0 ? first : String(BigInt(first) + BigInt(earlier));
    const words = `${String(index + 1).padStart(4, '0')} ${variant.name.slice(0, 60)} seed ${seed}`;
    return { number: index + 1, name: words.replace(/[^\w.]+/g, '-'), variant, repeat: earlier + 1, seed };
  });
}
