/** Reads scenario files for the commands. */
import type { ScenarioIssue, ScenarioPlan } from '@skep/contract';
import {
  describeMistake,
  maxScenarioBytes,
  planStudy,
  ScenarioError,
  type StudyOptions,
  type StudyPlan,
} from '@skep/experiments';
import type { Host } from '@skep/p2p-core/host';
import type { Context } from '../context.ts';
import { exitCodes } from '../exit-codes.ts';
import { CliError } from '../failure.ts';
import { readInputFile } from '../input-file.ts';
import { runnersFor } from '../runners/registry.ts';
import { countOf, printable } from '../terminal/format.ts';
import { version } from '../version.ts';

export type FileOptions = Omit<StudyOptions, 'version'>;

/** Plans the study in a file. Rejects with `ScenarioError`, or with `HostError` if the file is unreadable. */
export async function planFile(host: Host, path: string, options: FileOptions): Promise<StudyPlan> {
  const text = decode(await readInputFile(host, path, maxScenarioBytes));
  return planStudy(text, {
    ...options,
    version,
    check: (plan, variant) => [...unknownRunners(plan), ...(options.check?.(plan, variant) ?? [])],
  });
}

/** Like `planFile`, but prints each mistake and rejects with `CliError` (`bad-scenario`). */
export async function loadStudy(
  { host, output }: Context,
  path: string,
  options: FileOptions,
): Promise<StudyPlan> {
  try {
    return await planFile(host, path, options);
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    const { mistakes } = error;
    const lines = mistakes.map((mistake) => printable(describeMistake(path, mistake)));
    if (lines.length > 1) output.note(lines.join('\n'));
    const message = lines.length > 1 ? `${path} has ${countOf(lines.length, 'mistake')}.` : lines[0]!;
    throw new CliError('bad-scenario', exitCodes.usage, message, { details: { mistakes } });
  }
}

function decode(bytes: Uint8Array): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    throw new ScenarioError([{ message: 'The file is not valid UTF-8.' }]);
  }
}

function unknownRunners({ runners = [] }: ScenarioPlan): ScenarioIssue[] {
  const names = runnersFor('run').map(({ name }) => name);
  const message = `Unknown runner. Choose one of ${names.join(', ')}.`;
  return runners.flatMap((name, index) =>
    names.includes(name) ? [] : [{ path: ['runners', index], message }],
  );
}
