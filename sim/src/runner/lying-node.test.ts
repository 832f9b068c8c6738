/** One node's bad data must not end a run for the other nodes. */
import { type ApiClient, type NodeView, Scenario } from '@skep/contract';
import { expect, it } from 'vitest';
import { runInSim } from './run-in-sim.ts';

type Lie = (api: ApiClient) => Partial<ApiClient>;

const inView =
  (change: (node: NodeView) => Partial<NodeView>): Lie =>
  (api) => ({
    async getCluster(input) {
      const view = await api.getCluster(input);
      const nodes = view.nodes.map((node) => (node.slot === 'peer-3' ? { ...node, ...change(node) } : node));
      return { ...view, nodes };
    },
  });
const skipEvents: Lie = (api) => ({
  listEvents: async (input) =>
    (await api.listEvents(input)).map((event) =>
      event.slot === 'peer-3' ? { ...event, kind: 'events-lost', data: { count: 1 } } : event,
    ),
});
const wrongContent = inView(({ torrents }) => ({
  torrents: torrents.map((torrent) => ({ ...torrent, seconds: 1, sha256: 'wrong' })),
}));

it.each<[string, Lie, string]>([
  ['skips event numbers', skipEvents, 'inconclusive'],
  ['stops reporting', inView(() => ({ heardAgoMs: 60_000 })), 'inconclusive'],
  ['never serves', inView(() => ({ state: 'stopping' })), 'inconclusive'],
  ['reports the wrong content', wrongContent, 'failed'],
])('finishes the other downloads and names a node that %s', async (_, lie, verdict) => {
  const scenario = Scenario.parse({
    name: 'test',
    cluster: { bootstrap: 1, peers: 3, upload: '32 KiB/s' },
    content: [{ name: 'a.bin', bytes: '160 KiB', pieceSize: '32 KiB' }],
    expect: { downloads: { within: '90s' } },
  });
  const record = await runInSim(scenario, {
    seed: '1',
    version: 'test',
    signal: new AbortController().signal,
    onEvent: () => {},
    onSample: () => {},
    onProgress: () => {},
    connect: ({ client }) => ({ ...client, ...lie(client) }),
  });
  expect(record.downloads[0]?.finished.map(({ slot }) => slot)).toContain('peer-2');
  expect(record.verdict).toBe(verdict);
  expect(record.problem ?? record.expectations[0]?.detail).toContain('peer-3');
});
