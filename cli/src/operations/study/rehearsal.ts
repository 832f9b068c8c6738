/** Simulates runs at a real runner's speeds, so that the user learns of a likely failure before paying for it. */
import { type RunRecord, runnerLimits, type Verdict } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { type PlannedRun, runSizeOf } from '@skep/experiments';
import { type SimRequest, SimWorker } from '@skep/experiments/study';
import type { Context } from '../../basics/context.ts';
import { builtFile } from '../../basics/programs.ts';
import { printable } from '../../basics/terminal/format.ts';
import { within } from '../../basics/timing.ts';
import { chosenRunner } from '../../runners/registry.ts';

export interface Rehearsal {
  readonly variant: string;
  readonly verdict: Verdict | 'skipped';
  /** Why the run did not pass, or why it was skipped. */
  readonly reasons: readonly string[];
}

/** Real time for the rehearsals of all variants together. */
const BUDGET_MS = 60_000;
const silent = { onEvent() {}, onSample() {}, onProgress() {} };

/** Simulates the first of each variant's runs. Rejects only with `Interrupted`. */
export async function rehearse(
  { host: { clock }, interrupts }: Context,
  runs: readonly PlannedRun[],
  fleet: SimRequest['fleet'],
): Promise<Rehearsal[]> {
  const worker = new SimWorker({ program: builtFile('sim-worker.mjs'), memoryAdvice: 'use fewer peers' });
  const deadlineMs = clock.now() + BUDGET_MS;
  const simulate = async ({ variant, seed }: PlannedRun): Promise<RunRecord> => {
    const plan = { ...variant.plan, cluster: { ...variant.plan.cluster, placement: undefined } };
    if (runnerLimits(plan, 'sim').length > 0) throw new Error('The simulator cannot run this scenario.');
    const timeoutMs = deadlineMs - clock.now();
    if (chosenRunner('run', { runner: 'sim' }).runs.estimate(runSizeOf(plan)).timeMs > timeoutMs)
      throw new Error(`The rehearsal would take more than ${BUDGET_MS / 1_000} s.`);
    const limits = { clock, signal: interrupts.signal, timeoutMs, awaited: () => 'the simulator' };
    return within(limits, (signal) => worker.run({ plan, seed, fleet }, silent, signal));
  };
  const rehearsals: Rehearsal[] = [];
  try {
    for (const [{ name }, [first]] of Map.groupBy(runs, ({ variant }) => variant)) {
      const outcome = await simulate(first!).then(outcomeOf, (error) => {
        interrupts.signal.throwIfAborted();
        return { verdict: 'skipped' as const, reasons: [messageOf(error)] };
      });
      rehearsals.push({ variant: name, ...outcome });
    }
  } finally {
    worker.close();
  }
  return rehearsals;
}

function outcomeOf({ verdict, expectations, problem }: RunRecord) {
  const unmet = expectations.filter(({ outcome }) => outcome !== 'passed');
  const reasons = unmet.map(({ expectation, detail }) => `${expectation}: ${detail}`);
  return { verdict, reasons: problem === undefined ? reasons : [...reasons, problem] };
}

export function rehearsalLines(rehearsals: readonly Rehearsal[], runner: string): string[] {
  const lines = rehearsals.flatMap(({ variant, verdict, reasons }) => [
    `  rehearsal     ${printable(variant)}: ${verdict}${verdict === 'skipped' ? '' : ` in the simulator, at the estimated speeds of ${runner}`}`,
    ...reasons.flatMap((reason) => reason.split('\n')).map((line) => `                  ${printable(line)}`),
  ]);
  if (rehearsals.every(({ verdict }) => verdict === 'passed' || verdict === 'skipped')) return lines;
  return [
    ...lines,
    `Warning: a rehearsal did not pass, so the runs may fail on ${runner} too. ` +
      `If they need more time there, set it under byRunner.${runner} in the scenario.`,
  ];
}
