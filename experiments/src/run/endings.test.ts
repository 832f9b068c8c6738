/** Each ending of a run must ask each kind of check. The control API here plays a fixed story on a virtual clock. */
import { type ApiClient, type RunRecord, Scenario, type WorkloadState } from '@skep/contract';
import { createVirtualHost } from '@skep/control-api/testing';
import { describe, expect, it } from 'vitest';
import { historyOf } from '../testing/histories.ts';
import { type ExperimentComponents, runExperiment } from './experiment.ts';

const slot = 'store-1';
/** All checks break at this time, and the run gets its reason to end. It lies between two samples. */
const TROUBLE_MS = 5_600;
const START_MS = 250;

const endings = {
  completes: 'failed',
  'reaches its limit': 'failed',
  'has a crash': 'failed',
  'has a failed action': 'inconclusive',
  'has a problem of the platform': 'inconclusive',
  'is cancelled': 'inconclusive',
} as const;
type Ending = keyof typeof endings;

const checks = ['store.lost', 'linearizable', 'script', 'assertions'];
/** The stale read is older than the failed action. The other two end the run before it notices that action. */
const earlierChecks = ['linearizable', 'script', 'assertions'];

function planFor(ending: Ending) {
  const badAction = { at: `${TROUBLE_MS - START_MS}ms`, fault: { kind: 'crash', nodes: slot } };
  return Scenario.parse({
    name: 'endings',
    cluster: { groups: { store: { command: 'store' } } },
    workload: {
      nodes: 'store',
      add: 'add $SKEP_VALUE',
      read: 'read',
      promises: ['durable', 'linearizable'],
    },
    recovery: '2s',
    timeline: [
      { at: '1s', script: { command: 'test' } },
      ...(ending === 'has a failed action' ? [badAction] : []),
    ],
    expect: {
      metrics: [
        { metric: 'store.lost', atMost: 0, holds: 'always' },
        { metric: 'store.done', atLeast: 1 },
      ],
    },
    limit: ending === 'reaches its limit' ? '20s' : '5m',
  });
}

async function run(
  ending: Ending,
  broken?: string,
  onAwsLog?: (slot: string, text: string) => void,
): Promise<RunRecord> {
  const { host, until } = createVirtualHost();
  const { clock, compute } = host;
  const plan = planFor(ending);
  const originMs = clock.wallTime();
  const journal: object[] = [];
  const emit = (kind: string, data: object) =>
    journal.push({ kind, slot, data, atMs: clock.wallTime(), sequence: journal.length + 1 });
  const all: string[] = [];
  /** Reports operations, one after the other. */
  const operate = (...operations: string[]) => {
    const lines = operations.map((operation, at) => {
      const seconds = (clock.wallTime() + 200 * at) / 1_000;
      // The add of 2 has been open since the start.
      return `1 ${operation === 'add 2' ? `${originMs / 1_000}-${seconds}` : seconds} ${operation}`;
    });
    all.push(...lines);
    for (const entry of historyOf(all).slice(-lines.length))
      emit('workload-history', { text: `${JSON.stringify(entry)}\n` });
  };
  const isLate = () => clock.now() >= TROUBLE_MS;
  const cancel = new AbortController();
  clock.setTimer(TROUBLE_MS, () => {
    // The node has read 2, but the add of 2 is still open.
    operate(broken === 'linearizable' ? 'read 2' : 'read 1 2');
    if (broken === 'assertions') emit('assertion-failed', { type: 'always', message: 'It holds' });
    if (ending === 'has a crash') emit('program-failed', { cause: 'exit', message: 'It crashed.' });
    if (ending === 'has a problem of the platform') emit('shaping-failed', { message: 'No helper.' });
    if (ending === 'is cancelled') clock.setTimer(300, () => cancel.abort(new Error('cancelled')));
  });
  const node = () => {
    const metrics = { lost: Number(broken === 'store.lost' && isLate()), done: Number(clock.now() > 7_000) };
    const program = { state: 'ready', starts: 1, appliedFaults: [], metrics, metricsAgeMs: 0 };
    return {
      slot,
      group: 'store',
      role: 'peer',
      generation: 1,
      state: 'serving',
      heardAgoMs: 0,
      torrents: [],
      program,
    };
  };
  const script = async () => {
    const results = isLate()
      ? [{ slot, outcome: broken === 'script' ? 'failed' : 'passed', checks: [] }]
      : [];
    return { id: 'test', nodes: 1, state: isLate() ? 'done' : 'running', results };
  };
  const api = {
    createCluster: async () => operate('add 1', 'read 1'),
    getCluster: async () => ({ owner: 'run', spec: plan.cluster, lease: {}, nodes: [node()] }),
    listEvents: async ({ query }: { query: { after: number } }) => journal.slice(query.after),
    listNodes: async () => [node()],
    listImages: async () => ({}),
    // Docker sends a batch every five seconds, and CloudWatch needs some more time to show it.
    nodeLogs: async () => new Response(clock.now() >= TROUBLE_MS + 7_000 ? 'first\nlast words\n' : 'first\n'),
    startTimeline: async () => undefined,
    runScript: script,
    getTests: script,
    injectFault: () => Promise.reject(new Error('refused')),
    async setWorkload({ body: { phase } }: { body: WorkloadState }) {
      if (phase === 'final-adds' && ending !== 'reaches its limit')
        operate('add 2', 'add 3', 'stop', 'read 1 2 3');
    },
  } as unknown as ApiClient;
  let record: RunRecord | undefined;
  const keep = (result: RunRecord) => {
    record = result;
  };
  const listener = { onEvent() {}, onSample() {}, onProgress() {}, onInterrupt: keep, onLog: onAwsLog };
  const components = { api, clock, compute, listener, content: {} } as unknown as ExperimentComponents;
  const options = {
    seed: '1',
    runner: onAwsLog ? 'aws' : 'process',
    version: '1',
    cluster: 'run',
    keeps: true,
  };
  runExperiment(plan, components, { ...options, signal: cancel.signal }).then(keep, () => undefined);
  await until(() => record !== undefined);
  return record!;
}

const outcomesOf = ({ expectations }: RunRecord) =>
  Object.fromEntries(expectations.map(({ expectation, outcome }) => [expectation, outcome]));

describe.each(Object.keys(endings) as Ending[])('a run that %s', (ending) => {
  it.each(checks)('lists the failure of %s', async (check) => {
    const record = await run(ending, check);
    const failed = record.expectations
      .filter(({ outcome }) => outcome === 'failed')
      .map(({ expectation }) => expectation);
    expect(failed, record.problem).toEqual(ending === 'has a crash' ? [check, 'programs'] : [check]);
    const endsFirst = ending === 'has a failed action' && earlierChecks.includes(check);
    expect(record.verdict).toBe(endsFirst ? 'failed' : endings[ending]);
  });
});

it.each(['has a crash', 'has a failed action', 'has a problem of the platform', 'is cancelled'] as const)(
  'a run that %s decides no check that needs its end',
  async (ending) => {
    const outcomes = outcomesOf(await run(ending));
    for (const check of ['store.lost', 'store.done', 'recovers', 'durable', 'linearizable'])
      expect(outcomes[check], check).toBe('not-judged');
  },
);

it.each(Object.keys(endings) as Ending[])(
  'a run on AWS that %s saves the delayed end of a log',
  async (ending) => {
    const texts: string[] = [];
    await run(ending, 'store.lost', (_, text) => texts.push(text));
    expect(texts.join('')).toMatch(/^.* first\n.* last words\n$/);
  },
);
