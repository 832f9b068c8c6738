/** Decisions that add, change and remove a cluster's torrents. */

import { clusterKindOf, isTorrentPeer } from '@skep/contract';
import { hasAllParts, lengthOfMetainfo, putParts, removeParts } from '../nodes/metainfo-parts.ts';
import { type ClusterState, type Decision, put, type Refused, refuse, remove } from '../state/decision.ts';
import type { MetainfoPartRow, TorrentRow } from '../state/rows.ts';

/**
 * Max total characters of one seed's .torrent files. They are all sent in one response, and serialising that
 * response blocks other requests.
 */
const MAX_CHARACTERS_PER_SEED = 64_000_000;

/**
 * Stores up to `MAX_PARTS_PER_COMMIT` parts of a .torrent file. Runs the same checks as adding the torrent, so it
 * cannot overwrite the parts of an existing torrent.
 */
export function decidePutMetainfo(
  state: ClusterState,
  torrent: TorrentRow,
  parts: readonly MetainfoPartRow[],
): Decision<undefined> {
  return refusalOf(state, torrent) ?? { answer: undefined, changes: putParts(parts), guards: ['about'] };
}

/** All parts of the .torrent file must already be stored. */
export function decideAddTorrent(state: ClusterState, torrent: TorrentRow): Decision<TorrentRow> {
  const refusal = refusalOf(state, torrent);
  if (refusal !== undefined) return refusal;
  if (!hasAllParts(state, torrent)) {
    return refuse('not-found', `${torrent.infoHash} was removed while it was being added. Add it again.`);
  }
  return {
    answer: torrent,
    changes: [put.torrent(torrent)],
    guards: ['about'],
    events: [{ kind: 'torrent-added', data: { infoHash: torrent.infoHash, name: torrent.name } }],
  };
}

function refusalOf(state: ClusterState, torrent: TorrentRow): Refused | undefined {
  const { about } = state;
  if (about.state === 'deleting') {
    return refuse('cluster-deleting', `${about.name} is being deleted, so torrents cannot be added`);
  }
  if (!clusterKindOf(about.spec).hasEngine) {
    return refuse('node-not-found', `${about.name} runs only programs. Use a cluster with BitTorrent peers.`);
  }
  if (state.torrents.has(torrent.infoHash)) {
    return refuse(
      'torrent-exists',
      `${about.name} already has torrent ${torrent.infoHash}. To change it, remove it first.`,
    );
  }
  // Every peer receives the .torrent file of a torrent without seeds.
  const receivers = torrent.seeds.length === 0 ? [{ slot: 'Each peer' }] : torrent.seeds;
  const full = receivers.find(({ slot }) => {
    const others = [...state.torrents.values()].filter(
      ({ seeds }) => seeds.length === 0 || seeds.some((seed) => seed.slot === slot),
    );
    return (
      [torrent, ...others].reduce((sum, each) => sum + lengthOfMetainfo(each), 0) > MAX_CHARACTERS_PER_SEED
    );
  });
  if (full !== undefined) {
    return refuse(
      'too-large',
      `${full.slot} would have more than ${MAX_CHARACTERS_PER_SEED / 1e6} MB of .torrent files. Choose another seed or remove a torrent.`,
    );
  }
  return refuseNonPeers(state, torrent);
}

function refuseNonPeers(state: ClusterState, torrent: TorrentRow): Refused | undefined {
  const named = [
    ...torrent.seeds.map((seed) => seed.slot),
    ...(torrent.leeches === 'all' ? [] : torrent.leeches),
  ];
  const unfit = named.find((slot) => !state.slots.has(slot) || !isTorrentPeer(slot));
  if (unfit !== undefined) {
    return refuse(
      'node-not-found',
      `${unfit} is not a peer slot of ${state.about.name}. Only peers can be seeds or leeches.`,
    );
  }
  return undefined;
}

export function decideSetLeeches(
  state: ClusterState,
  infoHash: string,
  leeches: TorrentRow['leeches'],
): Decision<TorrentRow> {
  const known = state.torrents.get(infoHash);
  if (known === undefined) return refuse('not-found', `${state.about.name} has no torrent ${infoHash}`);
  const torrent = { ...known, leeches };
  return (
    refuseNonPeers(state, torrent) ?? { answer: torrent, changes: [put.torrent(torrent)], guards: ['about'] }
  );
}

export function decideChangeTorrent(
  state: ClusterState,
  infoHash: string,
  change: (known: TorrentRow) => Pick<TorrentRow, 'settings' | 'importId' | 'isKept'>,
): Decision<TorrentRow> {
  const known = state.torrents.get(infoHash);
  if (known === undefined) return refuse('not-found', `${state.about.name} has no torrent ${infoHash}`);
  const torrent = { ...known, ...change(known) };
  return { answer: torrent, changes: [put.torrent(torrent)], guards: ['about'] };
}

export function decideRemoveTorrent(state: ClusterState, infoHash: string): Decision<undefined> {
  const torrent = state.torrents.get(infoHash);
  if (torrent === undefined) {
    return refuse('not-found', `${state.about.name} has no torrent ${infoHash}`);
  }
  return {
    answer: undefined,
    changes: [remove('torrents', infoHash), ...removeParts(state, infoHash)],
    events: [{ kind: 'torrent-removed', data: { infoHash, name: torrent.name } }],
  };
}
