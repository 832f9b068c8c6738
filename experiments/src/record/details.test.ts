import type { RunSample } from '@skep/contract';
import { expect, it, vi } from 'vitest';
import { DetailRecorder } from './details.ts';

it.each([
  ['a swarm at rest once', 200, 1],
  ['nothing from more than 200 peers', 201, 0],
])('reads %s', async (_, peers, readings) => {
  const read = vi.fn(async () => ({ pieces: [], links: [] }));
  const recorder = new DetailRecorder(read);
  const samples = Array.from({ length: peers }, (_, place) => ({
    slot: `peer-${place + 1}`,
    state: 'serving',
    torrents: [{ infoHash: 'a', haveBytes: 1, downloadRate: 0 }],
  }));
  for (let round = 0; round < 4; round++) {
    recorder.request();
    await read.mock.results.at(-1)?.value;
    recorder.addTo(samples as RunSample[]);
  }
  expect(read).toHaveBeenCalledTimes(readings);
});
