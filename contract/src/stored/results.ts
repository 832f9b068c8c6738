/** The formats of a bundle's `run.json`, and of a study's `study.json`. */
import { BUNDLE_FORMAT, RunRecord } from '../study/bundle.ts';
import { StudyManifest } from '../study/study.ts';
import type { Fields, Format } from './format.ts';

/**
 * The first two releases both wrote this version and the format 1, although only the first had the action
 * `upgrade`.
 */
const FIRST_VERSION = '0.1.0';

export const runRecordFormat: Format<RunRecord> = {
  schema: RunRecord,
  version: BUNDLE_FORMAT,
  versionOf: ({ format, versions }) => (format === 1 && Object(versions).skep === FIRST_VERSION ? 0 : format),
  migrations: {
    0: ({ faults, ...record }) => ({
      ...record,
      faults: Array.isArray(faults) ? faults.map(withoutUpgradeKind) : faults,
    }),
  },
  remedy:
    'Restore it. In a study, you can also move the run’s folder away. The build of Skep that has begun the study can then repeat that run.',
};

const withoutUpgradeKind = (fault: Fields) =>
  fault?.kind === 'upgrade' ? { ...fault, kind: 'update' } : fault;

export const studyManifestFormat: Format<StudyManifest> = {
  schema: StudyManifest,
  remedy:
    'Restore it, or move the folder away to start the study again. Each run in it can still give its own report.',
};

/** Whether a saved scenario of this version means its numbers as they were typed. The first one has named a variant `1.10` as `1.1`. */
export const keptSpelling = (version: string): boolean => version !== FIRST_VERSION;

/**
 * Converts the fields of a scenario that this version of Skep has saved, so that today's schema reads them.
 * The result is good only for a report, which takes the timeline from the events. A run would lack the
 * actions that no longer exist.
 */
export function savedScenario(version: string, scenario: unknown): unknown {
  if (version !== FIRST_VERSION) return scenario;
  const { timeline, hunt } = Object(scenario);
  const withoutUpgrades = (actions: Fields[]) => actions.filter((action) => action?.upgrade === undefined);
  return {
    ...Object(scenario),
    ...(Array.isArray(timeline) && { timeline: withoutUpgrades(timeline) }),
    ...(Array.isArray(hunt?.actions) && { hunt: { ...hunt, actions: withoutUpgrades(hunt.actions) } }),
  };
}
