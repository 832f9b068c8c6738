import type { RunRecord, ScenarioPlan, Variant } from '@skep/contract';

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
