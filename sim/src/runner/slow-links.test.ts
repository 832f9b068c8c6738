/** A fault that delays a node's messages must not make the node look as if it broke an invariant. */
import { Scenario } from '@skep/contract';
import { expect, it } from 'vitest';
import { runInSim } from './run-in-sim.ts';

const slow = (nodes: string[], delay: string) => ({
  at: '2s',
  fault: { kind: 'degrade', nodes, delay, for: '30s' },
});

it.each([
  {
    fault: 'a delay of unchoke messages',
    cluster: { bootstrap: 1, peers: 5 },
    network: { latency: '10ms', links: { byRole: { peer: { up: '2 Mbit/s', down: '8 Mbit/s' } } } },
    content: [{ name: 'image.bin', bytes: '2 MiB', pieceSize: '64 KiB' }],
    timeline: [slow(['peer-2', 'peer-3'], '600ms')],
    expect: { downloads: { within: '2m' } },
  },
  {
    fault: 'a delay of the leader’s datagrams',
    cluster: { bootstrap: 5, peers: 0 },
    network: { latency: '10ms' },
    timeline: [slow(['leader'], '3s')],
    expect: { healed: { within: '2m' } },
  },
  {
    fault: 'a long partition',
    // With this seed, a peer becomes interested while our bytes to it still wait for a retransmission.
    seed: '103',
    cluster: { bootstrap: 3, peers: 7 },
    network: { latency: '10ms', links: { byRole: { peer: { up: '2 Mbit/s', down: '8 Mbit/s' } } } },
    content: [{ name: 'image.bin', bytes: '4 MiB', pieceSize: '64 KiB' }],
    timeline: [
      {
        at: '5s',
        fault: {
          kind: 'partition',
          nodes: ['bootstrap-3', 'peer-4', 'peer-5', 'peer-6', 'peer-7'],
          from: ['bootstrap-1', 'bootstrap-2', 'peer-1', 'peer-2', 'peer-3'],
          way: 'both',
          for: '30s',
        },
      },
    ],
    expect: { downloads: { within: '2m' } },
  },
])('$fault violates no invariant', async ({ fault: _, seed = '1', ...fields }) => {
  const record = await runInSim(Scenario.parse({ name: 'test', ...fields }), {
    seed,
    version: 'test',
    signal: new AbortController().signal,
    onEvent: () => {},
    onSample: () => {},
    onProgress: () => {},
  });
  expect(record.expectations.filter(({ outcome }) => outcome !== 'passed')).toEqual([]);
  expect(record.verdict).toBe('passed');
});
