/** Whole hunts with one job. Their runs take simulated time, and give the hunt their real evidence. */
import { planStudy } from '@skep/experiments';
import {
  findingInWords,
  findingReport,
  Hunt,
  type HuntPort,
  scenarioWith,
  type TrialResult,
  timelineInWords,
} from '@skep/experiments/hunt';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { GUESSED_LOSS } from '../../../experiments/src/evidence/workload/guess.ts';
import type { Targets } from '../../../experiments/src/plan/hunt/targets.ts';
import { kindsOf } from '../../../experiments/src/plan/hunt/timelines.ts';
import { sized } from '../../bug-search/soak/size.ts';
import { messages, update, workload } from './scenarios.ts';
import type { Bug } from './scripted-store.ts';
import { simulatedRun, storeScenario } from './simulated-run.ts';

async function hunted(fields: object, bug: Bug, seed = '1') {
  const text = storeScenario(fields);
  const { plan } = planStudy(text, { seed: '1', runner: 'process', version: '1' }).hunt!;
  const trials: TrialResult[] = [];
  const shown = new Set<TrialResult>();
  const port: HuntPort = {
    async run(trial) {
      const record = await simulatedRun(parse(scenarioWith(text, plan, trial)), bug, {
        mayGuess: trial.mayGuess,
      });
      return { ...trial, record };
    },
    jobs: () => 1,
    now: () => trials.reduce((sum, { record }) => sum + record.durationMs!, 0),
    onResult: (result) => trials.push(result),
    onAlarm: ({ run }) => shown.add(run),
    onFinding: ({ run }) => shown.add(run),
  };
  const hunt = new Hunt(plan, port, {
    seed,
    runs: 30,
    forMs: Infinity,
    keepsGoing: false,
    isRepeatable: false,
  });
  await hunt.run();
  const [finding] = hunt.findings;
  const words = timelineInWords(finding!.run.timeline, hunt.targets);
  const sentence = findingInWords(finding!, hunt.targets);
  const facts = { targets: hunt.targets, command: 'skep run', unusualLines: [], scripts: new Map() };
  return { finding: finding!, words, sentence, report: findingReport(finding!, facts), trials, shown };
}

it.each(sized(['1'], ['1', '2', '3']))(
  'saves the one fault that breaks a slow program, although a later one cures it (seed %s)',
  async (seed) => {
    const fields = { messages, recovery: '30s', hunt: { faults: ['power'] } };
    const { finding, words, sentence, report } = await hunted(fields, 'stops relaying after a restart', seed);
    expect(words).toMatch(/^store-2 was killed by a power cut at \d+ s for \d+ s$/);
    expect(finding.reruns).toMatchObject({ failed: 5, of: 5 });
    expect(sentence).toMatch(/power cut.*store-4 (received nothing|did not get)/);
    expect(report).toContain('should receive');
  },
  600_000,
);

it('ends its trials early at a loss, but shows only runs that had the whole recovery', async () => {
  const fields = { workload, recovery: '30s', hunt: { faults: ['disk'] } };
  const { finding, trials, shown } = await hunted(fields, 'ignores a full disk');
  const guesses = trials.filter(({ record }) => record.problem === GUESSED_LOSS);
  expect(new Set(guesses.map(({ phase, record }) => `${phase} ${record.verdict}`))).toEqual(
    new Set(['shrink inconclusive']),
  );
  expect(Math.min(...guesses.map(({ record }) => record.durationMs!))).toBeLessThan(30_000);
  expect(guesses.filter((each) => shown.has(each))).toEqual([]);
  expect(finding.reruns).toMatchObject({ failed: 5, of: 5 });
  expect(finding.run.record.durationMs).toBeGreaterThan(30_000);
  expect(finding.control!.record.verdict).toBe('passed');
}, 600_000);

const rehearsal = { workload, update, recovery: '10s', hunt: { faults: ['crash'] } };

it('blames the release for a bug that needs both mixed versions and a crash', async () => {
  const { finding, sentence } = await hunted(rehearsal, 'loses values in a crash beside the other version');
  expect(finding.run.stages).toEqual({ nodes: 1 });
  expect(sentence).toMatch(
    /^With the new version on 1 node, then [^:]+ killed [^:]+: .+ \(5 of 5 reruns\)\. The release is the cause: the old version alone passed 5 of 5 runs/,
  );
  expect(finding.control!.record.verdict).toBe('passed');
}, 600_000);

it('blames no release for a bug that the old version has too', async () => {
  const { sentence } = await hunted(rehearsal, 'loses values in a crash');
  expect(sentence).toContain('(5 of 5 reruns). The release is not the cause');
}, 600_000);

it('finds a bug that needs a crash during a restart of the update, and blames the release', async () => {
  const fields = { ...rehearsal, rollback: 'always' };
  const { sentence, report } = await hunted(fields, 'loses values in a crash during its migration');
  expect(sentence).toMatch(
    /^With the new version on all nodes, during which store-4 was killed for 5 s, 0 s into the change of store-4: .+ \(5 of 5 reruns\)\. The release is the cause/,
  );
  expect(report).toContain('When this update begins to change store-4, wait 0 s, and until its next program');
}, 600_000);

it.each([
  [false, true],
  [true, false],
])('with quietRecovery %s, has resets among its default faults: %s', (quietRecovery, hasResets) => {
  const text = storeScenario({ workload: { ...workload, quietRecovery }, hunt: {} });
  const { plan } = planStudy(text, { seed: '1', runner: 'process', version: '1' }).hunt!;
  expect(kindsOf({ plan, arePrograms: true } as Targets).includes('reset')).toBe(hasResets);
});
