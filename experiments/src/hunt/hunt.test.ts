import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ExpectationOutcome,
  Fault,
  huntFaultKinds,
  isProcessFault,
  numberOf,
  type RunRecord,
} from '@skep/contract';
import { RandomStream, randomInt } from '@skep/host';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { GUESSED_LOSS } from '../evidence/workload/guess.ts';
import { failedOutcome } from '../judge/reasons.ts';
import { verdictOf } from '../judge/verdict.ts';
import { scenarioWith } from '../plan/hunt/scenario-text.ts';
import { faultsIn, lengthOf, Targets, type TimedFault } from '../plan/hunt/targets.ts';
import { longFaults, timelineOf } from '../plan/hunt/timelines.ts';
import { planStudy } from '../plan/plan.ts';
import { inconclusiveRecord } from '../statistics/results.ts';
import { findingInWords, findingReport } from './finding-text.ts';
import { Hunt, type HuntOptions, repeatsFor } from './hunt.ts';
import { Roles } from './roles.ts';
import { formsWithoutLuck } from './shrink.ts';
import { timelineInWords } from './symptoms.ts';
import { isSearch, type Trial, type TrialResult } from './trials.ts';

/** `npm run soak -- properties` sets the variable. */
const SEEDS = process.env.SKEP_SOAK === '1' ? 200 : 6;

const studyOf = (text: string) => planStudy(text, { seed: '1', runner: 'process', version: '' });
const programs = (hunt = '', more = '', count = 3) => `# My test
name: store
hunt: { nodes: store${hunt} }
recovery: 20s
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
hunt: { nodes: [bootstrap, peer], loseDisks: 2 }
recovery: 20s
cluster: { bootstrap: 3, peers: 4 }
content: [{ name: file, bytes: 1 MiB }]
expect: { downloads: { within: 1m }, healed: { within: 1m } }`;
const targetsOf = (text: string) => new Targets(studyOf(text).hunt!.plan);
const timelinesOf = (targets: Targets, seed = '1', length = 30) =>
  Array.from({ length }, (_, index) => timelineOf(targets, seed, index).timeline);
const ACTIONS = ', actions: [{ leave: store-3 }, { join: { group: store } }]';

describe('timelines', () => {
  it('cut only between nodes that have an edge', () => {
    const targets = targetsOf(programs(', faults: [partial]', 'network: { topology: line }', 9));
    const cuts = faultsIn(timelinesOf(targets).flat()).map(
      ({ fault }) => fault as { nodes: string[]; from: string[] },
    );
    const areNear = (one: string, other: string) => Math.abs(numberOf(one) - numberOf(other)) === 1;
    expect(cuts.length).toBeGreaterThan(30);
    for (const { nodes, from } of cuts)
      expect(from.filter((one) => !nodes.some((other) => areNear(one, other)))).toEqual([]);
  });

  it('begin with short faults, and have all three styles in the first six runs', () => {
    const targets = targetsOf(programs());
    const phases = [0, 1, 2, 3, 4, 5].map((index) => timelineOf(targets, '1', index).phase);
    expect(phases[0]).toBe('series');
    expect(new Set(phases)).toEqual(new Set(['series', 'long', 'random']));
  });

  it.each(['1', '2', '3'])(
    'hit each node in turn, a majority and all, in both orders and at two times (%s)',
    (seed) => {
      const crashes = timelinesOf(targetsOf(programs()), seed, 12)
        .map(faultsIn)
        .filter((faults) => faults.length === 7 && faults.every(({ fault }) => fault.kind === 'crash'));
      expect(crashes.map((faults) => faults.map(({ fault }) => fault.nodes.length).join('')).sort()).toEqual([
        '1112311',
        '3211111',
      ]);
      expect(new Set(crashes.map(([first]) => first!.atMs))).toEqual(new Set([2_000, 10_000]));
      for (const faults of crashes)
        expect(new Set(faults.flatMap(({ fault, turn }) => (turn ? fault.nodes : []))).size).toBe(3);
    },
  );

  it.each(['1', '2', '3'])('try all kinds in six runs, and the added ones first (%s)', (seed) => {
    const timelines = timelinesOf(targetsOf(programs(`, faults: [${huntFaultKinds}]`)), seed, 6).map(
      faultsIn,
    );
    expect(new Set(timelines.flat().map(({ kind }) => kind))).toEqual(new Set(huntFaultKinds));
    expect([0, 1, 3].map((index) => timelines[index]![0]!.kind)).toEqual(['power', 'move', 'disk']);
    const byDefault = timelinesOf(targetsOf(programs()), seed).flatMap(faultsIn);
    expect(byDefault.filter(({ kind }) => ['power', 'move', 'disk'].includes(kind))).toEqual([]);
  });

  it('cut a node off from its group and from everything, and say which', () => {
    const targets = new Targets(targetsOf(programs()).plan, 0, ['store.isLeader']);
    const [, series, first, , second] = timelinesOf(targets);
    const inTurn = faultsIn(series!).filter(({ turn }) => turn);
    expect([inTurn, first!, second!].map((each) => timelineInWords(each, targets))).toEqual([
      expect.stringMatching(
        /^each node was cut off from only the other nodes of store in turn .*, and each node was cut off from all other nodes in turn/,
      ),
      expect.stringMatching(/^store-\d was cut off from only the other nodes of store at 2 s for 40 s$/),
      'the node with store.isLeader was cut off from all other nodes at 2 s for 40 s',
    ]);
  });

  it('let a node fail while another is down, in the first run', () => {
    const [one, other] = faultsIn(timelinesOf(targetsOf(programs()))[0]!).slice(-2);
    expect(other!.fault.nodes).not.toEqual(one!.fault.nodes);
    expect([other!.atMs - one!.atMs, lengthOf(one!.fault)]).toEqual([5_000, 10_000]);
  });

  it('take a few nodes of a large group, and always the one with a role', () => {
    const targets = new Targets(targetsOf(programs('', '', 20)).plan, 0, ['store.isLeader', 'client.isDone']);
    const inTurn = faultsIn(timelinesOf(targets)[0]!).filter(({ turn }) => turn);
    expect(inTurn.map(({ role }) => role)).toEqual(['store.isLeader', ...Array(4).fill(undefined)]);
  });

  it('have each action of the user at most once, and name no node that has left', () => {
    const targets = targetsOf(programs(ACTIONS));
    const used = new Set<number>();
    for (const timeline of timelinesOf(targets, '1', 120)) {
      const actions = timeline.flatMap((each) => ('action' in each ? each.action : []));
      expect(new Set(actions).size).toBe(actions.length);
      for (const action of actions) used.add(action);
      const leavesAt = timeline.findIndex((each) => 'action' in each && each.action === 0);
      if (leavesAt >= 0) expect(JSON.stringify(timeline.slice(leavesAt))).not.toContain('store-3');
    }
    expect(used.size).toBe(2);
  });

  it('are valid scenarios, keep the disks and never hit a node that is down', { tags: ['slow'] }, () => {
    const own = 'timeline: [{ every: 30s, until: 60s, fault: { kind: crash, nodes: store-1, for: 5s } }]';
    fc.assert(
      fc.property(fc.nat(), fc.integer({ min: 1, max: 6 }), (seed, count) => {
        const text = programs('', own, count);
        const targets = targetsOf(text);
        for (const faults of timelinesOf(targets, String(seed), 24).map(faultsIn)) {
          const { timeline } = studyOf(scenarioWith(text, targets.plan, { timeline: faults })).variants[0]!
            .plan;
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
    const all = timelinesOf(targetsOf(SWARM), '1', 60).map((timeline) =>
      faultsIn(timeline).map(({ fault }) => fault),
    );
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
  it('keeps the comments, and counts the recovery from when the programs are ready', () => {
    const targets = targetsOf(programs());
    const text = scenarioWith(programs(), targets.plan, { timeline: longFaults(targets, '1').slice(0, 1) });
    expect(text).toMatch(/^# My test\n/);
    const { hunt, variants } = studyOf(text);
    expect(hunt).toBeUndefined();
    expect(variants[0]!.plan).toMatchObject({ forMs: 0, recoveryMs: 20_000, failFast: true });
    expect(variants[0]!.plan.expect.metrics).toEqual([
      { metric: 'client.lost', atMost: 0, holds: 'always' },
      { metric: 'store.members', atLeast: 3 },
      { metric: 'store.isLeader.sum', atLeast: 1, withinMs: 5_000, fromMs: 'lastFault' },
    ]);
  });

  it('has each action once in the run without faults, and a leave last', () => {
    const { timeline } = studyOf(programs(ACTIONS)).variants[0]!.plan;
    expect(timeline).toMatchObject([{ join: {} }, { leave: 'store-3' }]);
  });

  it('repeats a custom fault, aims it at a role, and never lets it overlap itself on a node', () => {
    const text = programs(', faults: [partition, { name: mine, start: ./on, end: ./off, limit: 5s }]');
    const targets = new Targets(targetsOf(text).plan, 0, ['store.isLeader']);
    const timelines = timelinesOf(targets).map((timeline) =>
      faultsIn(timeline).filter(({ kind }) => kind === 'mine'),
    );
    expect(timelines[0]!.length).toBeGreaterThan(3);
    for (const faults of timelines)
      for (const [index, later] of faults.entries()) {
        const open = faults.slice(0, index).filter((each) => targets.endOf(each) >= later.atMs);
        expect(
          open.flatMap(({ fault }) => fault.nodes.filter((slot) => later.fault.nodes.includes(slot))),
        ).toEqual([]);
      }
    const timeline = [{ ...timelines[0]![0]!, role: 'store.isLeader' }];
    const [entry] = studyOf(scenarioWith(text, targets.plan, { timeline })).variants[0]!.plan.timeline;
    expect(entry!.fault).toMatchObject({
      nodes: { highest: 'store.isLeader' },
      end: './off',
      limitMs: 5_000,
      mayFail: 'always',
    });
  });

  it('takes its nodes and its recovery from a workload, unless that runs on separate clients', () => {
    const text = (nodes: string) => `name: store
cluster: { groups: { store: { count: 3, command: ./store }, client: {} } }
workload: { nodes: ${nodes}, add: ./add, read: ./read }
recovery: 7s`;
    const ofStore = studyOf(text('store').replace(', client: {}', ''));
    expect(ofStore.hunt!.plan).toMatchObject({ hunt: { nodes: 'store' }, recoveryMs: 7_000 });
    expect(studyOf(text('client')).hunt).toBeUndefined();
    expect(() => studyOf(`${text('client')}\nhunt: { longest: 5s }`)).toThrow(
      'Name the nodes that get faults',
    );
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
      { kind: 'program', message, cause: 'exit', ending: 'exit code 2', crash: log },
      { atMs: 1e9, slot },
    );
  };
  const ofWorkload = (expectation: string, isWrongData = false): ExpectationOutcome => ({
    expectation,
    outcome: 'failed',
    detail: 'The read is wrong.',
    reason: { kind: 'workload', problem: 'wrong', message: 'The read is wrong.' },
    ...(isWrongData && { holdsUnderLoad: true }),
  });
  const excused: ExpectationOutcome = { ...lost, outcome: 'not-judged', excuse: 'starved' };
  const has = ({ timeline }: Trial, kind: string, nodes = 1, forMs = 0) =>
    faultsIn(timeline).some(
      ({ fault }) => fault.kind === kind && fault.nodes.length >= nodes && lengthOf(fault) >= forMs,
    );

  interface Options extends Partial<HuntOptions> {
    readonly jobs?: number;
    readonly hunt?: string;
    /** Replaces the usual scenario. */
    readonly text?: string;
    /** The number of nodes that get faults. */
    readonly count?: number;
    /** The number of runs that the budget allows. */
    readonly affordable?: number;
    /** More fields of a run's result. */
    readonly facts?: (trial: Trial) => Partial<TrialResult>;
    /** The time that a run takes. By default, runs end in the order of their starts. */
    readonly takesMs?: (trial: Trial) => number;
  }

  /** `subject` returns the failure of a run, if any. */
  async function hunted(
    subject: (trial: Trial) => ExpectationOutcome | ExpectationOutcome[] | false,
    {
      jobs = 1,
      hunt: settings,
      text,
      count,
      affordable = Infinity,
      facts,
      takesMs,
      ...options
    }: Options = {},
  ) {
    const study = studyOf(text ?? programs(settings, '', count));
    const trials: Trial[] = [];
    const runsBeforeAlarms: number[] = [];
    let started = 0;
    const canAfford = () => started < affordable;
    const run = async (trial: Trial) => {
      started += 1;
      const more = facts?.(trial);
      const failure = subject(trial);
      if (takesMs) await sleep(takesMs(trial));
      const record: RunRecord = {
        ...inconclusiveRecord(study, study.runs[0]!, ''),
        verdict: failure ? verdictOf([failure].flat()) : 'passed',
        expectations: failure ? [failure].flat() : [],
        durationMs: 30_000,
        wasShared: jobs > 1 && !options.isRepeatable && trial.phase !== 'alone',
      };
      return { ...trial, record, ...more };
    };
    const hunt = new Hunt(
      study.hunt!.plan,
      {
        run,
        canAfford,
        jobs: () => jobs,
        now: () => 0,
        onResult: (result) => trials.push(result),
        onAlarm: () => runsBeforeAlarms.push(trials.length),
        onFinding() {},
      },
      { seed: '1', runs: 40, forMs: Infinity, keepsGoing: false, isRepeatable: false, ...options },
    );
    await hunt.run();
    const words = hunt.findings.map(({ run }) => timelineInWords(run.timeline, hunt.targets));
    const smallest = hunt.findings.map(
      (each) => each.smallest && timelineInWords(each.smallest, hunt.targets),
    );
    return { ...hunt, trials, words, smallest, started, runsBeforeAlarms };
  }

  it('stops after the first run if that fails', async () => {
    const { trials, findings } = await hunted(() => lost);
    expect([trials.length, findings.length]).toEqual([1, 0]);
  });

  describe('with a program that dies at its start', () => {
    const study = studyOf(programs());
    const record = {
      ...inconclusiveRecord(study, study.runs[0]!, 'It died.'),
      failedStart: { slot: 'store-1' },
    };
    /** The starts with these numbers fail. */
    function dying(...starts: number[]) {
      let start = 0;
      return () => (starts.includes(++start) ? { record } : {});
    }

    it.each<[string, Options, numbers: number[]]>([
      ['repeats the timeline, and counts that as a run', { runs: 4, facts: dying(2) }, [1, 2, 2, 3]],
      ['repeats it at most twice', { runs: 5, facts: dying(2, 3, 4) }, [1, 2, 2, 2, 3]],
      ['keeps to its number of runs', { runs: 2, facts: dying(2) }, [1, 2]],
      ['keeps to its budget', { affordable: 2, facts: dying(2) }, [1, 2]],
      ['does not repeat the first run', { facts: dying(1) }, [1]],
    ])('%s', async (_, options, numbers) => {
      const { trials } = await hunted(() => false, options);
      expect(trials.map(({ number }) => number)).toEqual(numbers);
    });

    it('does not count such a start as a rerun that passed', async () => {
      let reruns = 0;
      const facts = ({ phase }: Trial) => (phase === 'confirm' && ++reruns === 2 ? { record } : {});
      const { findings } = await hunted((trial) => has(trial, 'pause', 1) && lost, { facts });
      expect(findings[0]!.reruns).toMatchObject({ failed: 5, of: 5 });
    });
  });

  it('shrinks the time of a fault, but not to the edge', async () => {
    const { words, smallest, findings } = await hunted((trial) => has(trial, 'pause', 1, 12_000) && lost, {
      hunt: ', faults: [pause]',
    });
    expect(smallest).toEqual([expect.stringMatching(/^store-\d was paused at 2 s for 20 s$/)]);
    expect(words).toEqual(['each node was paused in turn from 2 s for 20 s']);
    expect(findings[0]).toMatchObject({
      reruns: { failed: 5, failedOtherwise: 0, of: 5 },
      symptom: { text: 'client.lost was 3 on client-1 at 11 s, expected at most 0 at all times' },
    });
  });

  it('shrinks a long timeline to the faults that matter, with any number of jobs', async () => {
    const subject = (trial: Trial) =>
      has(trial, 'crash') && has(trial, 'pause') && has(trial, 'partition') && lost;
    const one = await hunted(subject, { isRepeatable: true });
    const four = await hunted(subject, { isRepeatable: true, jobs: 4 });
    expect(one.results.at(-1)!.timeline.length).toBeGreaterThan(3);
    expect(faultsIn(one.findings[0]!.run.timeline).map(({ fault }) => fault.nodes.length)).toEqual([1, 1, 1]);
    expect(four.words).toEqual(one.words);
    expect(four.results).toEqual(one.results);
  });

  it('shrinks the actions of the user like faults', async () => {
    const subject = (trial: Trial) =>
      has(trial, 'crash') && trial.timeline.some((each) => 'action' in each && each.action === 1) && lost;
    const { smallest } = await hunted(subject, { hunt: ACTIONS });
    expect(smallest[0]!.split(', and ').sort()).toEqual([
      expect.stringMatching(/^store-\d was killed/),
      expect.stringMatching(/^the join began at/),
    ]);
  });

  it.each([
    [true, /^the node with store.isLeader was cut off from only the other nodes of store at \d+ s for 5 s$/],
    [false, /^each node was cut off from only the other nodes of store in turn from \d+ s for 5 s$/],
  ])('keeps hitting a leader that changes from run to run (it tells its role: %s)', async (tells, words) => {
    let [count, leader] = [0, ''];
    const facts = () => {
      count += 1;
      leader = `store-${(count % 3) + 1}`;
      const roles = new Roles();
      if (tells)
        roles.add({
          atMs: 0,
          slot: leader,
          generation: 1,
          state: '',
          torrents: [],
          metrics: { isLeader: 1 },
        });
      return { roles };
    };
    const subject = ({ timeline }: Trial) =>
      faultsIn(timeline).some(
        ({ fault, role }) =>
          fault.kind === 'partition' &&
          fault.from!.length === 2 &&
          (role !== undefined || fault.nodes.join() === leader),
      ) && lost;
    const hunt = await hunted(subject, { facts });
    expect(hunt.words).toEqual([expect.stringMatching(words)]);
    expect(hunt.findings[0]!.reruns).toEqual({ failed: 5, failedOtherwise: 0, of: 5 });
    const text = scenarioWith(programs(), hunt.targets.plan, hunt.findings[0]!.run);
    expect(text.includes('nodes: { highest: store.isLeader }, from: [ store-1, store-2, store-3 ]')).toBe(
      tells,
    );
  });

  /** Only a fault on the primary loses a write, and each run has another primary. */
  describe.each([
    { count: 3, kind: 'crash', tells: true },
    { count: 3, kind: 'crash', tells: false },
    { count: 5, kind: 'crash', tells: true },
    { count: 5, kind: 'crash', tells: false },
    { count: 3, kind: 'partition', tells: true },
    { count: 5, kind: 'pause', tells: false },
  ])('with $count nodes, the fault $kind, and a known role: $tells', ({ count, kind, tells }) => {
    const slots = Array.from({ length: count }, (_, at) => `store-${at + 1}`);
    const hitOf = ({ timeline }: Pick<Trial, 'timeline'>, primary: string) =>
      faultsIn(timeline).find(({ fault, role }) => role !== undefined || fault.nodes.includes(primary));

    /** Real runs overlap, so any of them can raise the first alarm. These select the faults of the search that do harm. */
    const firstAlarms = {
      'any fault': ({ timeline }: Trial) => timeline,
      'a majority': ({ timeline }: Trial) =>
        faultsIn(timeline).filter(({ fault }) => fault.nodes.length === (count + 1) / 2),
      'a random timeline': ({ phase, timeline }: Trial) => (phase === 'random' ? timeline : []),
    };

    function huntStore(seed: string, harmfulIn: (trial: Trial) => Trial['timeline']) {
      const random = new RandomStream(seed, 'primary');
      let primary = '';
      const facts = () => {
        primary = slots[randomInt(random, count)]!;
        const roles = new Roles();
        const metrics = { isPrimary: 1 };
        if (tells) roles.add({ atMs: 0, slot: primary, generation: 1, state: '', torrents: [], metrics });
        return { roles };
      };
      const subject = (trial: Trial) => {
        const timeline = isSearch(trial) ? harmfulIn(trial) : trial.timeline;
        const hit = hitOf({ timeline }, primary);
        return hit !== undefined && { ...lost, violation: { atMs: hit.atMs + 500, slot: primary } };
      };
      return hunted(subject, { seed, count, facts, hunt: `, faults: [${kind}], longest: 1s` });
    }

    it.each(Object.entries(firstAlarms))(
      'saves a timeline that fails for every primary, after %s',
      { tags: ['slow'] },
      async (_, harmfulIn) => {
        const lucky: string[] = [];
        for (let seed = 1; seed <= SEEDS; seed++) {
          const { findings, words } = await huntStore(String(seed), harmfulIn);
          const { run } = findings[0]!;
          if (!slots.every((primary) => hitOf(run, primary))) lucky.push(`seed ${seed}: ${words[0]}`);
          if (tells) expect(words[0], `seed ${seed}`).toMatch(/^the node with store.isPrimary /);
        }
        expect(lucky).toEqual([]);
      },
    );
  });

  it.each([
    ['crash', 3],
    ['partition', 3],
    ['crash, pause, partition', 3],
    ['crash, pause', 9],
  ])('can move each kind of a timeline with %s to all %i nodes', (kinds, count) => {
    const targets = targetsOf(programs(`, faults: [${kinds}], longest: 1s`, '', count));
    for (let number = 0; number < 100; number++) {
      const timeline = timelineOf(targets, '1', number).timeline.slice(0, 2);
      const forms = [timeline, ...formsWithoutLuck(targets, timeline)];
      for (const { kind } of faultsIn(timeline)) {
        const reaches = forms.map((form) => {
          const ofKind = faultsIn(form).filter((each) => each.kind === kind);
          return new Set(ofKind.flatMap(({ fault }) => fault.nodes)).size;
        });
        expect(reaches, timelineInWords(timeline, targets)).toContain(count);
      }
    }
  });

  it('keeps the named node if the other forms do not fail, and asks for repeats if a rerun passed', async () => {
    let reruns = 0;
    const { words, findings } = await hunted((trial) => {
      const isAlone = trial.timeline.length === 1 && !has(trial, 'crash', 2);
      if (trial.phase === 'confirm') return isAlone && ++reruns !== 2 && lost;
      return has(trial, 'crash') && (trial.phase !== 'shrink' || isAlone) && lost;
    });
    expect(words).toEqual([expect.stringMatching(/^store-\d was killed/)]);
    expect(findings[0]!.reruns).toMatchObject({ failed: 4, of: 5 });
    expect(repeatsFor(findings[0]!)).toBe(6);
  });

  it('goes back to a larger timeline if the smallest rarely fails', async () => {
    const { findings } = await hunted(
      (trial) => has(trial, 'crash') && (trial.phase !== 'confirm' || trial.timeline.length > 1) && lost,
    );
    expect(findings[0]!.run.timeline.length).toBeGreaterThan(1);
    expect(findings[0]!.reruns).toEqual({ failed: 5, failedOtherwise: 0, of: 5 });
  });

  it('keeps a failure that does not repeat, and goes on to the next', async () => {
    const { findings } = await hunted((trial) =>
      trial.phase === 'series' && trial.number === 2 ? lost : has(trial, 'pause') && crashOf('store-1'),
    );
    expect(findings.map(({ reruns }) => reruns!.failed)).toEqual([0, 5]);
  });

  it('says that a failure needs no fault if a run of the same length has it too', async () => {
    const { findings } = await hunted(
      ({ timeline, forMs = 0 }) => (timeline.length > 0 || forMs >= 30_000) && lost,
    );
    expect(findings).toMatchObject([{ run: { timeline: [] }, reruns: { failed: 5 } }]);
  });

  it.each([true, false])(
    'counts an overloaded failure only if it also happens alone (%s)',
    async (failsAlone) => {
      const { findings, doubts } = await hunted(
        (trial) =>
          trial.phase !== 'baseline' && (trial.phase === 'alone' ? failsAlone : has(trial, 'crash')) && lost,
        { jobs: 3, runs: 3, facts: () => ({ wasOverloaded: true }) },
      );
      expect([findings.length, doubts.length]).toEqual(failsAlone ? [1, 0] : [0, 1]);
    },
  );

  it.each([
    ['a metric', lost, [0, 1]],
    ['a crash', crashOf('store-1'), [1, 0]],
  ])(
    'under an unknown load, asks %s to fail alone only if it depends on time',
    async (_, failure, counts) => {
      const { findings, doubts } = await hunted(
        (trial) => trial.phase !== 'alone' && has(trial, 'crash') && failure,
        { jobs: 3, runs: 3, hidesLoad: true },
      );
      expect([findings.length, doubts.length]).toEqual(counts);
    },
  );

  const overloaded = { jobs: 3, facts: () => ({ wasOverloaded: true }) };

  it.each([
    ['wrong data', ofWorkload('durable', true), 1],
    ['a value that one node lacks', ofWorkload('durable'), 0],
  ])('under overload, decides whether %s counts without a run alone', async (_, failure, count) => {
    const subject = (trial: Trial) => trial.phase !== 'alone' && has(trial, 'crash') && failure;
    const { findings, doubts } = await hunted(subject, { ...overloaded, runs: 2 });
    expect([findings.length, doubts.length]).toEqual([count, 1 - count]);
  });

  it.each([
    ['is not starved', lost, [1, 0]],
    ['is starved too', excused, [0, 1]],
  ])('retries a starved failure, and decides by a run that %s', async (_, later, counts) => {
    const subject = (trial: Trial) => has(trial, 'crash') && (isSearch(trial) ? excused : later);
    const { findings, doubts } = await hunted(subject, { runs: 2 });
    expect([findings.length, doubts.length]).toEqual(counts);
  });

  it('retries an alarm that is in doubt by the role of its node', async () => {
    let primary = '';
    // The search happens to hit the primary. In all later runs, another node has that role.
    const facts = (trial: Trial) => {
      const [named] = faultsIn(trial.timeline)[0]?.fault.nodes ?? [];
      primary =
        trial.phase === 'baseline'
          ? ''
          : isSearch(trial)
            ? named!
            : named === 'store-1'
              ? 'store-2'
              : 'store-1';
      const roles = new Roles();
      roles.add({
        atMs: 0,
        slot: primary,
        generation: 1,
        state: '',
        torrents: [],
        metrics: { isPrimary: Number(primary !== '') },
      });
      return { roles, wasOverloaded: true };
    };
    const subject = (trial: Trial) =>
      (isSearch(trial) ? trial.phase === 'long' : faultsIn(trial.timeline).some(({ role }) => role)) && lost;
    const { words } = await hunted(subject, { facts, jobs: 2, runs: 4, hunt: ', faults: [crash]' });
    expect(words).toEqual([expect.stringMatching(/^the node with store.isPrimary was killed/)]);
  });

  describe('with one server and three clients', () => {
    const text = programs(', faults: [crash]', '', 1)
      .replace('nodes: store', 'nodes: [store, client]')
      .replace('client: { command', 'client: { count: 3, command');
    const kills = ({ timeline }: Trial, slot: string) =>
      faultsIn(timeline).some(({ fault }) => fault.nodes.includes(slot));

    it('does not widen a fault on the server to the clients', async () => {
      const { words, trials } = await hunted((trial) => kills(trial, 'store-1') && lost, { text });
      expect(words).toEqual([expect.stringMatching(/^store-1 was killed at \d+ s for 5 s$/)]);
      const reruns = trials.filter(({ phase }) => phase === 'confirm');
      expect(reruns.map(({ timeline }) => timeline.length)).toEqual([1, 1, 1, 1, 1]);
    });

    it('widens a fault on one client only to the other clients', () => {
      const targets = targetsOf(text);
      const fault = Fault.parse({ kind: 'crash', nodes: ['client-2'], forMs: 5_000 });
      const forms = formsWithoutLuck(targets, [{ id: 0, atMs: 2_000, kind: 'crash', fault }]);
      expect(forms.map((form) => timelineInWords(form, targets))).toEqual([
        'each node of client was killed in turn from 2 s for 5 s',
        'client-1, client-2 and client-3 were killed at 2 s for 5 s',
      ]);
    });
  });

  it('tries its best guess at the start of the run first', async () => {
    const leaderEverywhere = { metrics: [], of: () => 'store.isLeader' } as unknown as Roles;
    // The search fails at its last fault, which is on one node.
    const subject = (trial: Trial) => {
      const { atMs, fault } = faultsIn(trial.timeline).at(-1) ?? {};
      return fault?.nodes.length === 1 && { ...lost, violation: { atMs: atMs! + 500 } };
    };
    const { trials } = await hunted(subject, {
      shrinkRuns: 1,
      hunt: ', faults: [crash]',
      facts: () => ({ roles: leaderEverywhere }),
    });
    const later = trials.filter(({ phase }) => phase === 'shrink' || phase === 'confirm');
    expect(new Set(later.map(({ timeline }) => timeline[0]!.atMs))).toEqual(new Set([2_000]));
  });

  it('keeps a late time if the failure needs it', async () => {
    const isLate = ({ atMs, fault }: TimedFault) => atMs > 20_000 && fault.nodes.length === 1;
    const subject = (trial: Trial) => faultsIn(trial.timeline).some(isLate) && lost;
    const { findings } = await hunted(subject, { hunt: ', faults: [crash]' });
    expect(faultsIn(findings[0]!.smallest!).map(isLate)).toEqual([true]);
  });

  it('shrinks again with the whole recovery if the reruns do not confirm a guess', async () => {
    const reason = { kind: 'workload', problem: 'lost', message: 'No node has them.' } as const;
    const study = studyOf(programs());
    const record = inconclusiveRecord(study, study.runs[0]!, GUESSED_LOSS);
    const { findings, trials } = await hunted(
      (trial) =>
        has(trial, 'crash', 2) && trial.timeline.length > 1 && { ...ofWorkload('durable', true), reason },
      { hunt: ', faults: [crash]', facts: ({ mayGuess }) => (mayGuess ? { record } : {}) },
    );
    expect(trials.filter(({ mayGuess }) => mayGuess).map(({ phase }) => phase)).toContain('shrink');
    expect(findings).toMatchObject([
      { run: { record: { verdict: 'failed' }, timeline: { length: 2 } }, reruns: { failed: 5 } },
    ]);
  });

  it('raises the alarm at once, and tries a dismissed timeline again when its symptom comes back', async () => {
    const { findings, doubts, runsBeforeAlarms } = await hunted(
      (trial) => {
        if (trial.phase === 'series') return trial.number <= 3 && lost;
        return has(trial, 'crash') && (trial.phase !== 'alone' || trial.number > 2) && lost;
      },
      { ...overloaded, runs: 3 },
    );
    expect(runsBeforeAlarms[0]).toBe(2);
    expect(doubts).toEqual([]);
    expect(findings).toMatchObject([{ reruns: { failed: 5 } }]);
  });

  it('does not dismiss an alarm whose symptom comes second in the run alone', async () => {
    const late = { ...lost, violation: { atMs: 9_000 } };
    const { findings, doubts } = await hunted(
      (trial) => has(trial, 'crash') && (trial.phase === 'alone' ? [ofWorkload('durable'), late] : late),
      { ...overloaded, runs: 2 },
    );
    expect([findings.map(({ symptom }) => symptom.outcome), doubts]).toEqual([[late], []]);
  });

  it('keeps both findings if the control fails in another way', async () => {
    const { words, findings } = await hunted((trial) =>
      trial.phase === 'control' ? crashOf('store-1') : has(trial, 'crash') && lost,
    );
    expect(words).toEqual([expect.stringMatching(/^each node was killed/), 'no faults']);
    expect(findings.map(({ reruns }) => reruns?.failed)).toEqual([5, undefined]);
  });

  it('accepts a timeline that always fails, but counts its other symptoms apart', async () => {
    const otherCrash = ({ number }: Trial) => crashOf('store-1', `panic: closed core k${number}x`);
    const { findings, targets, trials } = await hunted(
      (trial) =>
        has(trial, 'crash') && (trial.phase === 'confirm' && trial.number > 2 ? otherCrash(trial) : lost),
    );
    expect(trials.filter(({ phase }) => phase === 'confirm')).toHaveLength(5);
    expect(findings.map((each) => /\([^(]*\)\.$/.exec(findingInWords(each, targets))![0])).toEqual([
      '(2 of 5 reruns; 3 more failed in another way).',
      '(not confirmed).',
    ]);
  });

  it('keeps a failure that ends while its run is being cancelled', async () => {
    const { findings } = await hunted(
      (trial) => (has(trial, 'crash') ? lost : trial.phase === 'series' && crashOf('store-1')),
      { jobs: 2 },
    );
    expect(findings.map(({ foundInRun }) => foundInRun)).toEqual([2, 3]);
  });

  it('prefers the earliest guess that fails, and not the one that ends first', async () => {
    const subject = (trial: Trial) => has(trial, 'crash') && lost;
    const takesMs = ({ phase, number }: Trial) => (phase === 'shrink' && number === 1 ? 30 : 0);
    const { words } = await hunted(subject);
    expect((await hunted(subject, { jobs: 4, runs: 2, takesMs })).words).toEqual(words);
  });

  it('needs a control, one run of a safe guess and five reruns', async () => {
    const { trials, findings } = await hunted((trial) => has(trial, 'crash', 3) && lost);
    const phases = Map.groupBy(trials, ({ phase }) => phase);
    expect([phases.get('control')!.length, phases.get('confirm')!.length]).toEqual([1, 5]);
    const { timeline } = findings[0]!.run;
    expect(phases.get('shrink')!.filter((each) => each.timeline === timeline)).toHaveLength(1);
  });

  it('gives the count so far if it ends during the reruns', async () => {
    const subject = (trial: Trial) => has(trial, 'crash') && lost;
    const { started } = await hunted(subject);
    const { findings, targets } = await hunted(subject, { affordable: started - 1 });
    expect(findingInWords(findings[0]!, targets)).toMatch(/\(4 of 4 reruns so far\)\.$/);
  });

  it('writes a bug report with the commands, the steps and the count', async () => {
    const { findings, targets } = await hunted((trial) => has(trial, 'crash') && lost, {
      hunt: ', faults: [power]',
    });
    const unusualLines = [{ atMs: 7_000, slot: 'store-1', text: 'Error: bad log' }];
    const text = findingReport(findings[0]!, {
      targets,
      unusualLines,
      command: 'skep run found.yaml',
      scripts: new Map([['store.sh', 'exec store']]),
    });
    expect(text).toMatch(/^# store: client.lost is not at most 0 at all times, after a power cut\n/);
    expect(text).toMatch(/`store.sh`:\s+`+sh\nexec store\n/);
    expect(text).toMatch(/Start 3 nodes \(store-1 to store-3\):\s+`+sh\n\.\/store\n/);
    expect(text).toMatch(/\n2\. At 2 s, cut the power of store-\d\. Start the program again 5 s later/);
    expect(text).toContain('`client.lost` is at most 0 at all times');
    expect(text).toContain('the same failure in 5 of 5 reruns. A run of 32 s without these faults passed.');
    expect(text).toContain('7.000 store-1 | Error: bad log');
  });

  it('leaves the env of both versions out of the bug report', async () => {
    const { findings, targets } = await hunted((trial) => has(trial, 'crash') && lost);
    const store = { ...targets.plan.cluster.groups!.store!, env: { MODE: 'x7', URL: 'db://plum-4711' } };
    const cluster = { ...targets.plan.cluster, groups: { store } };
    const update = { groups: { store: { env: { MODE: 'y8' } } } };
    const text = findingReport(findings[0]!, {
      targets: Object.assign(Object.create(targets), { plan: { ...targets.plan, cluster, update } }),
      unusualLines: [],
      command: 'skep run found.yaml',
      scripts: new Map([['store.sh', 'exec store db://plum-4711']]),
    });
    expect(text).not.toMatch(/x7|y8|plum-4711|scenario\.yaml/);
    expect(text).toMatch(/leaves out the values of env.*"MODE":"\[env MODE]".*exec store \[env URL]/s);
  });

  it.each([3, 5, 8, 12])(
    'starts only the %i runs that it can afford, and keeps its finding',
    async (affordable) => {
      const hunt = await hunted((trial) => has(trial, 'crash') && lost, { jobs: 3, affordable });
      expect([hunt.started, hunt.isBudgetSpent, hunt.findings.length]).toEqual([affordable, true, 1]);
    },
  );

  it('can limit shrinking by runs', async () => {
    const shrinks = async (shrinkRuns?: number) => {
      const { trials } = await hunted((trial) => has(trial, 'pause', 1, 12_000) && lost, { shrinkRuns });
      return trials.filter(({ phase }) => phase === 'shrink').length;
    };
    expect([await shrinks(1), await shrinks()]).toEqual([1, 2]);
  });

  it('does not shrink one failure into another, but keeps both', async () => {
    const { findings } = await hunted(
      (trial) => has(trial, 'crash') && (trial.timeline.length > 1 ? lost : crashOf('store-1')),
    );
    expect(findings).toMatchObject([
      { symptom: { text: expect.stringContaining('client.lost') } },
      { symptom: { text: expect.stringContaining('panic') }, foundInRun: 2 },
    ]);
    expect(findings[0]!.run.timeline.length).toBeGreaterThan(1);
  });

  it('keeps the smallest trial of a failure that it meets while it shrinks another', async () => {
    const killsIn = ({ timeline }: Trial) => faultsIn(timeline).flatMap(({ fault }) => fault.nodes).length;
    const { findings, words, trials } = await hunted(
      (trial) => has(trial, 'crash') && (killsIn(trial) > 3 ? lost : crashOf('store-1')),
      { hunt: ', faults: [crash]' },
    );
    const first = trials.find((trial) => trial.phase === 'shrink' && killsIn(trial) <= 3)!;
    expect(killsIn(first)).toBe(3);
    expect(findings.map(({ reruns }) => reruns?.failed)).toEqual([5, undefined]);
    expect(words[1]).toMatch(/^store-\d was killed at [\d.]+ s for \d+ s$/);
  });

  it('tells a missing value from a broken bound', async () => {
    const missing: ExpectationOutcome = {
      ...lost,
      detail: 'no value on client-1 at 11 s, expected client.lost at most 0 at all times',
      reason: { kind: 'no-value', slots: ['client-1'], atMs: 11_000 },
    };
    const { findings } = await hunted(
      (trial) => has(trial, 'crash') && (has(trial, 'crash', 1, 40_000) ? missing : lost),
      { keepsGoing: true },
    );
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

  it('reports the crash of a client as a finding, and says that it is the client', async () => {
    const { findings } = await hunted((trial) => has(trial, 'pause') && crashOf('client-1'));
    expect(findings).toMatchObject([
      { smallest: [{}], symptom: { text: expect.stringContaining('is a client') } },
    ]);
  });

  it('counts the same crash once, and keeps going to find others', async () => {
    const { findings, results } = await hunted(
      (trial) =>
        has(trial, 'pause')
          ? crashOf(
              faultsIn(trial.timeline).find(({ fault }) => fault.kind === 'pause')!.fault.nodes[0]!,
              `panic: index ${trial.number}`,
            )
          : has(trial, 'degrade') && crashOf('store-1', 'panic: nil map'),
      { keepsGoing: true },
    );
    expect(results.length).toBe(40);
    expect(findings.map(({ symptom }) => /panic: \w+/.exec(symptom.text)![0])).toEqual([
      'panic: nil',
      'panic: index',
    ]);
    expect(findings[1]!.alarms).toBeGreaterThan(3);
  });
});

it('lets a hunt with only a workload expect a recovery from its faults', () => {
  const text = `name: kv
cluster: { groups: { store: { count: 3, command: run } } }
workload: { nodes: store, add: put $SKEP_VALUE, read: list }
expect: { metrics: [{ metric: store.up, atLeast: 1, within: 9s, from: lastFault }] }`;
  expect(() => studyOf(text)).toThrow('There is no fault');
  const { hunt } = planStudy(text, { seed: '1', runner: 'process', version: '', isHunt: true });
  expect(hunt!.plan.hunt.nodes).toBe('store');
});
