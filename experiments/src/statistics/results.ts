import {
  BUNDLE_FORMAT,
  type BundleTable,
  isOwnMetric,
  parseMetric,
  type RunEvent,
  type RunRecord,
  type RunSample,
  type ScenarioPlan,
  type Variant,
} from '@skep/contract';
import type { HistoryEntry } from '@skep/contract/study/history';
import { commandOf, type PlannedRun, planStudy, type StudyPlan } from '../plan/plan.ts';
import { secretsOfPlan } from '../plan/plan-secrets.ts';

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
  /** The run that the report plots over time: the first one that failed, or else that saw a failure, or else that passed. */
  readonly example?: { readonly run: RunRecord } & RunData;
  /** The saved data of one of `runs`. */
  dataOf?(run: RunRecord): RunData;
  /** The figures that were cut to the time which the compared runs share, each with the end of that time. */
  readonly sharedUntilMs?: Readonly<Record<string, number>>;
}

/** Reads the rows of a table. Throws an error with the code `no-data` if they are fewer than `count`. */
export type TableReader = (name: BundleTable, count: number) => Record<string, string>[];

export interface RunData {
  /** The path of the run's bundle from the folder of the report, if these differ. */
  readonly folder?: string;
  samples(): Iterable<RunSample>;
  events(): Iterable<RunEvent>;
  /** The operations of a workload. */
  history?(): Iterable<HistoryEntry>;
  readonly table?: TableReader;
}
type DataReader = (run: PlannedRun) => RunData;

/** Groups the finished runs by variant. */
export function resultsOfStudy(
  { variants, manifest }: StudyPlan,
  finished: readonly FinishedRun[],
  readData?: DataReader,
): StudyResults {
  const byVariant = Map.groupBy(finished, ({ run }) => run.variant.name);
  return {
    variants: variants.map(({ scenario: _, ...variant }) => {
      const own = byVariant.get(variant.name) ?? [];
      const recorded = own.filter(
        ({ record }) =>
          record.logs || Object.keys(record.metrics).some((name) => isOwnMetric(parseMetric(name))),
      );
      const firstThat = (verdict: string) => recorded.find(({ record }) => record.verdict === verdict);
      const excused = recorded.find(({ record }) => record.expectations.some(({ causedBy }) => causedBy));
      const first = firstThat('failed') ?? excused ?? firstThat('passed') ?? recorded[0];
      const example = first &&
        readData && { run: first.record, ...withoutEnv(readData(first.run), first.run) };
      const planned = new Map(own.map(({ run, record }) => [record, run]));
      const dataOf = readData && ((record: RunRecord) => readData(planned.get(record)!));
      return {
        ...variant,
        runs: own.map(({ record }) => record),
        ...(example && { example }),
        ...(dataOf && { dataOf }),
      };
    }),
    repeats: manifest.repeats,
    command: commandOf(manifest),
  };
}

/** An earlier release has saved its events with the values of `env`. */
function withoutEnv(data: RunData, { variant }: PlannedRun): RunData {
  const env = secretsOfPlan(variant.plan, variant.name);
  return { ...data, events: () => Iterator.from(data.events()).map((event) => env.hideIn(event)) };
}

/** The results of one run. `scenario` is the text in its bundle. Throws `ScenarioError`. */
export function resultsOfRun(scenario: string, record: RunRecord, readData?: DataReader): StudyResults {
  const { seed, runner, image, target, versions } = record;
  const study = planStudy(scenario, {
    seed,
    runner,
    target,
    ...(image && { image }),
    version: versions.skep,
    isSaved: true,
  });
  const run = study.runs[0]!;
  return resultsOfStudy(study, [{ run, record: secretsOfPlan(run.variant.plan).hideIn(record) }], readData);
}

/** The record of a run that ended without any result, for example because its process crashed. */
export function inconclusiveRecord(
  { name, manifest }: StudyPlan,
  { seed }: PlannedRun,
  problem: string,
): RunRecord {
  const { runner, image, target, versions } = manifest;
  return {
    format: BUNDLE_FORMAT,
    scenario: name,
    seed,
    runner,
    ...(target && { target }),
    versions,
    ...(image && { image }),
    verdict: 'inconclusive',
    problem,
    metrics: {},
    expectations: [],
    downloads: [],
    peers: [],
    faults: [],
    redeployments: [],
    violations: [],
  };
}
