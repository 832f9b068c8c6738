import type { RunEvent, RunRecord, RunSample } from '@skep/contract';
import { RecordedDetail, Scenario } from '@skep/contract';
import { unpackDetail } from '@skep/contract/study/recorded-detail';
import { describe, expect, it } from 'vitest';
import { runInSim, type SimProgress } from './run-in-sim.ts';

interface RunOutput {
  readonly record: RunRecord;
  readonly events: readonly RunEvent[];
  readonly samples: readonly RunSample[];
  readonly progress: readonly SimProgress[];
}

async function run(scenario: object, seed = '1', signal = new AbortController().signal): Promise<RunOutput> {
  const plan = Scenario.parse({ name: 'test', sampleInterval: '250ms', limit: '3m', ...scenario });
  const [events, samples, progress]: [RunEvent[], RunSample[], SimProgress[]] = [[], [], []];
  const record = await runInSim(plan, {
    seed,
    version: 'test',
    signal,
    onEvent: (event) => events.push(event),
    onSample: (sample) => samples.push(sample),
    onProgress: (each) => progress.push(each),
  });
  return { record, events, samples, progress };
}

const cluster = { bootstrap: 3, peers: 3, grace: '3s', reportInterval: '250ms' };
const content = [{ name: 'a.bin', bytes: '512 KiB' }];
const downloads = { within: '60s' };

const runnerEvents = (events: readonly RunEvent[]) =>
  events.filter(({ source }) => source === 'run').map(({ kind, atMs }) => [kind, Math.round(atMs / 1_000)]);

describe('a run in the simulator', () => {
  it('records pieces and uploads within their allowance', async () => {
    const { samples } = await run({
      cluster: { ...cluster, bootstrap: 1, peers: 6 },
      network: { links: { byRole: { peer: { up: '1 Mbit/s' } } } },
      content: [{ name: 'a.bin', bytes: '1 MiB', pieceSize: '16 KiB' }],
      expect: { downloads },
    });
    const holdings = samples.flatMap(({ slot, torrents }) =>
      torrents.map(({ detail }) => ({ slot, detail })),
    );
    const details = holdings.flatMap(({ slot, detail }) =>
      detail ? unpackDetail(slot, RecordedDetail.parse(detail)) : [],
    );
    const bitfields = details.flatMap(({ pieces }) => (pieces.slot === 'peer-2' ? pieces.bitfield : []));
    expect(new Set(bitfields).size).toBeGreaterThan(4);
    expect(details.flatMap(({ links }) => links)).toContainEqual({
      from: 'peer-1',
      to: 'peer-2',
      bytesPerSecond: expect.any(Number),
    });
    // The last reading may overdraw the allowance.
    const bytes = JSON.stringify(holdings.flatMap(({ detail }) => detail ?? [])).length;
    expect(bytes).toBeLessThan(7_000 + 60 * holdings.length);
  });

  it('restarts a live node without violating an invariant', async () => {
    const timeline = [{ at: '1s', fault: { kind: 'restart', nodes: 'peer-2', disk: 'keep' } }];
    const { record } = await run({ cluster, timeline, expect: { healed: { within: '30s' } } });
    expect(record).toMatchObject({ verdict: 'passed', violations: [], metrics: { redeployments: 1 } });
  });

  it('runs timeline steps in time order, and added peers download the content', async () => {
    const timeline = [
      { at: '6s', join: { count: 2 } },
      { at: '2s', addContent: 'a.bin' },
    ];
    const { record, events, samples } = await run({ cluster, content, timeline, expect: { downloads } });
    expect(record).toMatchObject({ verdict: 'passed', downloads: [{ leeches: 4, complete: 4 }] });
    expect(runnerEvents(events)).toEqual([
      ['cluster-serving', 0],
      ['content-added', 2],
      ['peers-added', 6],
    ]);
    expect(new Set(samples.map(({ slot }) => slot)).size).toBe(8);
    const have = samples
      .filter(({ slot }) => slot === 'peer-5')
      .map(({ torrents }) => torrents[0]?.haveBytes ?? 0);
    expect(have.at(-1)).toBe(524_288);
    const times = samples.map(({ atMs }) => atMs);
    expect(times).toEqual([...times].sort((one, other) => one - other));
  });

  it('replaces a node that is partitioned for longer than the grace period', async () => {
    const fault = { kind: 'partition', nodes: 'bootstrap-2', way: 'both', for: '10s' };
    const { record } = await run({
      cluster,
      network: { latency: '5ms' },
      timeline: [{ at: '1s', fault }],
      expect: { healed: { within: '60s' } },
    });
    expect(record).toMatchObject({
      verdict: 'passed',
      violations: [],
      healing: { faults: 1, redeployments: 1 },
    });
  });

  it('applies the bandwidth limits of the scenario', async () => {
    const network = { latency: '5ms', links: { byRole: { peer: { up: '2 Mbit/s', down: '8 Mbit/s' } } } };
    const expected = { downloads, lastFinisher: { timesBound: 2 } };
    const { record } = await run({
      cluster,
      network,
      content: [{ name: 'a.bin', bytes: '2 MiB' }],
      expect: expected,
    });
    const [{ boundMs = 0, lastMs = 0 } = {}] = record.downloads;
    // The seed must upload 2 MiB at least once. At 250,000 bytes per second, that takes 8,389 ms.
    expect(boundMs).toBe(8_389);
    expect(lastMs).toBeGreaterThan(boundMs);
    expect(record.verdict).toBe('passed');
  });

  it('selects fault targets that depend only on the random seed', async () => {
    const timeline = [{ at: '1s', fault: { kind: 'crash', nodes: { some: 2, of: 'peer' } } }];
    const scenario = { cluster: { ...cluster, peers: 8 }, timeline, expect: { healed: { within: '60s' } } };
    const drawn = async (seed: string) => {
      const { events, record } = await run(scenario, seed);
      return { nodes: events.find((event) => event.kind === 'fault')?.data.nodes, hash: record.traceHash };
    };
    const runs = [await drawn('1'), await drawn('1'), await drawn('2'), await drawn('3')];
    expect(runs[0]).toEqual(runs[1]);
    expect(new Set(runs.map(({ nodes }) => nodes)).size).toBeGreaterThan(1);
  });

  it.each([
    ['4s', 'failed', 'failed'],
    ['60s', 'inconclusive', 'not-judged'],
  ])('ends at its limit, where a download that had %s is %s', async (within, verdict, outcome) => {
    const network = { links: { byRole: { peer: { up: '128 kbit/s' } } } };
    const { record } = await run({
      cluster,
      network,
      content,
      limit: '5s',
      expect: { downloads: { within } },
    });
    expect(record).toMatchObject({ verdict, expectations: [{ outcome }, { outcome: 'passed' }] });
    expect(record.durationMs).toBeLessThan(6_000);
  });

  it('rejects when its signal is aborted', async () => {
    const stop = new AbortController();
    stop.abort(new Error('enough'));
    await expect(run({ cluster, content, expect: { downloads } }, '1', stop.signal)).rejects.toThrow(
      'enough',
    );
  });

  it('notices an abort soon, also if it spends nearly all its time on samples', async () => {
    const long = { for: '1h', limit: '2h', sampleInterval: '100ms' };
    const plan = Scenario.parse({ name: 'test', cluster, content, expect: { downloads }, ...long });
    const stop = new AbortController();
    let samples = 0;
    const running = runInSim(plan, {
      seed: '1',
      version: 'test',
      signal: stop.signal,
      onEvent() {},
      onProgress() {},
      onSample() {
        samples += 1;
        stop.abort(new Error('enough'));
      },
    });
    await expect(running).rejects.toThrow('enough');
    expect(samples).toBeLessThan(500);
  });
});
