/** Decides from the arguments of `skep hunt` what to hunt in, where, and for how long. */

import { join } from 'node:path';
import { hasPrograms } from '@skep/contract';
import { planStudy, runSizeOf, type StudyPlan } from '@skep/experiments';
import {
  type Course,
  type HuntPlan,
  longFaults,
  nameOf,
  scenarioWith,
  Targets,
  type Trial,
} from '@skep/experiments/hunt';
import { fullVersion } from '@skep/host/version';
import { absolutePath } from '../../basics/arguments.ts';
import type { Context } from '../../basics/context.ts';
import { usageError } from '../../basics/failure.ts';
import type { ResultFlags } from '../../basics/result-files.ts';
import type { RunnerFlags, StackFlags } from '../../runners/interface/flags.ts';
import { chosenRunner, refuseStackFlags } from '../../runners/registry.ts';
import { defaultRunner } from '../scenario/default-runner.ts';
import { loadStudy, runIssues } from '../scenario/scenario-file.ts';
import { maxHoursOf } from './budget.ts';

export interface HuntFlags extends RunnerFlags, Partial<StackFlags>, ResultFlags {
  readonly instanceHours?: number;
  readonly runs?: number;
  readonly for?: number;
  readonly seed?: string;
  readonly jobs?: number;
  readonly keepGoing?: boolean;
  readonly out?: string;
  readonly json?: boolean;
}

export const DEFAULT_RUNS = 30;
/** Enough for about 100 runs of six minutes. */
export const DEFAULT_HOURS_PER_NODE = 10;
export const PAID_SHRINK_RUNS = 20;

/** All runs use the default seed of `skep run`, so that a finding's file fails again without `--seed`. */
const RUN_SEED = '1';

export type HuntAssignment = Awaited<ReturnType<typeof assignHunt>>;

/** Reads and checks the scenario. Writes nothing. Rejects with `CliError`. */
export async function assignHunt(context: Context, file: string, given: HuntFlags) {
  const flags = {
    ...given,
    runner: given.runner ?? (await defaultRunner(context, file, given, { isHunt: true })),
  };
  const runner = chosenRunner('hunt', flags);
  refuseStackFlags(flags, runner);
  const { seed = '1', out = absolutePath('runs'), for: forMs = Infinity } = flags;
  const { runs = forMs === Infinity ? DEFAULT_RUNS : Infinity } = flags;
  const options = { seed: RUN_SEED, runner: runner.name, image: flags.image, version: fullVersion };
  const study = await loadStudy(context, file, {
    ...options,
    isHunt: true,
    check: (each) => runIssues(runner, each, flags),
  });
  if (study.hunt === undefined)
    throw usageError(
      `${file} has no field hunt. Add the lines \`hunt: { nodes: GROUP }\` and \`recovery: 20s\`.`,
    );
  if (study.runs.length > 1)
    throw usageError('A hunt makes its own runs. Remove vary and repeats from the scenario.');
  const { text, plan } = study.hunt;
  const planOf = (trial: Course & Pick<Trial, 'mayGuess'>): StudyPlan => {
    const planned = planStudy(scenarioWith(text, plan, trial), options);
    const { directory, packs, builds } = study.variants[0]!.plan;
    Object.assign(
      planned.variants[0]!.plan,
      directory && { directory },
      packs && { packs },
      builds && { builds },
      trial.mayGuess && { mayGuess: true },
    );
    return planned;
  };
  requireFaults(
    plan,
    (timeline) => runIssues(runner, planOf({ timeline }).variants[0]!.plan, flags)[0]?.message,
  );
  const isRepeatable = runner.abilities.simulates === true;
  // The agents of programs measure their load themselves.
  const hidesLoad = runner.abilities.hidesLoad && !hasPrograms(plan.cluster);
  const shrinkRuns = runner.billing && PAID_SHRINK_RUNS;
  const search = {
    seed,
    runs,
    forMs,
    keepsGoing: flags.keepGoing === true,
    isRepeatable,
    hidesLoad,
    shrinkRuns,
  };
  const path = join(out, `${plan.name}-hunt-${runner.name}`);
  if (flags.instanceHours !== undefined && runner.billing === undefined)
    throw usageError('--instance-hours requires --runner aws.');
  const limitHours = runner.billing && limitHoursOf(study, flags);
  return { file, flags, runner, study, plan, planOf, search, path, limitHours };
}

function limitHoursOf({ variants }: StudyPlan, flags: HuntFlags): number {
  const { plan } = variants[0]!;
  const { instanceHours = DEFAULT_HOURS_PER_NODE * runSizeOf(plan).nodes } = flags;
  if (instanceHours >= maxHoursOf(plan)) return instanceHours;
  throw usageError(
    `One run may take ${maxHoursOf(plan).toFixed(1)} instance-hours. Raise --instance-hours, or lower the scenario's limit.`,
  );
}

/** Throws `CliError` before the first run if the nodes or the runner do not allow the hunt's faults. */
function requireFaults(plan: HuntPlan, refusalOf: (timeline: Trial['timeline']) => string | undefined): void {
  const targets = new Targets(plan);
  for (const kind of plan.hunt.faults ?? [undefined]) {
    const ofKind = new Targets({
      ...plan,
      hunt: { ...plan.hunt, loseDisks: undefined, faults: kind && [kind] },
    });
    if (longFaults(ofKind, '1').length === 0)
      throw usageError(
        `No ${kind ? nameOf(kind) : 'generated'} fault fits these nodes and this timeline. Change hunt.nodes or hunt.faults.`,
      );
  }
  for (const each of longFaults(targets, '1')) {
    const refusal = refusalOf([each]);
    if (refusal !== undefined)
      throw usageError(
        `This runner cannot inject a ${each.fault.kind} fault. ${refusal} Or list the other kinds in hunt.faults.`,
      );
  }
}
