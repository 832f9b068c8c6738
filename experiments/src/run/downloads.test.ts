/** Tests the parts of experiments that do no I/O. */

import {
  ClusterSpec,
  type ClusterView,
  type Draw,
  isTorrentPeer,
  type NodeView,
  numberOf,
  resolveFault,
  roleOf,
  type ScenarioPlan,
} from '@skep/contract';
import { describe, expect, it } from 'vitest';
import { FaultLog } from '../evidence/fault-log.ts';
import type { Assessment } from '../judge/assessment.ts';
import { judgeExpectations } from '../judge/expectations.ts';
import type { RunEvidence } from '../judge/judge.ts';
import { outcomeOf, verdictOf } from '../judge/verdict.ts';
import { minimumDistributionMs, slotRates } from '../plan/bound.ts';
import { DownloadTracker, timeQuantile } from '../record/downloads.ts';
import { HealingWatch } from '../record/healing-watch.ts';

const infoHash = 'a'.repeat(40);
const sha256 = 'b'.repeat(64);
const { name: _name, ...spec } = ClusterSpec.parse({ name: 'test', graceMs: 4_000 });

function node(slot: string, fields: Partial<NodeView> = {}): NodeView {
  return {
    slot,
    role: roleOf(slot),
    group: isTorrentPeer(slot) ? 'others' : roleOf(slot),
    numberInGroup: numberOf(slot),
    generation: 1,
    attempt: 1,
    state: 'serving',
    health: 'healthy',
    status: { state: 'serving' },
    address: { host: '10.0.0.9', port: 1 },
    heardAgoMs: 100,
    torrents: [],
    ...fields,
  };
}

function holding(fields: Partial<NodeView['torrents'][number]>): NodeView['torrents'][number] {
  return {
    infoHash,
    state: 'downloading',
    lengthBytes: 100,
    haveBytes: 0,
    downloadRate: 0,
    uploadRate: 0,
    downloadedBytes: 0,
    uploadedBytes: 0,
    wastedBytes: 0,
    peers: 1,
    ...fields,
  };
}

const done = (seconds: number, sum = sha256) =>
  holding({ state: 'seeding', haveBytes: 100, seconds, sha256: sum });

function view(nodes: NodeView[], holder = 'bootstrap-1@1'): ClusterView {
  return {
    name: 'test',
    uid: 'c'.repeat(32),
    state: 'active',
    specVersion: 1,
    orphanMs: 60_000,
    spec: { name: 'test', ...spec },
    createdAtMs: 0,
    lease: { term: 1, holder, held: holder !== '' },
    nodes,
  };
}

describe('the minimum distribution time', () => {
  it.each([
    ['is limited by the seed’s upload rate', 1_000, { up: 10, leeches: [{ up: 1e9, down: 1e9 }] }, 100_000],
    ['is limited by the slowest download rate', 1_000, { up: 1e9, leeches: [{ up: 1e9, down: 5 }] }, 200_000],
    [
      'is still limited by the seed if the leeches upload as fast as it does',
      1_000,
      { up: 10, leeches: Array(9).fill({ up: 10, down: 1e9 }) },
      100_000,
    ],
    [
      'grows when leeches do not upload',
      1_000,
      { up: 10, leeches: Array(9).fill({ up: 0, down: 1e9 }) },
      900_000,
    ],
    [
      'is undefined without rate limits',
      1_000,
      { up: Infinity, leeches: [{ up: Infinity, down: Infinity }] },
      undefined,
    ],
    ['is undefined without leeches', 1_000, { up: 10, leeches: [] }, undefined],
  ])('%s', (_what, bytes, { up, leeches }, boundMs) => {
    const rates = leeches.map((leech) => ({ upBytesPerSecond: leech.up, downBytesPerSecond: leech.down }));
    const bound = minimumDistributionMs(bytes, { seedUpBytesPerSecond: up, leeches: rates });
    if (boundMs === undefined) expect(bound).toBeUndefined();
    else expect(bound).toBeCloseTo(boundMs, 3);
  });

  it('uses the lower of the link rate and the node limit, preferring the slot’s link', () => {
    const network = {
      latencyMs: 0,
      links: { byRole: { peer: { upBytesPerSecond: 100 } }, bySlot: { 'peer-2': { upBytesPerSecond: 900 } } },
    };
    const plan = { network, cluster: { ...spec, uploadBytesPerSecond: 500 } };
    expect(slotRates(node('peer-1'), plan)).toEqual({ upBytesPerSecond: 100, downBytesPerSecond: Infinity });
    expect(slotRates(node('peer-2'), plan).upBytesPerSecond).toBe(500);
  });

  it('uses the link of a peer’s group', () => {
    const network = { latencyMs: 0, links: { byGroup: { slow: { upBytesPerSecond: 7 } } } };
    const plan = { network, cluster: { ...spec, peers: 2, groups: { slow: { count: 1 } } } };
    expect(
      [node('peer-1'), node('peer-2', { group: 'slow' })].map(
        (each) => slotRates(each, plan).upBytesPerSecond,
      ),
    ).toEqual([Infinity, 7]);
  });
});

describe('choosing nodes', () => {
  const files = [{ seeders: ['peer-1'], leeches: 'all' as const }];
  const cluster = view([
    node('bootstrap-1'),
    node('bootstrap-2'),
    node('index-1'),
    node('peer-1'),
    node('peer-2'),
    node('peer-3'),
  ]);
  /** Ranks higher slot numbers first. */
  const draw: Draw = (label) => String(9 - Number(label.at(-1)));
  const chosen = (nodes: Extract<Parameters<typeof resolveFault>[0], { kind: 'crash' }>['nodes']) =>
    resolveFault({ kind: 'crash', nodes }, { ...cluster, files }, draw, 'x');

  it.each([
    ['peer-2', ['peer-2']],
    ['bootstrap', ['bootstrap-1', 'bootstrap-2']],
    ['index', ['index-1']],
    ['leader', ['bootstrap-1']],
    ['control-api', ['control-api']],
    [{ some: 2, of: 'peer' as const }, ['peer-3', 'peer-2']],
    ['seeder', ['peer-1']],
    ['leech', ['peer-2', 'peer-3']],
    [{ some: '50%', of: 'leech' as const }, ['peer-3']],
    [{ some: '1%', of: 'peer' as const }, ['peer-3']],
    [
      ['leader', 'bootstrap', 'peer-1'],
      ['bootstrap-1', 'bootstrap-2', 'peer-1'],
    ],
  ])('%j', (nodes, slots) => {
    expect(chosen(nodes)).toEqual({ kind: 'crash', nodes: slots });
  });

  it('refuses to choose more nodes than there are', () => {
    expect(() => chosen({ some: 3, of: 'leech' })).toThrow('has only 2');
  });
});

function trackerOf(leeches: 'all' | string[] = 'all'): DownloadTracker {
  return new DownloadTracker({
    plan: { name: 'a.bin', bytes: 100, seeders: 1, leeches: 'all' },
    content: { infoHash, lengthBytes: 100, metainfo: '', sha256, source: { contentRoot: '/' } },
    seeders: ['peer-1'],
    leeches,
    addedAtMs: 1_000,
    boundMs: 2_000,
  });
}

describe('downloads', () => {
  it('uses the node’s own timing unless the node was replaced or added later', () => {
    const tracker = trackerOf();
    const peers = [node('peer-1'), node('peer-2'), node('peer-3'), node('bootstrap-1')];
    tracker.update(peers, 1_000);
    tracker.update(
      [
        node('peer-2', { torrents: [done(4.25)] }),
        node('peer-3', { generation: 2, torrents: [done(1)] }),
        node('peer-4'),
      ],
      7_000,
    );
    tracker.update([node('peer-4', { torrents: [done(2)] })], 9_500);
    expect(tracker.summary()).toMatchObject({
      leeches: 3,
      complete: 3,
      medianMs: 4_250,
      lastMs: 6_000,
      boundMs: 2_000,
      finished: [
        { slot: 'peer-4', generation: 1, tookMs: 2_500 },
        { slot: 'peer-2', generation: 1, tookMs: 4_250 },
        { slot: 'peer-3', generation: 2, tookMs: 6_000 },
      ],
    });
    expect(tracker.isComplete).toBe(true);
  });

  it('times the first leech from its arrival if the swarm began without leeches', () => {
    const tracker = trackerOf();
    tracker.update([node('peer-1')], 1_000);
    tracker.update([node('peer-2')], 9_000);
    expect(tracker.leech('peer-2')?.sinceMs).toBe(9_000);
  });

  it('ranks unfinished downloads last, so they never improve a time', () => {
    const times = [undefined, 30, 10, undefined, 20];
    expect([timeQuantile(times, 0.5), timeQuantile(times, 0.95)]).toEqual([30, undefined]);
  });

  it('ignores unverified downloads and peers that are not leeches', () => {
    const tracker = trackerOf(['peer-2']);
    tracker.update([node('peer-1'), node('peer-2'), node('peer-3', { torrents: [done(1)] })], 1_000);
    tracker.update([node('peer-2', { torrents: [holding({ state: 'seeding', seconds: 1 })] })], 2_000);
    expect(tracker.summary()).toMatchObject({ leeches: 1, complete: 0, finished: [] });
  });

  it.each([
    [0.5, 2],
    [0.95, 4],
    [0, 1],
    [1, 4],
  ])('quantile %d', (share, value) => {
    expect(timeQuantile([1, 2, 3, 4], share)).toBe(value);
  });
});

describe('healing', () => {
  const healthy = () => [node('bootstrap-1'), node('bootstrap-2'), node('peer-1')];

  it('is not confirmed while a crashed machine still appears to be serving', () => {
    const faults = new FaultLog();
    const watch = new HealingWatch(spec, faults);
    watch.update(view(healthy()), 0);
    watch.expectFault(faults.begin({ kind: 'crash', nodes: ['bootstrap-2'] }, healthy(), 1_000));
    watch.update(view(healthy()), 2_000);
    expect(watch.healedAfterMs(60_000)).toBeUndefined();
    const replaced = view([node('bootstrap-1'), node('bootstrap-2', { generation: 2 }), node('peer-1')]);
    watch.update(replaced, 3_000);
    expect(watch.healedAfterMs(6_999)).toBeUndefined();
    expect(watch.healedAfterMs(7_000)).toBe(2_000);
  });

  it.each([
    ['a node that does not serve', view([node('bootstrap-1', { state: 'dead' })]), 'bootstrap-1 is dead'],
    ['a node that is silent', view([node('bootstrap-1', { heardAgoMs: 4_500 })]), 'bootstrap-1 is silent'],
    ['a missing leader', view([node('bootstrap-1')], ''), 'the ring has no leader'],
    ['a lease held by the watchdog', view([node('bootstrap-1')], 'watchdog'), 'the ring has no leader'],
  ])('%s restarts the wait', (_what, inconclusive, unhealthyReason) => {
    const faults = new FaultLog();
    const watch = new HealingWatch(spec, faults);
    watch.update(view([node('bootstrap-1')]), 0);
    watch.expectFault(
      faults.begin({ kind: 'pause', nodes: ['bootstrap-1'], forMs: 2_000 }, [node('bootstrap-1')], 0),
    );
    watch.update(view([node('bootstrap-1')]), 1_000);
    watch.update(inconclusive, 5_000);
    expect(watch.unhealthyReason(inconclusive)).toBe(unhealthyReason);
    watch.update(view([node('bootstrap-1')]), 6_000);
    expect(watch.healedAfterMs(9_000)).toBeUndefined();
    expect(watch.healedAfterMs(10_000)).toBe(4_000);
  });

  it('ignores new nodes and dead nodes whose role is not healed', () => {
    const faults = new FaultLog();
    const watch = new HealingWatch({ ...spec, heal: ['bootstrap'] }, faults);
    watch.update(view(healthy()), 0);
    watch.expectFault(faults.begin({ kind: 'crash', nodes: ['peer-1'] }, healthy(), 0));
    const nodes = [
      node('bootstrap-1'),
      node('peer-1', { state: 'dead' }),
      node('peer-9', { state: 'launching' }),
    ];
    watch.update(view(nodes), 1_000);
    expect(watch.healedAfterMs(5_000)).toBe(1_000);
  });
});

describe('expectations', () => {
  /** The assessment of the first expectation. */
  function assessed(expect: ScenarioPlan['expect'], fields: Partial<RunEvidence> = {}): Assessment {
    const evidence = {
      plan: { expect },
      runner: 'process',
      nowMs: 10_000,
      timelineDone: true,
      isSettled: true,
      histories: [],
      downloads: [],
      healing: new HealingWatch(spec, new FaultLog()),
      violations: [],
      ...fields,
    };
    return judgeExpectations(evidence as RunEvidence)[0]!;
  }
  const tracker = (...finished: (number | undefined)[]) => {
    const made = trackerOf();
    const slots = finished.map((_, index) => `peer-${index + 2}`);
    made.update(
      slots.map((slot) => node(slot)),
      1_000,
    );
    const after = slots.map((slot, index) =>
      node(slot, { torrents: finished[index] === undefined ? [] : [done(finished[index])] }),
    );
    made.update(after, 2_000);
    return made;
  };

  it.each([
    ['all in time', [1, 2], 1, 'passed'],
    ['one late', [1, 9], 1, 'failed'],
    ['one late, but half is enough', [1, 9], 0.5, 'passed'],
    ['one still in progress', [1, undefined], 1, 'undecided'],
    ['two late, and one still in progress', [9, 9, undefined], 0.5, 'undecided'],
  ] as const)('downloads: %s', (_what, finished, share, outcome) => {
    const expected = { downloads: { withinMs: 5_000, share } };
    expect(assessed(expected, { nowMs: 3_000, downloads: [tracker(...finished)] }).outcome).toBe(outcome);
  });

  it('downloads: wrong content fails regardless of the required share', () => {
    const wrong = trackerOf();
    wrong.update([node('peer-2', { torrents: [done(1, 'd'.repeat(64))] })], 2_000);
    const finding = assessed({ downloads: { withinMs: 5_000, share: 0 } }, { downloads: [wrong] });
    expect(finding).toMatchObject({ outcome: 'failed', detail: expect.stringContaining('SHA-256') });
  });

  it('downloads: cannot pass without leeches', () => {
    const expected = { downloads: { withinMs: 5_000, share: 1 } };
    expect(outcomeOf(assessed(expected)).outcome).toBe('not-judged');
    expect(outcomeOf(assessed(expected, { downloads: [trackerOf()] })).outcome).toBe('failed');
  });

  it.each([
    [3, 'passed'],
    [4.1, 'failed'],
    [undefined, 'undecided'],
  ] as const)('last finisher after %s s at a bound of 2 s', (seconds, outcome) => {
    const expected = { lastFinisher: { timesBound: 2 } };
    expect(assessed(expected, { downloads: [tracker(seconds)] }).outcome).toBe(outcome);
  });

  it('healed: fails after the deadline, but only once the timeline has finished', () => {
    const faults = new FaultLog();
    const healing = new HealingWatch(spec, faults);
    healing.expectFault(faults.begin({ kind: 'crash', nodes: ['peer-1'] }, [node('peer-1')], 0));
    const expected = { healed: { withinMs: 5_000 } };
    expect(assessed(expected, { healing, nowMs: 9_000 }).outcome).toBe('undecided');
    expect(assessed(expected, { healing, nowMs: 9_001 }).outcome).toBe('failed');
    expect(assessed(expected, { healing, nowMs: 9_001, timelineDone: false }).outcome).toBe('undecided');
  });

  it('healed: says whether the limit or the expectation ended the wait', () => {
    const healing = { lastEndMs: 20_000, settleMs: 0, healedAfterMs: () => undefined };
    const outcomeAt = (nowMs: number) =>
      outcomeOf(assessed({ healed: { withinMs: 240_000 } }, { nowMs, healing }));
    expect(outcomeAt(40_000)).toMatchObject({
      outcome: 'not-judged',
      detail: expect.stringContaining('its limit'),
    });
    expect(outcomeAt(300_000)).toMatchObject({
      outcome: 'failed',
      detail: expect.stringMatching(/^not healed within 4m/),
    });
  });

  it('invariants: passes only after the last fault has taken full effect', () => {
    const faults = new FaultLog();
    const healing = new HealingWatch(spec, faults);
    healing.expectFault(
      faults.begin({ kind: 'pause', nodes: ['peer-1'], forMs: 2_000 }, [node('peer-1')], 1_000),
    );
    const evaluate = (nowMs: number) => assessed({}, { runner: 'sim', healing, nowMs }).outcome;
    expect([evaluate(1_001), evaluate(6_999), evaluate(7_000)]).toEqual(['undecided', 'undecided', 'passed']);
  });

  it('invariants: always checked by the simulator, never by other runners', () => {
    const violations = [{ invariant: 'one', atMs: 0, detail: 'two' }];
    expect(assessed({}, { runner: 'sim', violations }).outcome).toBe('failed');
    expect(assessed({ invariants: true }, { violations }).outcome).toBe('not-judged');
  });

  it.each([
    [['passed', 'not-judged'], 'passed'],
    [['not-judged', 'passed'], 'inconclusive'],
    [['passed', 'failed'], 'failed'],
    [['not-judged'], 'inconclusive'],
    [[], 'inconclusive'],
  ] as const)('the outcomes %j produce the verdict %s', (outcomes, verdict) => {
    const list = outcomes.map((outcome, index) => ({
      expectation: ['healed', 'invariants'][index]!,
      outcome,
      detail: '',
    }));
    expect(verdictOf(list)).toBe(verdict);
  });
});
