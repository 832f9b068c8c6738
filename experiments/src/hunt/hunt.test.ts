import { type ExpectationOutcome, isProcessFault, type RunRecord } from '@skep/contract';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { planStudy } from '../study/plan.ts';
import { inconclusiveRecord } from '../study/results.ts';
import { failedOutcome } from '../verdicts/reasons.ts';
import { Hunt, type HuntOptions, type Trial } from './hunt.ts';
import { scenarioWith } from './scenario-text.ts';
import { faultsInWords } from './symptoms.ts';
import { lengthOf, Targets } from './targets.ts';
import { randomFaults, singleFaults } from './timelines.ts';

const studyOf = (text: string) => planStudy(text, { seed: '1', runner: 'process', version: '' });
const programs = (hunt = '', more = '', count = 3) => `# My test
name: store
hunt: { nodes: store, recovery: 20s${hunt} }
cluster:
  groups:
    store: { count: ${count}, command: ./store }
    client: { command: ./client }
expect:
  metrics:
    - { metric: client.lost, atMost: 0, holds: always }
    - { metric: store.members, atLeast: 3 }
    - { metric: store.isLeader.sum, atLeast: 1, within: 5s, from: lastFault }
${more}`;
const SWARM = `name: swarm
hunt: { nodes: [bootstrap, peer], recovery: 20s, loseDisks: 2 }
cluster: { bootstrap: 3, peers: 4 }
content: [{ name: file, bytes: 1 MiB }]
expect: { downloads: { within: 1m }, healed: { within: 1m } }`;
const targetsOf = (text: string) => new Targets(studyOf(text).hunt!.plan);
const timelinesOf = (targets: Targets, seed = '1') => [
  ...singleFaults(targets, seed),
  ...[0, 1, 2, 3].map((number) => randomFaults(targets, seed, number)),
];

describe('timelines', () => {
  it('try each kind on one node before a wider scope', () => {
    const targets = targetsOf(programs());
    const words = singleFaults(targets, '1').map((faults) =>
      faultsInWords(faults, targets).replace(/-\d/g, ''),
    );
    expect(words.slice(0, 8).map((text) => text.replace(/(send to|receive from)/, 'reach'))).toEqual(
      [
        ...['store crashed', 'store stopped', 'store was paused', 'store was cut off from store and store'],
        ...['store could not reach store and store', 'store was cut off from store'],
        ...['store lost 30 % of the packets', 'store and store crashed'],
      ].map((text) => `${text} at 2 s for 40 s`),
    );
    expect(words).toContain('all 3 nodes of store crashed at 2 s for 40 s');
  });

  it('are valid scenarios, keep the disks and never hit a node that is down', () => {
    const own = 'timeline: [{ every: 30s, until: 60s, fault: { kind: crash, nodes: store-1, for: 5s } }]';
    fc.assert(
      fc.property(fc.nat(), fc.integer({ min: 1, max: 6 }), (seed, count) => {
        const text = programs('', own, count);
        const targets = targetsOf(text);
        for (const faults of timelinesOf(targets, String(seed))) {
          const { timeline } = studyOf(scenarioWith(text, targets.plan, faults)).variants[0]!.plan;
          expect(timeline.slice(1)).toEqual(faults.map(({ atMs, fault }) => ({ atMs, fault })));
          expect(JSON.stringify(faults)).not.toContain('lose');
          const crash = { kind: 'crash', nodes: ['store-1'], forMs: 5_000 } as const;
          const all = [...faults, { atMs: 30_000, fault: crash }, { atMs: 60_000, fault: crash }];
          for (const down of all.filter(({ fault }) => isProcessFault(fault))) {
            const hits = all.filter(
              ({ atMs, fault }) =>
                atMs >= down.atMs &&
                atMs <= down.atMs + lengthOf(down.fault) &&
                fault.nodes.some((slot) => (down.fault.nodes as string[]).includes(slot)),
            );
            expect(hits).toEqual([down]);
          }
        }
      }),
      { numRuns: 8 },
    );
  });

  it('restart BitTorrent nodes, and lose only as many disks as allowed, but never that of a seeder', () => {
    const all = timelinesOf(targetsOf(SWARM)).map((faults) => faults.map(({ fault }) => fault));
    expect(new Set(all.flat().map(({ kind }) => kind))).toEqual(
      new Set(['restart', 'pause', 'partition', 'degrade']),
    );
    const wiped = all.map(
      (faults) =>
        new Set(faults.flatMap((each) => ('disk' in each && each.disk === 'lose' ? each.nodes : []))),
    );
    expect(Math.max(...wiped.map(({ size }) => size))).toBe(2);
    expect(wiped.some((nodes) => nodes.has('peer-1'))).toBe(false);
  });
});

describe('the scenario of a run', () => {
  it('keeps the comments, and judges each expectation once after its recovery time', () => {
    const targets = targetsOf(programs());
    const text = scenarioWith(programs(), targets.plan, singleFaults(targets, '1')[0]!);
    expect(text).toMatch(/^# My test\n/);
    const { hunt, variants } = studyOf(text);
    expect(hunt).toBeUndefined();
    expect(variants[0]!.plan).toMatchObject({ forMs: 62_000, failFast: true });
    expect(variants[0]!.plan.expect.metrics).toEqual([
      { metric: 'client.lost', atMost: 0, holds: 'always' },
      { metric: 'store.members', atLeast: 3, untilMs: 62_000 },
      { metric: 'store.isLeader.sum', atLeast: 1, untilMs: 47_000 },
    ]);
  });

  it.each([
    [programs().replace('nodes: store', 'nodes: stor'), 'there is no node or group stor'],
    [programs().replace('nodes: store', 'nodes: store-9'), 'names no fixed nodes'],
    [programs(', faults: [pause], loseDisks: 1'), 'only a crash loses a disk'],
    [programs().replace('atLeast: 3', 'atLeast: 3, until: 5s'), 'a hunt judges this after the last fault'],
    [
      programs('', 'timeline: [{ when: { metric: store.a, atLeast: 1 }, leave: store-1 }]'),
      'must know the time',
    ],
  ])('is refused if the hunt could not judge it (%#)', (text, message) => {
    expect(() => studyOf(text)).toThrow(message);
  });
});

describe('a hunt', () => {
  const lost: ExpectationOutcome = {
    expectation: 'client.lost',
    outcome: 'failed',
    detail: '3 on client-1 at 11 s, expected client.lost at most 0 at all times',
    reason: { kind: 'wrong-value', value: 3, slot: 'client-1', atMs: 11_000 },
    expected: 'at most 0 at all times',
  };
  const crashOf = (slot: string, log = 'panic: index 7 out of range') => {
    const message = `The program of ${slot} ended with exit code 2. Its log ends with:\n${log}`;
    return failedOutcome(
      { kind: 'program', message, cause: 'exit', ending: 'exit code 2' },
      { atMs: 1e9, slot },
    );
  };
  const has = ({ faults }: Trial, kind: string, nodes = 1, forMs = 0) =>
    faults.some(
      ({ fault }) => fault.kind === kind && fault.nodes.length >= nodes && lengthOf(fault) >= forMs,
    );

  /** `subject` returns the failure of a run, if any. */
  async function hunted(
    subject: (trial: Trial) => ExpectationOutcome | false,
    options: Partial<HuntOptions> = {},
  ) {
    const study = studyOf(programs());
    const trials: Trial[] = [];
    const run = async (trial: Trial) => {
      const failure = subject(trial);
      const record: RunRecord = {
        ...inconclusiveRecord(study, study.runs[0]!, ''),
        ...{ verdict: failure ? 'failed' : 'passed', expectations: failure ? [failure] : [] },
      };
      return { ...trial, record };
    };
    const hunt = new Hunt(
      study.hunt!.plan,
      { run, now: () => 0, onResult: (result) => trials.push(result), onFinding() {} },
      { seed: '1', runs: 40, forMs: Infinity, jobs: 1, keepsGoing: false, isRepeatable: false, ...options },
    );
    await hunt.run();
    return {
      ...hunt,
      trials,
      words: hunt.findings.map(({ run }) => faultsInWords(run.faults, hunt.targets)),
    };
  }

  it('stops after the first run if that fails', async () => {
    const { trials, broken, findings } = await hunted(() => lost);
    expect([trials.length, broken.length, findings.length]).toEqual([1, 1, 0]);
  });

  it('shrinks the nodes and the time of a fault', async () => {
    const { words, findings } = await hunted((trial) => has(trial, 'pause', 2, 8_000) && lost);
    expect(words).toEqual([expect.stringMatching(/^store-\d and store-\d were paused at 2 s for 10 s$/)]);
    expect(findings[0]).toMatchObject({
      reruns: { failed: 5, of: 5 },
      symptom: { text: 'client.lost was 3 on client-1 at 11 s, expected at most 0 at all times' },
    });
  });

  it('shrinks a long timeline to the faults that matter, with any number of jobs', async () => {
    const subject = (trial: Trial) =>
      has(trial, 'crash') && has(trial, 'pause') && has(trial, 'partition') && lost;
    const [one, four] = [await hunted(subject), await hunted(subject, { jobs: 4 })];
    expect(one.results.at(-1)!.faults.length).toBeGreaterThan(3);
    expect(one.findings[0]!.run.faults.map(({ fault }) => fault.nodes.length)).toEqual([1, 1, 1]);
    expect(four.trials).toEqual(one.trials);
  });

  it('goes back to a larger timeline if the smallest rarely fails', async () => {
    const { words, findings } = await hunted(
      (trial) =>
        has(trial, 'crash') &&
        (trial.phase !== 'confirm' || trial.number < 3 || has(trial, 'crash', 1, 40_000)) &&
        lost,
    );
    expect(words[0]).toContain('for 40 s');
    expect(findings[0]!.reruns).toEqual({ failed: 5, of: 5 });
  });

  it('reports a rare failure with its count', async () => {
    const { findings } = await hunted(
      (trial) => has(trial, 'crash') && (trial.phase !== 'confirm' || trial.number < 3) && lost,
    );
    expect(findings[0]!.reruns).toEqual({ failed: 2, of: 5 });
  });

  it('does not shrink one failure into another', async () => {
    const { words } = await hunted(
      (trial) => has(trial, 'crash') && (has(trial, 'crash', 1, 40_000) ? lost : crashOf('store-1')),
    );
    expect(words).toEqual([expect.stringContaining('for 40 s')]);
  });

  it('tells a missing value from a broken bound', async () => {
    const missing: ExpectationOutcome = {
      ...lost,
      detail: 'no value on client-1 at 11 s, expected client.lost at most 0 at all times',
      reason: { kind: 'no-value', slots: ['client-1'], atMs: 11_000 },
    };
    const { findings, words } = await hunted(
      (trial) => has(trial, 'crash') && (has(trial, 'crash', 1, 40_000) ? lost : missing),
      { keepsGoing: true },
    );
    expect(words[0]).toContain('for 40 s');
    expect(findings.map(({ symptom }) => symptom.text)).toEqual([
      'client.lost was 3 on client-1 at 11 s, expected at most 0 at all times',
      'client.lost had no value on client-1 at 11 s, expected at most 0 at all times',
    ]);
  });

  it('tells the endings of a program apart, even with the same message', async () => {
    const endedWith = (ending: string) =>
      failedOutcome(
        { kind: 'program', message: 'Ended.', cause: 'exit', ending },
        { atMs: 1e9, slot: 'store-1' },
      );
    const { findings } = await hunted(
      (trial) =>
        has(trial, 'pause') ? endedWith('SIGSEGV') : has(trial, 'degrade') && endedWith('exit code 2'),
      { keepsGoing: true },
    );
    expect(findings).toHaveLength(2);
  });

  it('calls the crash of a client a broken test', async () => {
    const { broken, findings } = await hunted((trial) => has(trial, 'pause') && crashOf('client-1'));
    expect([broken.length, findings.length]).toEqual([1, 0]);
  });

  it('counts the same crash once, and keeps going to find others', async () => {
    const { findings, results } = await hunted(
      (trial) =>
        has(trial, 'pause')
          ? crashOf(
              trial.faults.find(({ fault }) => fault.kind === 'pause')!.fault.nodes[0]!,
              `panic: index ${trial.number}`,
            )
          : has(trial, 'degrade') && crashOf('store-1', 'panic: nil map'),
      { keepsGoing: true },
    );
    expect(results.length).toBe(40);
    expect(findings.map(({ symptom }) => /panic: \w+/.exec(symptom.text)![0])).toEqual([
      'panic: index',
      'panic: nil',
    ]);
    expect(findings[0]!.alarms).toBeGreaterThan(3);
  });
});
