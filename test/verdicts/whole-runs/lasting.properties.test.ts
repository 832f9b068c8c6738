/** Whole runs on a lasting cluster. See docs/how-to/rehearse-a-release.md#test-a-deployed-cluster. */
import type { RunRecord } from '@skep/contract';
import { ScenarioError } from '@skep/experiments';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { sized } from '../../bug-search/soak/size.ts';
import { workload } from './scenarios.ts';
import type { Bug } from './scripted-store.ts';
import { type LastingCluster, withLastingCluster } from './simulated-run.ts';

const numRuns = Number(process.env.SKEP_VERDICT_RUNS ?? sized(3, 15));
const timeout = 120_000 + numRuns * 10_000;

const textOf = ({ verdict, problem, expectations }: RunRecord) =>
  [
    `${verdict}: ${problem}`,
    ...expectations.map(({ expectation, outcome, detail }) => `${expectation} ${outcome} ${detail}`),
  ].join('\n');
const brief = { workload, for: '5s', recovery: '4s' };

const someTimeline = fc.subarray([
  { at: '4s', fault: { kind: 'crash', nodes: 'store-3', for: '2s' } },
  { at: '5s', fault: { kind: 'partition', nodes: 'store-3', for: '3s' } },
  { at: '9s', fault: { kind: 'pause', nodes: 'store-3', for: '1s' } },
  { at: '11s', fault: { kind: 'restart', nodes: 'store-3', disk: 'keep' } },
]);

/** A scenario, a bug, and the verdict that they must get. The check has the same seed and the same place in each. */
const someRun = fc
  .tuple(
    someTimeline,
    fc.constantFrom<[Bug | undefined, string, string]>(
      [undefined, 'true', 'passed'],
      [undefined, 'ping', 'passed'],
      [undefined, 'false', 'failed'],
      ['crashes', 'true', 'failed'],
      ['loses values', 'true', 'failed'],
      ['invents a value', 'true', 'failed'],
    ),
  )
  .map(([faults, [bug, script, verdict]]) => ({
    scenario: { ...brief, timeline: [{ at: 'end', script }, ...faults] },
    bug,
    verdict,
  }));

const someEvent = fc.oneof(someRun, fc.constantFrom('a fault' as const, 'a new machine' as const));

it('the past of a cluster changes no verdict', { timeout }, async () => {
  const property = fc.asyncProperty(
    fc.array(someEvent, { minLength: 1, maxLength: 3 }),
    someRun,
    (past, last) =>
      withLastingCluster(async ({ api, params, run, sleep }) => {
        await sleep(5_000);
        for (const event of [...past, last]) {
          if (event === 'a fault')
            await api.injectFault({ params, body: { kind: 'crash', nodes: 'store-2', forMs: 500 } });
          else if (event === 'a new machine') await api.killNode({ params: { ...params, slot: 'store-2' } });
          else expect(textOf(await run(event.scenario, event.bug))).toMatch(new RegExp(`^${event.verdict}`));
          if (typeof event === 'string') await sleep(15_000);
        }
      }),
  );
  await fc.assert(property, { numRuns });
});

const update = ({ api, params }: LastingCluster) => api.startUpdate({ params, body: { nodes: 'store' } });

/** Performs a run, and does something else five seconds after its start. */
function runBeside(
  action: (cluster: LastingCluster) => Promise<unknown>,
  fields: object,
  bug?: Bug,
  awaitsUpdate = true,
) {
  return withLastingCluster((cluster) => {
    const beside = () => cluster.sleep(5_000).then(() => action(cluster));
    return cluster.run({ ...brief, ...fields }, bug, { awaitsUpdate, beside });
  });
}

const newVersion = { env: { VERSION: '2' } };
const restart = ({ apply }: LastingCluster) => apply(newVersion);
/** These reach store-2, which has the bugs. */
const versionChanges = {
  restart,
  replace: update,
  'restart and add': ({ apply }: LastingCluster) => apply({ ...newVersion, count: 5 }),
  'restart and remove': ({ apply }: LastingCluster) => apply({ ...newVersion, count: 3 }),
};
const changes = {
  ...versionChanges,
  add: ({ apply }: LastingCluster) => apply({ count: 6 }),
  'remove a node that has exited': async ({ apply, store, sleep }: LastingCluster) => {
    store.nodes.get('store-4')!.crash();
    await sleep(1_000);
    await apply({ count: 3 });
  },
};
const during = { at: '6s', until: '40s' };
const crashes = { ...during, every: '3s', fault: { kind: 'crash', nodes: 'store-3', for: '500ms' } };
const someLoad = fc.oneof(
  fc.constant([{ at: '8s', until: '40s', every: '1300ms', script: 'ping' }]),
  fc.subarray([
    crashes,
    { ...during, every: '11s', fault: { kind: 'partition', nodes: 'store-3', for: '4s' } },
    { ...during, every: '1700ms', script: { command: 'ping', nodes: 'store-2' } },
  ]),
);

/** An earlier run leaves its values in the store. */
function runAcross(name: keyof typeof changes, timeline: readonly object[], afterMs: number, bug?: Bug) {
  return withLastingCluster(async (cluster) => {
    await cluster.run(brief);
    const beside = () => cluster.sleep(afterMs).then(() => changes[name](cluster));
    return cluster.run({ ...brief, timeline }, bug, { awaitsUpdate: true, beside });
  });
}

describe('across an update with scripts and faults', { timeout }, () => {
  const someOf = <T extends object>(table: T) => fc.constantFrom(...(Object.keys(table) as (keyof T)[]));
  const someDelay = fc.integer({ min: 4_000, max: 6_000 });

  it('a correct store passes', async () => {
    const property = fc.asyncProperty(
      someOf(changes),
      someLoad,
      someDelay,
      async (name, timeline, afterMs) => {
        expect(textOf(await runAcross(name, timeline, afterMs))).toMatch(/^passed.* values of earlier runs/s);
      },
    );
    await fc.assert(property, { numRuns: 2 * numRuns });
  });

  it.each(['loses writes at its shutdown', 'loses an old value in its migration'] as const)(
    'a store that %s fails',
    async (bug) => {
      const property = fc.asyncProperty(
        someOf(versionChanges),
        someLoad,
        someDelay,
        async (name, timeline, afterMs) => {
          expect(textOf(await runAcross(name, timeline, afterMs, bug))).toMatch(/^failed.*durable failed/s);
        },
      );
      await fc.assert(property, { numRuns });
    },
  );
});

describe('an awaited update', { timeout }, () => {
  it('says so if it has found no older data', async () => {
    expect(textOf(await runBeside(restart, {}))).toMatch(/^passed.*older data was not checked/s);
  });

  it('begins with the older values if they are lost with the new ones', async () => {
    const record = await runAcross('replace', [], 5_000, 'loses all values with a machine');
    expect(record.expectations.find(({ expectation }) => expectation === 'durable')!.detail).toMatch(
      /^At the end, store-\d lacks (\d+) of the \1 values of earlier runs.* No node has them/s,
    );
  });

  it('fails if the command of the release does not exist', async () => {
    expect(textOf(await runBeside(restart, {}, 'lacks its command'))).toMatch(/^failed.*exit code 127/s);
  });

  it('fails for an exit of a node that it does not remove', async () => {
    const exitFirst = async (cluster: LastingCluster) => {
      cluster.store.nodes.get('store-1')!.crash();
      await cluster.sleep(3_000);
      await cluster.apply({ count: 3 });
    };
    expect(textOf(await runBeside(exitFirst, {}))).toMatch(/^failed.*store-1 ended with exit code 1/s);
  });

  it('outlasts faults that go on for longer than its deadline', async () => {
    const timeline = [{ ...crashes, every: '8s', until: '8m' }];
    const fields = { timeline, workload: undefined, sampleInterval: '3s' };
    expect(textOf(await runBeside(restart, fields))).toMatch(/^passed/);
  });

  it('passes, appears node by node, and ends before the recovery', async () => {
    const record = await runBeside(update, {});
    expect(textOf(record)).toMatch(/^passed/);
    const { faults, durationMs } = record;
    expect(faults.map(({ kind, nodes }) => `${kind} ${nodes}`).toSorted()).toEqual(
      [1, 2, 3, 4].map((n) => `update store-${n}`),
    );
    expect(Math.min(...faults.map(({ forMs }) => forMs))).toBeGreaterThan(1_500);
    expect(durationMs).toBeGreaterThan(faults.at(-1)!.atMs + faults.at(-1)!.forMs + 4_000);
  });

  it('fails if the new machines lack the values', async () => {
    expect(textOf(await runBeside(update, {}, 'loses all values with a machine'))).toMatch(
      /^failed.*durable failed/s,
    );
  });

  it('fails if it stops because of the program', async () => {
    expect(textOf(await runBeside(update, {}, 'never starts again'))).toMatch(/^failed.*update has stopped/s);
  });

  it('is inconclusive if it never comes', async () => {
    expect(textOf(await runBeside(async () => undefined, { limit: '30s' }))).toMatch(
      /^inconclusive: No rolling update/,
    );
  });

  it('is inconclusive if someone cancels it', async () => {
    const cancel = (cluster: LastingCluster) =>
      update(cluster).then(() => cluster.api.cancelUpdate({ params: cluster.params }));
    expect(textOf(await runBeside(cancel, {}))).toMatch(/^inconclusive: The rolling update was cancelled/);
  });
});

it.each<[string, (cluster: LastingCluster) => Promise<unknown>]>([
  ['started a rolling update', update],
  [
    'injected fault',
    ({ api, params }) => api.injectFault({ params, body: { kind: 'pause', nodes: 'store-1', forMs: 500 } }),
  ],
])('a run is inconclusive if someone else has %s', { timeout }, async (words, action) => {
  expect(textOf(await runBeside(action, {}, undefined, false))).toContain(
    `inconclusive: Someone else ${words}`,
  );
});

it('a run is inconclusive if someone else kills a machine', { timeout }, async () => {
  const kill = ({ api, params }: LastingCluster) => api.killNode({ params: { ...params, slot: 'store-1' } });
  expect(textOf(await runBeside(kill, {}, undefined, false))).toMatch(/^inconclusive: .*store-1/);
});

it('a program that stays unready after a fault fails the run', { timeout }, async () => {
  const timeline = [{ at: '1s', fault: { kind: 'restart', nodes: 'store-2', disk: 'keep' } }];
  const record = await withLastingCluster(({ run }) => run({ timeline }, 'never starts again'));
  expect(textOf(record)).toMatch(/^failed.*store-2 was not ready at the end/s);
});

const fault = (fields: object) => ({ timeline: [{ at: '1s', fault: { nodes: 'store-1', ...fields } }] });

it.each([
  [{ timeline: [{ at: '1s', leave: 'store-1' }] }, /leave: This would change the cluster for good/],
  [fault({ kind: 'crash' }), /would stay down/],
  [fault({ kind: 'restart', disk: 'lose' }), /could destroy data/],
  [fault({ kind: 'custom', name: 'lock', start: 'lock' }), /cannot promise to undo/],
  [{ for: '1s', expect: { metrics: [{ metric: 'store.errors', atMost: 0 }] } }, /include their past/],
  [{ groups: { store: {} } }, /describes a cluster/],
  [{ ...brief, repeats: 2 }, /must be independent/],
  [{ ...brief, hunt: {} }, /must be independent/],
  [{ ...brief, cluster: { groups: { store: { count: 3 } } } }, /cluster.groups.store.count: This differs/],
  [{ ...brief, cluster: { grace: '9s' } }, /cluster.grace: This differs/],
  [{ ...brief, network: { latency: '1ms' } }, /network.*This differs/],
])('refuses %j', async (fields, message) => {
  const error = await withLastingCluster(({ run }) => run(fields)).catch((error) => error);
  expect([error instanceof ScenarioError, error.message]).toEqual([true, expect.stringMatching(message)]);
});

it('accepts the file with which the cluster was started', async () => {
  const cluster = {
    grace: '6s',
    groups: { store: { count: 4, command: 'store', ready: { log: 'listening' } } },
  };
  expect(textOf(await withLastingCluster(({ run }) => run({ cluster, for: '1s' })))).toMatch(/^passed/);
});
