/** The Files view of a cluster or a recorded run. */
import type { TorrentSettings, TorrentSource } from '@skep/contract';
import { useKeys } from '../cluster/cluster-view.tsx';
import type { Player } from '../cluster/player.ts';
import { Timeline } from '../cluster/timeline.tsx';
import { countOf } from '../model/format.ts';
import { spreadOf } from '../model/moment.ts';
import type { RecordedTorrent } from '../model/recording.ts';
import { Action, attempt, copy, Dialog, Field, Problem, show, type Values } from '../shell/dialog.tsx';
import { amend, visit } from '../shell/route.ts';
import { api } from '../shell/session.ts';
import { AddBox } from './add-box.tsx';
import { Search } from './search.tsx';
import {
  FilesLayout,
  LimitFields,
  limitsOf,
  SaveDialog,
  stalledWords,
  type TorrentRow,
} from './torrent-list.tsx';

export function ClusterFiles({ player }: { player: Player }) {
  useKeys(player);
  const { recording, live } = player;
  const { torrents, torrent } = player.moment.value;
  const cluster = recording.name;
  // A simulated cluster cannot take real files or hand them out.
  const canAdd = player.may('importTorrent') && !player.isSimulated;

  async function add(body: TorrentSource) {
    const { infoHash } = await api.importTorrent({ params: { cluster }, body, timeoutMs: Infinity });
    amend({ torrent: infoHash, t: undefined });
  }

  return (
    <div class="docked">
      <FilesLayout
        rows={torrents.map((each) => rowOf(player, each))}
        selected={torrent?.infoHash}
        header={canAdd && <AddBox add={add} audience="All peers of the cluster download these files." />}
        emptyText={
          canAdd
            ? 'The cluster has no files. Add one, and all peers download it.'
            : 'The cluster has no files at this moment.'
        }
      >
        {torrent && <Selected player={player} torrent={torrent} />}
        {live && <Search player={player} />}
      </FilesLayout>
      <Timeline player={player} />
    </div>
  );
}

/** The first error that a node reports for the torrent. Only the present has them. */
function problemOf({ recording, isFollowing }: Player, wanted: string): string | undefined {
  for (const { slot, torrents } of isFollowing.value ? recording.nodes.values() : [])
    for (const { infoHash, state, message } of torrents)
      if (infoHash === wanted && state === 'error') return `${slot}: ${message}`;
  return undefined;
}

function rowOf(player: Player, torrent: RecordedTorrent): TorrentRow {
  const moment = player.moment.value;
  const spread = torrent === moment.torrent ? moment.spread : spreadOf(player.recording, torrent, moment);
  const { leeches, complete, stalledMs, uploadRate } = spread;
  const isStopped = player.isFollowing.value && torrent.settings?.stopped;
  const isComplete = complete === leeches && (leeches > 0 || torrent.seeds?.length !== 0);
  const hasError = problemOf(player, torrent.infoHash) !== undefined;
  const group = isStopped ? 'stopped' : isComplete ? 'complete' : 'active';
  const activity =
    stalledMs > 0 ? stalledWords(stalledMs) : torrent.lengthBytes === 0 ? 'looks for peers' : 'spreads';
  return {
    ...torrent,
    ...spread,
    group,
    uploadRate,
    share: isComplete ? 1 : spread.share,
    progress: `${complete} of ${countOf(leeches, 'copy', 'copies')}`,
    state: hasError ? 'error on a node' : group === 'active' ? activity : group,
    hasProblem: hasError || (group === 'active' && stalledMs > 0),
  };
}

function Selected({ player, torrent }: { player: Player; torrent: RecordedTorrent }) {
  const { name, infoHash, magnet } = torrent;
  return (
    <figure>
      <figcaption>{name}</figcaption>
      <div class="row">
        <Action onClick={() => visit({ view: 'cluster', picture: 'pieces' })}>Show the pieces</Action>
        {player.may('removeTorrent') && <Actions player={player} torrent={torrent} />}
        {magnet && <Action onClick={() => copy(magnet, 'the magnet link')}>Copy magnet link</Action>}
      </div>
      <Problem text={problemOf(player, infoHash)} />
    </figure>
  );
}

function Actions({
  player: { recording, live, isSimulated },
  torrent,
}: {
  player: Player;
  torrent: RecordedTorrent;
}) {
  const { name, infoHash, settings, leeches = 'all' } = torrent;
  const params = { cluster: recording.name, infoHash };

  async function change(changes: Partial<TorrentSettings>) {
    await api.setTorrentSettings({ params, body: { ...settings, ...changes } });
    await live!.refreshTorrents();
  }

  async function setLeeches({ text }: Values) {
    const named = text('leeches').match(/[^\s,]+/g) ?? [];
    await api.setLeeches({ params, body: { leeches: named[0] === 'all' ? 'all' : named } });
    await live!.refreshTorrents();
  }

  const limitDialog = (
    <Dialog title={`Limit ${name}`} confirm="Apply" onConfirm={(values) => change(limitsOf(values))}>
      <p>The limits apply to each node.</p>
      <LimitFields limits={settings} />
    </Dialog>
  );
  const leechDialog = (
    <Dialog title={`Peers that download ${name}`} confirm="Apply" onConfirm={setLeeches}>
      <p>Write all, or names such as peer-2, peer-3.</p>
      <Field
        label="Peers"
        name="leeches"
        value={leeches === 'all' ? leeches : leeches.join(', ')}
        isOptional
      />
    </Dialog>
  );
  const removeDialog = (
    <Dialog
      title={`Remove ${name}?`}
      confirm="Remove it"
      onConfirm={() => api.removeTorrent({ params })}
      isHarmful
    >
      <p>All peers stop sharing it. Their data stays on their disks.</p>
    </Dialog>
  );
  const stopped = !settings?.stopped;
  return (
    <>
      {!isSimulated && (
        <Action onClick={() => show(<SaveDialog name={name} load={() => api.copyTorrent({ params })} />)}>
          Save to this computer
        </Action>
      )}
      <Action
        onClick={() =>
          attempt(() => change({ stopped }).then(() => `${stopped ? 'Stopping' : 'Resuming'} ${name}.`))
        }
      >
        {stopped ? 'Stop' : 'Resume'}
      </Action>
      <Action onClick={() => show(limitDialog)}>Limit</Action>
      <Action onClick={() => show(leechDialog)}>Choose peers</Action>
      <Action kind="harm" onClick={() => show(removeDialog)}>
        Remove
      </Action>
    </>
  );
}
