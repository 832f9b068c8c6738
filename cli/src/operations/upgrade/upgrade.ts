/** Brings the parts of Skep that run in the background to the version of this command. */
import { join } from 'node:path';
import type { Context } from '../../basics/context.ts';
import { CliError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { confirm } from '../../basics/terminal/confirm.ts';
import type { UpgradeFlags } from '../../runners/interface/upgrade.ts';
import { type PlannedUpgrade, planControlApi } from './control-api.ts';

/** Plans the upgrade of the control API of `skep up`, and of the seedbox. */
export async function planAll(context: Context, flags: UpgradeFlags): Promise<PlannedUpgrade[]> {
  const directory = stateDirectory(context.env);
  const steps = [
    await planControlApi(context, directory, flags),
    await planControlApi(context, join(directory, 'ui'), flags),
  ];
  return steps.filter((step) => step !== undefined);
}

/** Shows the plan through `print`. Unless this is a dry run, it then asks about unfinished studies, and performs the steps. */
export async function performUpgrade(
  context: Context,
  steps: readonly PlannedUpgrade[],
  flags: UpgradeFlags,
  print: (line: string) => void,
): Promise<void> {
  print('Plan for Skep itself:');
  for (const { part, from, to, notes } of steps) {
    print(`  ${part.padEnd(14)}from ${from}`);
    print(`  ${''.padEnd(14)}to   ${to}`);
    for (const note of notes) print(`  ${note}`);
  }
  if (flags.dryRun) return;
  if (steps.some(({ endedStudies }) => endedStudies.length > 0))
    await confirm(context, { text: 'End the unfinished studies?', yes: flags.yes ?? false });
  for (const step of steps) {
    context.output.note(`Replacing the ${step.part}.`);
    await step.perform();
    print(`The ${step.part} now runs Skep ${step.to}.`);
  }
}

/** The first step of `skep up` and `skep ui`. A later control API stays, and serves this command as well as it can. */
export async function upgradeFirst(context: Context, directory: string, flags: UpgradeFlags): Promise<void> {
  const step = await planControlApi(context, directory, flags).catch((error) => {
    if (error instanceof CliError && error.code === 'older-command') return undefined;
    throw error;
  });
  if (step !== undefined) await performUpgrade(context, [step], flags, (line) => context.output.note(line));
}
