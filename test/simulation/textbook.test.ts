import { readFileSync } from 'node:fs';
import { type RunSample, Scenario } from '@skep/contract';
import { runInSim } from '@skep/sim';
import { expect, test } from 'vitest';

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

/** Runs a seeder and eight leeches. `source` is the strategy of the leeches in `groups`. */
async function run(cluster: object, source?: string) {
  const samples: RunSample[] = [];
  const plan = Scenario.parse({
    name: 'textbook',
    cluster: { bootstrap: 1, peers: 9, upload: '32 KiB/s', reportInterval: '5s', grace: '30s', ...cluster },
    ...(source && { sources: { 'own.ts': source } }),
    network: { latency: '10ms' },
    content: [{ name: 'file', bytes: '2 MiB', pieceSize: '32 KiB' }],
    expect: { downloads: { within: '10m' } },
  });
  const record = await runInSim(plan, {
    seed: '1',
    version: '',
    signal: new AbortController().signal,
    onEvent() {},
    onProgress() {},
    onSample: (sample) => samples.push(sample),
  });
  expect(record.verdict, record.problem).toBe('passed');
  const served = samples.flatMap(({ torrents }) => torrents.map(({ detail }) => detail?.served?.length ?? 0));
  const leechReasons = samples
    .flatMap(({ torrents }) => torrents)
    .filter(({ state }) => state === 'downloading')
    .map(({ detail }) => detail?.served?.map(([, , reason]) => reason).join());
  return { ...record, mostServed: Math.max(...served), leechReasons };
}
const everyPeer = { groups: { all: { count: 9, strategy: 'own.ts' } } };

test('textbook unchokes at most four peers, and a copy of its file acts the same', async () => {
  const builtIn = await run({ strategy: 'textbook' });
  const copied = await run(everyPeer, read('node-agent/src/strategy/textbook.ts'));
  expect([builtIn.mostServed, copied.mostServed]).toEqual([4, 4]);
  for (const { leechReasons } of [builtIn, copied]) {
    expect(leechReasons).toContain('rate,rate,rate,optimistic');
    expect(leechReasons.join()).not.toContain('strategy');
  }
  // Without Skep's suggestions and its choice of blocks, the seeder sends more pieces twice.
  const { seederUpload } = (await run({})).metrics;
  expect(Math.min(builtIn.metrics.seederUpload!, copied.metrics.seederUpload!)).toBeGreaterThan(
    seederUpload!,
  );
});

test('a strategy inherits the rounds of textbook, and sees each piece and the end', async () => {
  const source = `export default ({ record, defaults }) => {
    let [pieces, lastMs] = [0, 0];
    return {
      choosePeers(round) {
        record('roundMs', Math.round(round.nowMs - lastMs));
        lastMs = round.nowMs;
        return defaults.choosePeers(round);
      },
      onPiece: () => record('pieces', ++pieces),
      onComplete: ({ nowMs, startedMs }) => record('tookMs', nowMs - startedMs),
    };
  };`;
  const { metrics } = await run(
    { strategy: 'textbook', groups: { own: { count: 8, strategy: 'own.ts' } } },
    source,
  );
  expect(metrics['own.pieces']).toBe(64);
  expect(metrics['own.roundMs']).toBeGreaterThanOrEqual(10_000);
  expect(metrics['own.roundMs']).toBeLessThanOrEqual(11_000);
  expect(Math.abs(metrics['own.tookMs']! - metrics.ownDownload!)).toBeLessThan(6_000);
});

test('a seed holds back the requests that its strategy does not pick', async () => {
  const source = `export default () => ({
    pickRequest: ({ requests, isSeeding }) => requests.find(({ waitedMs }) => !isSeeding || waitedMs > 8000),
  });`;
  const { metrics } = await run({ strategy: 'textbook', ...everyPeer }, source);
  // One copy has 128 blocks, and each of the four slots gets one block in 8 s.
  expect(metrics.downloadLast).toBeGreaterThan((128 / 4) * 8_000);
});

test('FairTorrent rewards the peers with a higher upload limit', async () => {
  const groups = {
    fast: { count: 3, upload: '32 KiB/s', strategy: 'own.ts' },
    slow: { count: 5, upload: '4 KiB/s', strategy: 'own.ts' },
  };
  const { metrics } = await run(
    { strategy: 'textbook', seedFor: '0s', groups },
    read('examples/fairtorrent/fairtorrent.ts'),
  );
  expect(metrics.fastDownload).toBeLessThan(metrics.slowDownload!);
  expect(metrics.slowUpload).toBeLessThan(4.096 * metrics.downloadLast!);
});
