/**
 * Runs self-tests on simulated clusters. A healthy cluster must pass. Each fault must fail exactly the
 * expected checks on the expected nodes.
 */
import { hasPassed, type SelfTestRun } from '@skep/contract';
import { type ClusterFault, type Simulation, simulate } from '@skep/sim';
import { describe, expect, it } from 'vitest';

const cluster = { bootstrap: 3, index: 1, peers: 2 };
const nodes = ['bootstrap-1', 'bootstrap-2', 'bootstrap-3', 'index-1', 'peer-1', 'peer-2'];

function ask<T>(
  world: Simulation,
  call: (client: Simulation['cluster']['client']) => Promise<T>,
): Promise<T> {
  return world.cluster.world.complete(call(world.cluster.client));
}

/** Starts a self-test run and waits for its result. */
async function runSelfTests(world: Simulation): Promise<SelfTestRun> {
  const params = { cluster: world.cluster.spec.name };
  const { id } = await ask(world, (client) => client.runTests({ params }));
  for (;;) {
    const run = await ask(world, (client) => client.getTests({ params: { ...params, test: id } }));
    if (run.state === 'done') return run;
    await world.pass(250);
  }
}

/** Returns a line such as `peer-1 disk failed: <detail>` for each check that did not pass. */
function problems({ results }: SelfTestRun): string[] {
  return results.flatMap(({ slot, outcome, checks }) =>
    outcome === 'missing'
      ? [`${slot} missing`]
      : checks
          .filter((check) => check.outcome !== 'passed')
          .map((check) => `${slot} ${check.name} ${check.outcome}: ${check.detail}`),
  );
}

function selfTestFiles(world: Simulation): string[] {
  return nodes.filter(
    (slot) => world.cluster.hostOf(slot)?.disk.tree.find(`/data/${slot}/self-test`) !== undefined,
  );
}

describe('a healthy cluster', () => {
  it('passes with peers behind a NAT', async () => {
    const groups = { home: { count: 2, nat: 'symmetric' } } as const;
    const world = await simulate({ seed: 1, cluster: { ...cluster, groups } });
    expect(problems(await runSelfTests(world))).toEqual([]);
  });

  it.each([1, 2, 3])('passes on every node and leaves no files behind (seed %i)', async (seed) => {
    const world = await simulate({ seed, cluster });
    const run = await runSelfTests(world);
    expect(problems(run)).toEqual([]);
    expect(hasPassed(run)).toBe(true);
    expect(run.results.map(({ slot }) => slot)).toEqual(nodes);
    for (const { checks } of run.results)
      expect(checks.map(({ name }) => name)).toEqual(['ring', 'dht', 'transfer', 'disk', 'clock']);
    expect(run.results[0]!.checks.map(({ detail }) => detail)).toEqual([
      '2 other members of the ring answered.',
      '5 nodes accepted an announcement, and a lookup found it.',
      expect.stringMatching(/^6 pieces downloaded from bootstrap-2@1 and verified in \d+ ms\.$/),
      expect.stringMatching(/^256 KiB written, synced, read back and removed; \d+ MiB are free\.$/),
      expect.stringMatching(/^The wall clock is \d+ ms (behind|ahead of) the control API’s, ± \d+ ms\.$/),
    ]);
    await world.pass(2_000);
    expect(selfTestFiles(world)).toEqual([]);
    expect(world.violations).toEqual([]);
  });

  it('passes on a slow, lossy network during a download', async () => {
    const world = await simulate({
      seed: 4,
      cluster,
      network: { latencyMs: { minMs: 20, maxMs: 150 }, jitterMs: 20, udpLossRate: 0.15 },
    });
    const film = await world.share({ sizeBytes: 4_000_000 });
    expect(problems(await runSelfTests(world))).toEqual([]);
    await film.spread();
  });

  it('passes repeated runs and discards the oldest result', async () => {
    const world = await simulate({ seed: 5, cluster });
    for (let run = 0; run < 7; run++) expect(problems(await runSelfTests(world))).toEqual([]);
    await world.pass(2_000);
    const forgotten = world.cluster.ledger.events.find((event) => event.kind === 'tests-started')!;
    const params = { cluster: world.cluster.spec.name, test: forgotten.data.test };
    await expect(ask(world, (client) => client.getTests({ params }))).rejects.toMatchObject({ status: 404 });
  });

  it('with a single node skips the checks that need a second node', async () => {
    const world = await simulate({ seed: 6, cluster: { bootstrap: 1, peers: 0 } });
    const run = await runSelfTests(world);
    expect(hasPassed(run)).toBe(true);
    expect(problems(run)).toEqual([
      'bootstrap-1 ring skipped: The ring has no other members.',
      'bootstrap-1 dht skipped: No other node is tested.',
      'bootstrap-1 transfer skipped: No other node is tested.',
    ]);
  });
});

describe('a faulty cluster', () => {
  const forMs = 120_000;
  const heal: [] = [];
  const others = (slot: string) => nodes.filter((node) => node !== slot);
  const cutOff = (slot: string): ClusterFault => ({
    kind: 'partition',
    nodes: [slot],
    from: others(slot),
    way: 'both',
    forMs,
  });

  const faults: [string, ClusterFault, RegExp[]][] = [
    [
      'a partitioned peer',
      cutOff('peer-1'),
      [
        /^index-1 transfer failed: Timed out after 20 s waiting for peer-1@1 to upload its test torrent\.$/,
        /^peer-1 ring failed: Timed out after 8 s waiting for a response from 10\.\S+, 10\.\S+, 10\.\S+\.$/,
        /^peer-1 dht failed: Timed out after 15 s waiting for another node to accept an announcement\.$/,
        /^peer-1 transfer failed: Timed out after 20 s waiting for peer-2@1 to upload its test torrent\.$/,
      ],
    ],
    [
      'a full disk',
      { kind: 'disk', nodes: ['peer-2'], full: true, forMs },
      [
        /^peer-1 transfer failed: Timed out after 20 s waiting for peer-2@1 to upload its test torrent\.$/,
        /^peer-2 transfer skipped: The disk check failed\.$/,
        /^peer-2 disk failed: .*: no space left on the disk/,
      ],
    ],
    [
      'a wrong clock',
      { kind: 'clock', nodes: ['bootstrap-2'], skewMs: -60_000, forMs },
      [
        /^bootstrap-2 clock failed: The wall clock is (59\d{3}|60\d{3}) ms behind the control API’s, ± \d+ ms/,
      ],
    ],
    [
      'a ring member that can reach only the control API',
      cutOff('bootstrap-3'),
      [
        /^bootstrap-1 ring failed: Timed out after 8 s waiting for a response from bootstrap-3@1\.$/,
        /^bootstrap-2 ring failed: Timed out after 8 s waiting for a response from bootstrap-3@1\.$/,
        /^bootstrap-2 transfer failed: .* bootstrap-3@1/,
        /^bootstrap-3 ring failed: Timed out after 8 s waiting for a response from bootstrap-1@1, bootstrap-2@1\.$/,
        /^bootstrap-3 dht failed/,
        /^bootstrap-3 transfer failed: .* index-1@1/,
        /^index-1 ring failed: Timed out after 8 s waiting for a response from 10\.\S+\.$/,
        /^peer-1 ring failed: Timed out after 8 s waiting for a response from 10\.\S+\.$/,
        /^peer-2 ring failed: Timed out after 8 s waiting for a response from 10\.\S+\.$/,
      ],
    ],
    [
      'a paused node',
      { kind: 'pause', nodes: ['index-1'], forMs },
      [/^bootstrap-3 transfer failed: .* index-1@1/, /^index-1 missing$/],
    ],
  ];
  it.each(faults)('reports %s', async (_what, fault, expected) => {
    const world = await simulate({
      seed: 7,
      cluster: { ...cluster, heal, orphanMs: 600_000 },
      invariants: [],
    });
    world.inject(fault);
    await world.pass(500);
    const run = await runSelfTests(world);
    expect(problems(run)).toEqual(expected.map((message) => expect.stringMatching(message)));
    expect(hasPassed(run)).toBe(false);
  });

  it('passes again after the fault expires', async () => {
    const world = await simulate({ seed: 8, cluster: { ...cluster, heal }, invariants: [] });
    world.inject({ kind: 'disk', nodes: ['peer-2'], full: true, forMs: 40_000 });
    expect(hasPassed(await runSelfTests(world))).toBe(false);
    await world.pass(40_000);
    expect(problems(await runSelfTests(world))).toEqual([]);
  });
});

describe('a self-test run', () => {
  it('finishes and marks a crashed node as missing', async () => {
    const world = await simulate({ seed: 9, cluster });
    const params = { cluster: world.cluster.spec.name };
    const { id } = await ask(world, (client) => client.runTests({ params }));
    world.inject({ kind: 'crash', nodes: ['peer-1'] });
    await world.pass(65_000);
    const run = await ask(world, (client) => client.getTests({ params: { ...params, test: id } }));
    expect(run.state).toBe('done');
    expect(run.results.find(({ slot }) => slot === 'peer-1')).toMatchObject({
      generation: 1,
      outcome: 'missing',
    });
    await world.healed();
    expect(world.violations).toEqual([]);
  });

  it('continues after the control API restarts', async () => {
    const world = await simulate({ seed: 10, cluster });
    const params = { cluster: world.cluster.spec.name };
    const { id } = await ask(world, (client) => client.runTests({ params }));
    world.cluster.control.crash(1_000);
    await world.pass(20_000);
    const run = await ask(world, (client) => client.getTests({ params: { ...params, test: id } }));
    expect(problems(run)).toEqual([]);
    expect(hasPassed(run)).toBe(true);
  });
});
