/** Groups and strategies, from a scenario through the agents to the metrics. */
import { type RunEvent, Scenario } from '@skep/contract';
import { expect, it } from 'vitest';
import { runInSim } from './run-in-sim.ts';

async function run(source: string, rest: object = {}) {
  const scenario = Scenario.parse({
    name: 'test',
    cluster: {
      bootstrap: 1,
      peers: 4,
      upload: '64 KiB/s',
      groups: { mine: { count: '50%', strategy: 'mine.ts', params: { step: 2 } } },
    },
    content: [{ name: 'a.bin', bytes: '256 KiB', pieceSize: '16 KiB' }],
    expect: { downloads: { within: '2m' } },
    sources: { 'mine.ts': source },
    ...rest,
  });
  const events: RunEvent[] = [];
  const record = await runInSim(scenario, {
    seed: '1',
    version: 'test',
    signal: new AbortController().signal,
    onEvent: (event) => events.push(event),
    onSample() {},
    onProgress() {},
  });
  return { record, events };
}

it('gives each peer its own copy of the strategy, measures each group, and repeats exactly', async () => {
  const source = `
let setups: number = 0;
export default function ({ param, record, defaults }) {
  record('setups', (setups += param('step', 1)));
  record('draw', Math.random());
  console.log('hello', { setups });
  return {
    pickPiece: ({ candidates }) => candidates()[0],
    // Uploading nothing must not break the simulator's rule that free slots are given.
    choosePeers: () => ({ queue: [], slots: 0 }),
    rate: defaults.rate,
  };
}`;
  const timeline = [{ at: '1s', fault: { kind: 'pause', nodes: 'mine', for: '1s' } }];
  const { record, events } = await run(source, { timeline });
  expect(record.verdict, record.problem ?? JSON.stringify(record.expectations)).toBe('passed');
  expect(record.faults[0]!.nodes).toEqual(['peer-3', 'peer-4']);
  expect(record.groups).toEqual([
    { name: 'mine', downloads: 2, strategy: 'mine.ts' },
    { name: 'others', downloads: 1 },
  ]);
  expect(record.metrics['mine.setups']).toBe(2);
  // A peer can send a block before its first round.
  expect(record.metrics.mineUpload).toBeLessThanOrEqual(16_384);
  // The seeder needs 4 s for one copy, less the burst that its limit allows.
  expect(record.metrics.mineDownload).toBeGreaterThan(3_000);
  expect(events.find(({ kind }) => kind === 'strategy-log')?.data).toEqual({ message: 'hello {"setups":2}' });
  expect((await run(source, { timeline })).record).toEqual(record);
});

it('ends the run at an exception, and names the group, the file and the line', async () => {
  const { record } = await run(`export default ({ param }) => (param('step', 1), {
  pickPiece: (choice) => choice.missing(),
});`);
  expect(record.verdict).toBe('inconclusive');
  expect(record.problem).toMatch(
    /^The strategy of mine failed on peer-\d\. mine\.ts:2: There is no field missing/,
  );
  expect(record.durationMs).toBeLessThan(10_000);
});
