/** The control API here plays a fixed story on a virtual clock, so that Skep is late without any load. */
import { type ApiClient, ApiError, type Fault, type RunRecord, Scenario } from '@skep/contract';
import { createVirtualHost } from '@skep/control-api/testing';
import { sleep } from '@skep/host/timing';
import { describe, expect, it } from 'vitest';
import { type ExperimentComponents, runExperiment } from '../experiment.ts';

interface Story {
  /** The time that a node needs to apply a network fault. */
  readonly applyMs?: number;
  /** The time that the control API needs to add a node. */
  readonly addMs?: number;
  /** The time from which app-1 leads. */
  readonly leaderFromMs?: number;
  /** The value of the metric `lost` at a time. */
  readonly lost?: (nowMs: number) => number;
}

async function run(fields: object, { applyMs = 0, addMs = 0, leaderFromMs = 0, lost = () => 0 }: Story) {
  const { host, until } = createVirtualHost();
  const { clock, compute } = host;
  const cluster = { groups: { app: { count: 2, command: 'app' } } };
  const plan = Scenario.parse({ name: 'late', cluster, for: '20s', ...fields });
  const slots = ['app-1', 'app-2'];
  const appliedAtMs: number[] = [];
  const node = (slot: string) => {
    const ages = appliedAtMs.map((atMs, at) => [String(at + 1), clock.now() - atMs] as const);
    const faultAgesMs = Object.fromEntries(ages.filter(([, ageMs]) => ageMs >= 0));
    const metrics = {
      lost: lost(clock.now()),
      isLeader: Number(slot === 'app-1' && clock.now() >= leaderFromMs),
    };
    const program = { state: 'ready', starts: 1, appliedFaults: [], metrics, metricsAgeMs: 0 };
    const facts = {
      group: 'app',
      role: 'peer',
      generation: 1,
      state: 'serving',
      heardAgoMs: 0,
      torrents: [],
    };
    return { slot, ...facts, program, appliedFaults: Object.keys(faultAgesMs), faultAgesMs };
  };
  const api = {
    createCluster: async () => undefined,
    getCluster: async () => ({ owner: 'run', spec: plan.cluster, lease: {}, nodes: slots.map(node) }),
    deleteCluster: () => Promise.reject(new ApiError(404, 'The cluster is gone.')),
    listEvents: async () => [],
    listNodes: async () => slots.map(node),
    startTimeline: async () => undefined,
    async addNode() {
      await sleep(clock, addMs);
      slots.push(`app-${slots.length + 1}`);
    },
    async injectFault({ body }: { body: Fault }) {
      appliedAtMs.push(clock.now() + applyMs);
      return { id: String(appliedAtMs.length), fault: body };
    },
  } as unknown as ApiClient;
  const listener = { onEvent() {}, onSample() {}, onProgress() {} };
  const components = { api, clock, compute, listener, content: {} } as unknown as ExperimentComponents;
  const { signal } = new AbortController();
  const options = {
    seed: '1',
    runner: 'process',
    version: '1',
    cluster: 'run',
    signal,
  };
  let record: RunRecord | undefined;
  void runExperiment(plan, components, options).then((result) => {
    record = result;
  });
  await until(() => record !== undefined);
  return record!;
}

const partition = (nodes: unknown = 'app-1') => ({ kind: 'partition', nodes, from: 'app-2', for: '3s' });
const inWindow = {
  timeline: [{ at: '2s', fault: partition() }],
  expect: { metrics: [{ metric: 'app.lost', atMost: 0, from: '1s', until: '6s' }] },
};
const outcomeIn = ({ expectations }: RunRecord) =>
  expectations.find(({ expectation }) => expectation === 'app.lost');

it('records a fault that is on time, and does not mention it', async () => {
  const record = await run(inWindow, { applyMs: 100 });
  expect(record.actions).toEqual([
    { entry: 'timeline.0', action: 'partition', plannedMs: 2_000, atMs: 2_100, lateMs: 100, forMs: 3_000 },
  ]);
  expect([outcomeIn(record)?.outcome, record.warnings]).toEqual(['passed', undefined]);
});

it.each([3_000, 8_000])(
  'does not pass a window that a delay of %d ms has moved a fault out of',
  async (applyMs) => {
    const record = await run(inWindow, { applyMs });
    expect(record.warnings).toEqual([
      expect.stringMatching(/the partition of timeline\.0 came at .* instead of 2 s/),
    ]);
    expect(outcomeIn(record)).toMatchObject({
      outcome: 'not-judged',
      detail: expect.stringContaining('was late'),
    });
  },
);

describe('a failure after a late fault', () => {
  const timeline = [{ at: '2s', fault: partition() }];
  const lostUntil = (untilMs: number) => (nowMs: number) => Number(nowMs < untilMs);
  const always = { holds: 'always', from: '4s', until: '15s' };

  it.each([
    ['does not count at a deadline soon after it', { until: '6s' }, 3_000, Infinity, 'not-judged'],
    ['counts if the fault was on time', { until: '6s' }, 100, Infinity, 'failed'],
    ['counts at a deadline long after it', { until: '19s' }, 1_200, Infinity, 'failed'],
    ['counts at the end, which waits for the fault', {}, 3_000, Infinity, 'failed'],
    ['does not count if the bounds hold once the window is as late', always, 3_000, 6_000, 'not-judged'],
    ['counts if the bounds are broken for longer', always, 3_000, 10_000, 'failed'],
    ['counts if the bounds must hold from the start', { holds: 'always' }, 3_000, 2_500, 'failed'],
  ])('%s', async (_, times, applyMs, lostUntilMs, outcome) => {
    const metrics = [{ metric: 'app.lost', atMost: 0, ...times }];
    const record = await run({ timeline, expect: { metrics } }, { applyMs, lost: lostUntil(lostUntilMs) });
    expect(outcomeIn(record)?.outcome).toBe(outcome);
    if (outcome === 'not-judged')
      expect(record.problem).toMatch(/^Skep was late.* 1 on app-1.* came 3 s late/);
  });
});

it('does not count the wait for a leader', async () => {
  const timeline = [{ at: '2s', fault: partition({ highest: 'app.isLeader' }) }];
  const { actions, warnings } = await run({ timeline }, { leaderFromMs: 9_000 });
  expect(actions![0]!.atMs).toBeGreaterThanOrEqual(9_000);
  expect([actions![0]!.lateMs, warnings]).toEqual([0, undefined]);
});

it('records each arrival of a churn, and an entry that a slow one has held up', async () => {
  const timeline = [
    { at: '1s', churn: { group: 'app', for: '4s', arriveEvery: '1s' } },
    { at: '9s', join: { group: 'app' } },
    { at: '10s', fault: partition() },
  ];
  const { actions } = await run({ timeline, for: '40s' }, { addMs: 3_000 });
  const arrivals = actions!.filter(({ action }) => action === 'arrival');
  expect(arrivals).not.toEqual([]);
  for (const { entry, lateMs } of arrivals) expect([entry, lateMs >= 3_000]).toEqual(['timeline.0', true]);
  expect(actions!.find(({ action }) => action === 'partition')!.lateMs).toBeGreaterThanOrEqual(2_000);
});
