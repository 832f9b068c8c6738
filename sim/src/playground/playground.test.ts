import { expect, it } from 'vitest';
import type { Change } from './changes.ts';
import { Playground } from './playground.ts';

const setup = {
  cluster: { name: 'hive', peers: 2, uploadBytesPerSecond: 100_000, network: { latencyMs: 20 } },
  file: { name: 'film', bytes: 2 ** 20, pieceSize: 2 ** 16, seeders: 1 },
};
const HIVE = '/v1/clusters/hive';
const kill = { method: 'POST', path: `${HIVE}/faults`, body: '{"kind":"crash","nodes":["bootstrap-1"]}' };

async function hashOf(changes: readonly Change[]): Promise<string> {
  const playground = await Playground.open(setup, '7', changes);
  await playground.advanceTo(10_000);
  return playground.traceHash;
}

it('repeats a watched and steered run from its seed and changes alone', async () => {
  const playground = await Playground.open(setup, '7');
  const reader = (await playground.read(`${HIVE}/events/stream?samplesAfter=0`)).body!.getReader();
  let streamed = '';
  void (async () => {
    for (;;) streamed += new TextDecoder().decode((await reader.read()).value);
  })();
  let answer: Promise<{ status: number }> | undefined;
  while (playground.nowMs < 10_000) {
    if (playground.nowMs === 5_000) answer = playground.change(kill);
    const torrents = (await (await playground.read(`${HIVE}/torrents`)).json()) as { infoHash: string }[];
    for (const { infoHash } of torrents) void playground.read(`${HIVE}/torrents/${infoHash}/pieces`);
    await playground.advanceTo(playground.nowMs + 1);
  }
  expect((await answer)?.status).toBe(201);
  expect(streamed).toContain('redeployment-accepted');
  expect(await hashOf([{ ...kill, atMs: 5_000 }])).toBe(playground.traceHash);
  expect(await hashOf([{ ...kill, atMs: 5_040 }])).not.toBe(playground.traceHash);
});
