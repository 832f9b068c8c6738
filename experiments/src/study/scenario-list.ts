import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runnerLimits, type ScenarioView } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { planStudy } from '../plan/plan.ts';

interface ListOptions {
  /** The runners of the control API. */
  readonly runners: readonly string[];
  /** No runner can perform a larger study. */
  readonly maxRuns: number;
  readonly onError: (message: string) => void;
}

/** Describes the scenarios in a directory, if it exists. Reports and skips invalid files. Never rejects. */
export async function readScenarios(
  directory: string,
  { runners, maxRuns, onError }: ListOptions,
): Promise<ScenarioView[]> {
  const files = await readdir(directory).catch(() => []);
  const scenarios: ScenarioView[] = [];
  for (const file of files.filter((name) => name.endsWith('.yaml')).sort()) {
    try {
      // Reading one file at a time lets the control API answer other requests between the plans.
      const text = await readFile(join(directory, file), 'utf8');
      const { name, variants, runs } = planStudy(text, { seed: '1', runner: 'sim', version: '' });
      const canPerform = (runner: string) =>
        runs.length <= maxRuns && variants.every(({ plan }) => runnerLimits(plan, runner).length === 0);
      const { question = name } = variants[0]!.plan;
      scenarios.push({ name, question, text, runs: runs.length, runners: runners.filter(canPerform) });
    } catch (error) {
      onError(`skipping the scenario ${file} (${messageOf(error)})`);
    }
  }
  return scenarios;
}
