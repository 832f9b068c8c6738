import { BUNDLE_FORMAT, type RunRecord, type ScenarioPlan, type Variant } from '@skep/contract';
import { commandOf, type PlannedRun, planStudy, type StudyPlan } from './plan.ts';

export interface FinishedRun {
  readonly run: PlannedRun;
  readonly record: RunRecord;
}

/** The input of statistics and reports. A single run is a study with one variant and one repeat. */
export interface StudyResults {
  /** The first variant is the baseline. */
  readonly variants: readonly VariantResults[];
  /** Planned runs per variant. An unfinished study has fewer. */
  readonly repeats: number;
  /** The command line that runs the study again. */
  readonly command: string;
}

export interface VariantResults extends Variant {
  /** The scenario with this variant's values. */
  readonly plan: ScenarioPlan;
  /** The finished runs, ordered by seed. */
  readonly runs: readonly RunRecord[];
}

/** Groups the finished runs by variant. */
export function resultsOfStudy(
  { variants, manifest }: StudyPlan,
  finished: readonly FinishedRun[],
): StudyResults {
  const byVariant = Map.groupBy(finished, ({ run }) => run.variant.name);
  return {
    variants: variants.map(({ scenario: _, ...variant }) => ({
      ...variant,
      runs: (byVariant.get(variant.name) ?? []).map(({ record }) => record),
    })),
    repeats: manifest.repeats,
    command: commandOf(manifest),
  };
}

/** The results of one run. `scenario` is the text in its bundle. Throws `ScenarioError`. */
export function resultsOfRun(scenario: string, record: RunRecord): StudyResults {
  const { seed, runner, image, versions } = record;
  const study = planStudy(scenario, { seed, runner, ...(image && { image }), version: versions.skep });
  return resultsOfStudy(study, [{ run: study.runs[0]!, record }]);
}

/** The record of a run that ended without any result, for example because its process crashed. */
export function inconclusiveRecord(
  { name, manifest }: StudyPlan,
  { seed }: PlannedRun,
  problem: string,
): RunRecord {
  const { runner, image, versions } = manifest;
  return {
    ...{ format: BUNDLE_FORMAT, scenario: name, seed, runner, versions },
    ...(image && { image }),
    verdict: 'inconclusive',
    problem,
    metrics: {},
    ...{ expectations: [], downloads: [], peers: [], faults: [], redeployments: [], violations: [] },
  };
}
