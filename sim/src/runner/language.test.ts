/** Runs the scenario language in the simulator, and sabotages the platform to look for false passes. */
import { type ApiClient, type NodeView, type RunEvent, RunRecord, Scenario } from '@skep/contract';
import { describeChanges } from '@skep/experiments';
import { describe, expect, it } from 'vitest';
import type { ClusterWorld } from '../cluster/index.ts';
import { runInSim, type SimRunOptions } from './run-in-sim.ts';

const cluster = { bootstrap: 1, peers: 2, upload: '32 KiB/s' };
const base = {
  name: 'test',
  cluster,
  network: {},
  content: [{ name: 'a.bin', bytes: '320 KiB', pieceSize: '32 KiB' }],
  expect: { downloads: { within: '90s' } },
  limit: '90s',
};
const halfway = { metric: 'progress', of: 'peer-2', atLeast: '50%' };

async function run(fields: object, options: Partial<SimRunOptions> = {}) {
  const events: RunEvent[] = [];
  const record = await runInSim(Scenario.parse({ ...base, ...fields }), {
    seed: '1',
    version: 'test',
    signal: new AbortController().signal,
    onEvent: (event) => events.push(event),
    onSample: () => {},
    onProgress: () => {},
    ...options,
  });
  const seconds = (kind: string) =>
    events.filter((event) => event.kind === kind).map(({ atMs }) => Math.round(atMs / 1_000));
  return { record: RunRecord.parse(record), events, seconds, verdict: record.problem ?? record.verdict };
}

describe('a timeline', () => {
  it('gives a peer that joins a group the link of that group', async () => {
    const { record, verdict } = await run({
      cluster: { bootstrap: 1, peers: 1, groups: { slow: { count: 0 } } },
      network: { links: { byGroup: { slow: { down: '32 KiB/s' } } } },
      timeline: [
        { at: '1s', join: {} },
        { at: '1s', join: { group: 'slow', count: 2 } },
        { at: '30s', leave: { some: 2, of: 'slow' } },
      ],
    });
    expect(verdict).toBe('passed');
    expect(record.left?.toSorted()).toEqual(['peer-3', 'peer-4']);
    expect(record.metrics.slowDownload).toBeGreaterThan(9_000);
    expect(record.metrics.othersDownload).toBeLessThan(5_000);
  });

  it('keeps the mix of groups during churn', async () => {
    const { record } = await run({
      cluster: { ...cluster, groups: { half: { count: '50%' } } },
      timeline: [{ at: 0, churn: { for: '10s', arriveEvery: '2s' } }],
    });
    const [half, others] = record.groups!.map(({ downloads }) => downloads);
    // The seeder is in `others`, and downloads nothing.
    expect(half).toBeGreaterThan(1);
    expect(half! - others!).toBeOneOf([0, 1]);
  });

  it('kills the seeder for good, and the run has no download time', async () => {
    const { record, verdict } = await run({
      cluster: { ...cluster, heal: ['bootstrap'] },
      timeline: [{ when: halfway, fault: { kind: 'crash', nodes: 'peer-1' } }],
      expect: {
        metrics: [
          { metric: 'progress', atLeast: '50%', atMost: '80%' },
          { metric: 'downloadMedian', atMost: '1h' },
        ],
      },
      limit: '20s',
    });
    expect([verdict, record.cause]).toEqual(['failed', 'the only seeder died before one full copy existed']);
    expect(record.expectations.map(({ outcome }) => outcome)).toEqual(['passed', 'failed', 'passed']);
    expect(record.metrics.finalProgress).toBeGreaterThanOrEqual(0.5);
    expect(record.metrics.finalProgress).toBeLessThan(0.8);
  });

  it.each([
    { measure: ['downloadLast'], expect: { invariants: true } },
    { expect: { invariants: true, variants: [{ metric: 'downloadLast', of: 'a', times: 'b', atMost: 1 }] } },
  ])('waits for the downloads with %j', async (fields) => {
    const { record } = await run(fields);
    expect(record.metrics.downloadLast).toBeGreaterThan(5_000);
    expect(record.durationMs).toBeLessThan(30_000);
  });

  it.each(['peer-1', 'peer-2'])('kills %s and restarts it later, and the download resumes', async (nodes) => {
    const { record, seconds, verdict } = await run({
      cluster: { ...cluster, heal: ['bootstrap'] },
      timeline: [
        { when: halfway, fault: { kind: 'crash', nodes } },
        { when: halfway, after: '5s', fault: { kind: 'restart', nodes, disk: 'keep' } },
      ],
    });
    expect(verdict).toBe('passed');
    expect(seconds('fault')[1]! - seconds('fault')[0]!).toBe(5);
    expect(record.metrics.seederUpload).toBeGreaterThan(250 * 1_024);
    expect(record.metrics.seederUpload).toBeLessThan(440 * 1_024);
  });

  it.each([
    ['leader', 1],
    ['bootstrap', 3],
  ])('crashes %s and times the steps of the healing', async (nodes, count) => {
    const { record, seconds, verdict } = await run({
      cluster: { bootstrap: 3, peers: 0 },
      content: [],
      timeline: [{ at: '1s', fault: { kind: 'crash', nodes } }],
      expect: {
        metrics: [
          { metric: 'healingTime', atMost: '1m' },
          { metric: 'leaders', atMost: 1, holds: 'always' },
        ],
      },
    });
    expect(verdict).toBe('passed');
    expect(record.redeployments).toHaveLength(count);
    expect(record.metrics.healElect).toBeGreaterThan(0);
    for (const { atMs, detectMs, electMs, replaceMs, joinMs } of record.redeployments) {
      expect(atMs).toBe(record.faults[0]!.atMs);
      expect(seconds('redeployment-complete')).toContain(
        Math.round((atMs + detectMs + electMs + replaceMs! + joinMs!) / 1_000),
      );
    }
  });

  const some = { some: '50%', of: 'leech' };
  it.each([
    [{ leave: some }, ['peer'], /^2 peers \(peer-[2-5], peer-[2-5]\) left\. The results omit/, 2],
    [{ fault: { kind: 'crash', nodes: some } }, [], /^2 peers \(.*\) died and none was replaced\./, 2],
    [{ fault: { kind: 'crash', nodes: some } }, ['peer'], /died and 2 peers \(.*\) were replaced\.$/, 4],
  ])(
    'performs %j with heal %j, and counts the downloads that remain',
    async (action, heal, changes, leeches) => {
      const { record, verdict } = await run({
        cluster: { ...cluster, peers: 5, heal },
        timeline: [{ at: '2s', ...action }],
      });
      expect(verdict).toBe('passed');
      expect(describeChanges([record])).toMatch(changes);
      expect(record.downloads).toMatchObject([{ leeches, complete: leeches }]);
      expect(record.metrics).toMatchObject({
        downloadLast: expect.any(Number),
        shareAbandoned: 1 - leeches / 4,
      });
    },
  );

  it('says that a download needed more time', async () => {
    expect((await run({ expect: { downloads: { within: '5s' } } })).record.cause).toMatch(
      /links are too slow/,
    );
    const timeline = [{ when: { ...halfway, atLeast: '100%' }, join: { count: 1 } }];
    expect((await run({ timeline, limit: '5s' })).record.cause).toMatch(/still making progress/);
  });

  it('keeps its times while the control API is away', async () => {
    const { seconds, verdict } = await run({
      timeline: [
        { at: '2s', fault: { kind: 'partition', nodes: 'control-api', way: 'both', for: '30s' } },
        { at: '12s', fault: { kind: 'clock', nodes: 'leader', skew: '1m' } },
        { every: '14s', until: '42s', join: { count: 1 } },
      ],
    });
    expect(verdict).toBe('passed');
    expect(seconds('peers-added')).toEqual([14, 28, 42]);
  });

  it('fails if a condition never holds', async () => {
    const { record } = await run({
      timeline: [{ when: { metric: 'seeders', atLeast: 3 }, join: { count: 1 } }],
      limit: '20s',
    });
    expect(record.verdict).toBe('failed');
    expect(record.expectations.filter(({ outcome }) => outcome === 'failed')).toEqual([
      {
        expectation: 'timeline',
        outcome: 'failed',
        causedBy: 'program',
        detail: 'the condition never held: seeders at least 3',
      },
    ]);
  });

  it('repeats its churn with the same seed', async () => {
    const scenario = {
      content: [{ name: 'a.bin', bytes: '64 KiB' }],
      timeline: [{ at: 0, churn: { for: '30s', arriveEvery: '3s', abortAfter: '5s', seedFor: '2s' } }],
      expect: { metrics: [{ metric: 'shareAbandoned', atLeast: '5%', atMost: '90%' }] },
    };
    const { events, verdict } = await run(scenario);
    expect(verdict).toBe('passed');
    const departures = events.filter((event) => event.kind === 'peer-left');
    expect(new Set(departures.map(({ data }) => data.finished))).toEqual(new Set([true, false]));
    expect((await run(scenario)).events).toEqual(events);
  });
});

it('judges metrics over time', async () => {
  const cases = [
    ['passed', { metric: 'progress', atLeast: '90%', within: '20s' }],
    ['failed', { metric: 'progress', atLeast: '90%', within: '3s' }],
    ['passed', { metric: 'serving', of: 'peer', atLeast: 2, atMost: 2, holds: 'always' }],
    ['failed', { metric: 'seeders', atMost: 1, holds: 'always' }],
    ['passed', { metric: 'seeders', atLeast: 2, holds: 'never', until: '3s' }],
    ['failed', { metric: 'seeders', atLeast: 2, holds: 'never' }],
    ['passed', { metric: 'leeches', atLeast: 0.3, atMost: 0.7, holds: 'onAverage', until: '20s' }],
    ['failed', { metric: 'leeches', atLeast: 0.3, holds: 'onAverage', from: '15s', until: '20s' }],
    ['passed', { metric: 'uploaded', of: 'peer-1', atLeast: '320 KiB' }],
    ['failed', { metric: 'downloadP99', atMost: '3s' }],
    ['not-judged', { metric: 'progress', of: 'leader', atLeast: '1%', holds: 'never' }],
  ] as const;
  const { record } = await run({ expect: { metrics: cases.map(([, each]) => each) } });
  expect(record.expectations.slice(0, -1).map(({ outcome }) => outcome)).toEqual(
    cases.map(([outcome]) => outcome),
  );
});

describe('old reports', () => {
  const noUpload = { metric: 'uploaded', atMost: '200 KiB', until: '15s' };
  const outage = { at: '0s', fault: { kind: 'partition', nodes: 'control-api', way: 'both', for: '20s' } };

  it('do not hide the last uploads', async () => {
    const { record } = await run({ cluster: { ...cluster, reportInterval: '8s' } });
    expect(record.metrics.seederUpload).toBe(320 * 1_024);
  });

  it.each([
    ['an outage', { timeline: [outage] }],
    ['a long sample interval', { sampleInterval: '20s' }],
  ])('do not meet an expectation during %s', async (_what, fields) => {
    const { record } = await run({
      ...fields,
      expect: { metrics: [noUpload, { ...noUpload, holds: 'always' }] },
    });
    expect(record.expectations.map(({ outcome }) => outcome)).toEqual(['not-judged', 'not-judged', 'passed']);
  });

  it('do not hide a copy that was lost', async () => {
    const when = { metric: 'complete', atLeast: '100%' };
    const { record } = await run({
      cluster: { ...cluster, heal: ['bootstrap'] },
      timeline: [
        { when, fault: { kind: 'crash', nodes: 'peer-1' } },
        { when, fault: { kind: 'restart', nodes: 'peer-2', disk: 'lose' } },
      ],
      expect: { metrics: [when, { metric: 'progress', atLeast: '1%' }] },
      limit: '30s',
    });
    expect(record.expectations.map(({ outcome }) => outcome)).toEqual(['failed', 'failed', 'passed']);
  });
});

it('rejects an expectation about a role without nodes', async () => {
  const metrics = [{ metric: 'uploaded', of: 'index', atMost: 1 }];
  await expect(run({ expect: { metrics } })).rejects.toThrow('there are no index nodes');
});

describe('a sabotaged run', () => {
  const scenario = {
    content: [],
    timeline: [
      { at: '1s', join: { count: 1 } },
      { at: '2s', fault: { kind: 'crash', nodes: 'peer-1' } },
    ],
    expect: { metrics: [{ metric: 'leaders', atMost: 1, holds: 'always' }] },
    limit: '25s',
  };
  /** Replaces some calls of the control API, once the timeline has added its peer. */
  const withApi = (
    replace: (api: ApiClient, world: ClusterWorld) => Partial<ApiClient>,
  ): Partial<SimRunOptions> => ({
    connect(world) {
      const api: ApiClient = {
        ...world.client,
        addNode(input) {
          Object.assign(api, replace(world.client, world));
          return world.client.addNode(input);
        },
      };
      return api;
    },
  });
  const withNode = (slot: string, fields: Partial<NodeView>) =>
    withApi((api) => ({
      async getCluster(input) {
        const view = await api.getCluster(input);
        return {
          ...view,
          nodes: view.nodes.map((node) => (node.slot === slot ? { ...node, ...fields } : node)),
        };
      },
    }));
  const crash = withApi((_, world) => {
    world.inject({ kind: 'crash', nodes: ['peer-2'] });
    return {};
  });
  const dropFaults = withApi(() => ({ injectFault: async () => ({ id: 'dropped' }) as never }));
  const refuse = () => Promise.reject(new Error('no answer'));
  const fullDisk = () => {
    throw new Error('disk full');
  };

  it('passes without the sabotage', async () => {
    expect(
      (
        await run(
          scenario,
          withApi(() => ({})),
        )
      ).verdict,
    ).toBe('passed');
  });

  it.each([
    { kind: 'degrade', delay: '50ms' },
    { kind: 'partition', from: 'peer-2', way: 'both' },
    { kind: 'disk', full: true },
    { kind: 'clock', skew: '1h' },
  ])('passes only if a $kind fault reaches its node', async (fields) => {
    const fault = { ...fields, nodes: 'peer-1', for: '2s' };
    const faulty = { ...scenario, timeline: [scenario.timeline[0], { at: '2s', fault }] };
    expect((await run(faulty)).verdict).toBe('passed');
    expect((await run(faulty, dropFaults)).verdict).toMatch(/did not take effect on peer-1/);
  });

  it('ends soon after a node has missed a short fault', async () => {
    const fault = { kind: 'degrade', delay: '50ms', nodes: 'peer-1', for: '2s' };
    const timeline = [scenario.timeline[0], { at: '2s', fault }];
    const { record, verdict } = await run({ ...scenario, timeline, limit: '10m' }, dropFaults);
    expect(verdict).toMatch(/did not take effect on peer-1/);
    expect(record.durationMs).toBeLessThan(30_000);
  });

  it.each<[string, Partial<SimRunOptions>, RegExp]>([
    ['a node never reports', withNode('peer-3', { state: 'launching' }), /peer-3 never reported/],
    ['samples are stale', withNode('peer-2', { heardAgoMs: 5_000 }), /peer-2 stopped reporting/],
    ['a node dies without a fault', crash, /peer-2 .* no fault explains/],
    ['samples are missing', withApi(() => ({ getCluster: refuse })), /are missing/],
    ['events cannot be read', withApi(() => ({ listEvents: refuse })), /are missing/],
    [
      'an event is lost',
      withApi((api) => ({ listEvents: async (input) => (await api.listEvents(input)).slice(1) })),
      /lost event/,
    ],
    [
      'a node loses events',
      withApi((api) => ({
        listEvents: async (input) =>
          (await api.listEvents(input)).map((event) => ({
            ...event,
            kind: 'events-lost',
            slot: 'peer-1',
            generation: 1,
            data: { count: 1 },
          })),
      })),
      /before it could report/,
    ],
    [
      'the platform evicts a node',
      withApi((api) => ({
        listEvents: async (input) =>
          (await api.listEvents(input)).map((event) => ({
            ...event,
            kind: 'node-dead',
            slot: 'peer-1',
            generation: 1,
            data: { evidence: 'its pod was deleted', isEvicted: true },
          })),
      })),
      /peer-1 was taken away: its pod was deleted/,
    ],
    [
      'a fault is delayed',
      withApi((api) => ({
        listEvents: async (input) =>
          (await api.listEvents(input)).map((event) => ({
            ...event,
            kind: 'fault-delayed',
            slot: 'peer-1',
            generation: 1,
            data: { reason: 'too many requests' },
          })),
      })),
      /A fault was late: too many requests/,
    ],
    ['a fault is refused', withApi(() => ({ injectFault: refuse })), /could not be injected/],
    ['a fault has no effect', dropFaults, /did not take effect on peer-1/],
    ['samples cannot be stored', { onSample: fullDisk }, /stored: disk full/],
    ['events cannot be stored', { onEvent: fullDisk }, /stored: disk full/],
  ])('is inconclusive if %s', async (_what, options, problem) => {
    const { record } = await run(scenario, options);
    expect(record).toMatchObject({ verdict: 'inconclusive', problem: expect.stringMatching(problem) });
  });
});

it('an index that has lost its files has no healing time, although its nodes serve again', async () => {
  const { record, verdict } = await run({
    cluster: { bootstrap: 1, index: 2, peers: 1, heal: ['bootstrap'], grace: '3s' },
    timeline: [
      { when: { metric: 'indexed', atLeast: '100%' }, fault: { kind: 'crash', nodes: 'peer-1' } },
      { at: '6s', fault: { kind: 'restart', nodes: 'index', disk: 'lose' } },
    ],
    expect: { metrics: [{ metric: 'indexed', atMost: '0%' }] },
    limit: '15s',
  });
  expect(verdict).toBe('passed');
  expect(record.metrics).toHaveProperty('healingTime');
  expect(record.metrics).not.toHaveProperty('indexHealingTime');
});

it('does not lose the requests with which the run itself watches a lossy cluster', async () => {
  const fields = {
    network: { latency: '20ms', lossRate: '30%' },
    expect: { invariants: true },
    for: '2m',
    limit: '5m',
  };
  expect((await run(fields)).verdict).toBe('passed');
});
