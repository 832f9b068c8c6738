/** Policies and attackers, from a scenario through the agents to the metrics. */
import { type ReputationView, type RunEvent, Scenario } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import { runInSim } from './run-in-sim.ts';

/** Also returns the last reputation table of peer-2. */
async function run(cluster: object, timeline: object[] = []) {
  const scenario = Scenario.parse({
    name: 'test',
    cluster: { bootstrap: 1, peers: 4, upload: '16 KiB/s', reportInterval: '2s', ...cluster },
    network: {},
    content: [{ name: 'a.bin', bytes: '384 KiB', pieceSize: '16 KiB' }],
    timeline,
    measure: ['honestDownload'],
    expect: { downloads: { within: '5m' } },
    sampleInterval: '5s',
  });
  const events: RunEvent[] = [];
  let table: ReputationView | undefined;
  const record = await runInSim(scenario, {
    seed: '1',
    version: 'test',
    signal: new AbortController().signal,
    onEvent: (event) => events.push(event),
    onSample: () => {},
    onProgress: () => {},
    connect: ({ client }) => ({
      ...client,
      async deleteCluster(input) {
        table = await client.getReputation({ params: { ...input.params, slot: 'peer-2' } });
        return client.deleteCluster(input);
      },
    }),
  });
  expect(record.verdict, record.problem).toBe('passed');
  return { ...record, events, table: table! };
}

describe('a scenario with reputation', () => {
  it('times a free rider apart from the honest leeches, and counts its share at the honest peers', async () => {
    const { metrics, downloads, table } = await run({
      reputation: 'own',
      groups: { riders: { attack: 'free-ride' } },
    });
    expect(downloads[0]!.finished.map(({ slot }) => slot).sort()).toEqual(['peer-2', 'peer-3']);
    expect(metrics.attackerSlowdown).toBe(metrics.attackerDownload! / metrics.honestDownload!);
    // Slots are plentiful, so the rider gets one of the three copies.
    expect(metrics.attackerShare).toBeCloseTo(1 / 3, 1);
    expect(metrics).toMatchObject({ creditShare: 0, corruptShare: 0 });
    expect(table.peers.at(-1)).toMatchObject({ slot: 'peer-4', priority: 0 });
  });

  it('shows the ban of a polluter in the events and in the table', async () => {
    const { metrics, events, table } = await run({ groups: { polluters: { attack: 'corrupt' } } });
    expect(metrics.corruptShare).toBeGreaterThan(0);
    expect(metrics.honestBanned).toBe(0);
    expect(table.bans).toMatchObject([{ slot: 'peer-4', reason: expect.stringContaining('piece') }]);
    const event = events.find(({ kind, slot }) => kind === 'peer-banned' && slot === 'peer-2');
    expect(event?.data).toMatchObject({ address: table.bans[0]!.address, forMs: 3_600_000 });
  });

  it('runs eigentrust, and lets finished leeches leave before a late peer joins', async () => {
    const { metrics, table } = await run({ reputation: 'eigentrust', seedFor: '0s' }, [
      { at: '60s', join: { count: 1 } },
    ]);
    expect(table.policy).toBe('eigentrust');
    expect(table.peers[0]!.reported).toBeGreaterThan(0);
    expect(metrics.creditShare).toBeGreaterThan(0);
    // Only the seeder is left, and it needs 24 s for one copy.
    expect(metrics.lateDownload).toBeGreaterThan(22_000);
    expect(metrics.attackerShare).toBeUndefined();
  });
});
