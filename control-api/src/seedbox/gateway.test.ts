import type { NodeView, TorrentHolding } from '@skep/contract';
import { expect, it } from 'vitest';
import { peersToCall } from './gateway.ts';

const infoHash = 'a'.repeat(40);

/** Each state stands for one peer. `undefined` is a peer that does not report the torrent. */
function receiversOfImport(...states: (TorrentHolding['state'] | undefined)[]): string[] {
  const nodes = states.map((state, place) => ({
    slot: `peer-${place + 1}`,
    role: 'peer',
    state: 'serving',
    torrents: state === undefined ? [] : [{ infoHash, state }],
  }));
  return peersToCall(nodes as NodeView[], infoHash, true).map(({ slot }) => slot);
}

it('sends an import to a second peer, because the first may never take it', () => {
  expect(receiversOfImport('downloading', 'downloading', 'downloading')).toEqual(['peer-1', 'peer-2']);
  expect(receiversOfImport(undefined, 'downloading', 'downloading')).toEqual(['peer-2', 'peer-3']);
});

it('continues an import although one peer claims to have it', () => {
  expect(receiversOfImport('downloading', 'downloading', 'seeding')).toEqual(['peer-1']);
  expect(receiversOfImport('seeding', 'downloading', 'downloading')).toEqual(['peer-2']);
});

it('leaves an import to the swarm once two peers have it', () => {
  expect(receiversOfImport('seeding', 'downloading', 'seeding')).toEqual([]);
  expect(receiversOfImport('seeding', 'seeding', 'seeding', 'downloading', 'downloading')).toEqual([]);
  expect(receiversOfImport('seeding')).toEqual([]);
});
