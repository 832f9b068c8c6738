/** The Files view of `skep ui`: the user's own downloads. */
import type { DownloadSettings, DownloadView, SeedboxSettings, TorrentSource } from '@skep/contract';
import { countOf, formatDuration, formatRate, formatShare } from '../model/format.ts';
import { Action, attempt, copy, Dialog, Field, Problem, show, type Values } from '../shell/dialog.tsx';
import { usePoll } from '../shell/hooks.ts';
import { amend, route } from '../shell/route.ts';
import { api, isAdmin } from '../shell/session.ts';
import { AddBox } from './add-box.tsx';
import { Detail, Remedies } from './download-detail.tsx';
import { PieceBar } from './piece-bar.tsx';
import {
  FilesLayout,
  LimitFields,
  limitsOf,
  SaveDialog,
  stalledWords,
  type TorrentRow,
} from './torrent-list.tsx';

const MIN_STALLED_MS = 20_000;
/** The table of trackers shows the rest. */
const MAX_WARNINGS = 3;

export function OwnFiles() {
  const { value: downloads, error, refresh } = usePoll('', () => api.listDownloads({}), 1_000);
  const settings = usePoll('', () => api.getSeedboxSettings({}), 10_000);
  const download = downloads?.find(({ infoHash }) => infoHash === route.value.torrent) ?? downloads?.at(-1);

  async function add(body: TorrentSource) {
    amend({ torrent: (await api.addDownload({ body, timeoutMs: Infinity })).infoHash });
    refresh();
  }

  return (
    <FilesLayout
      rows={downloads?.map(rowOf).reverse() ?? []}
      selected={download?.infoHash}
      emptyText={
        downloads
          ? 'No files yet. A magnet link or a .torrent starts a download. Any other file or path is shared.'
          : 'Loading…'
      }
      aside={settings.value && <Settings settings={settings.value} onChanged={settings.refresh} />}
      header={
        <>
          <Problem text={error && `${error} The page keeps trying.`} />
          {isAdmin.value && (
            <AddBox add={add} audience="Anyone who finds the torrent can download these files." />
          )}
        </>
      }
    >
      {download && <Selected download={download} refresh={refresh} />}
    </FilesLayout>
  );
}

/** Another program has changed or deleted the files of a complete torrent. */
const isDamaged = ({ remedy }: DownloadView) => remedy === 'download';

function rowOf(download: DownloadView): TorrentRow {
  const { infoHash, name = infoHash, haveBytes, lengthBytes, downloadRate, peers, stalledMs = 0 } = download;
  const state = isDamaged(download) ? 'error' : download.state;
  const share = haveBytes / (lengthBytes || Infinity);
  const isStalled = stalledMs >= MIN_STALLED_MS;
  const timeLeft =
    downloadRate >= 1
      ? `${formatDuration(1_000 * Math.ceil((lengthBytes - haveBytes) / downloadRate))} left`
      : 'waits for data';
  const words = {
    metadata: 'looks for peers',
    checking: 'checks the files',
    downloading: timeLeft,
    seeding: 'complete, sharing',
    stopped: 'stopped',
    error: isDamaged(download) ? 'waits for its files' : 'error',
  };
  return {
    ...download,
    name,
    share,
    progress: `${formatShare(share)}, ${countOf(peers, 'peer')}`,
    group: state === 'stopped' || state === 'error' ? 'stopped' : state === 'seeding' ? 'complete' : 'active',
    state: `${isStalled ? stalledWords(stalledMs) : words[state]}${download.warnings ? ', has a warning' : ''}`,
    hasProblem: state === 'error' || isStalled || download.warnings !== undefined,
  };
}

const ratioField = (value: number | undefined, placeholder: string) => (
  <Field
    label="Stop sharing at ratio"
    name="ratio"
    value={value}
    placeholder={placeholder}
    range={[0, 10_000]}
    step="any"
    isOptional
  />
);

function Settings({ settings, onChanged }: { settings: SeedboxSettings; onChanged: () => void }) {
  const { folder, watchFolder, ratio, uploadBytesPerSecond: up, downloadBytesPerSecond: down } = settings;

  async function apply(values: Values) {
    const { text, number } = values;
    await api.setSeedboxSettings({
      body: {
        ...limitsOf(values),
        folder: text('folder'),
        watchFolder: text('watch') || undefined,
        ratio: number('ratio'),
      },
    });
    onChanged();
  }

  const dialog = (
    <Dialog title="Settings" confirm="Apply" onConfirm={apply}>
      <p>
        Skep adds each .torrent file that appears in the watch folder. The limits apply to all torrents
        together.
      </p>
      <Field label="Download folder" name="folder" value={folder} />
      <Field label="Watch folder" name="watch" value={watchFolder} placeholder="none" isOptional />
      <LimitFields limits={settings} />
      {ratioField(ratio || undefined, 'never')}
    </Dialog>
  );
  return (
    <div class="about">
      <p>Downloads go to {folder}</p>
      {watchFolder && <p>Watching {watchFolder}</p>}
      {down > 0 && <p>Receives at most {formatRate(down)}</p>}
      {up > 0 && <p>Sends at most {formatRate(up)}</p>}
      {ratio > 0 && <p>Stops sharing at ratio {ratio}</p>}
      {isAdmin.value && <Action onClick={() => show(dialog)}>Settings</Action>}
    </div>
  );
}

function Selected({ download, refresh }: { download: DownloadView; refresh: () => void }) {
  const {
    infoHash,
    name = infoHash,
    state,
    settings,
    magnet,
    path,
    message,
    haveBytes,
    lengthBytes,
  } = download;
  const params = { infoHash };
  const pieces = usePoll(infoHash, () => api.getDownloadPieces({ params }), 1_000).value;
  const change = (changes: Partial<DownloadSettings>) =>
    api.setDownloadSettings({ params, body: { ...settings, ...changes } }).then(refresh);
  const limit = (values: Values) =>
    change({ ...limitsOf(values), ratio: values.text('ratio') === '' ? undefined : values.number('ratio') });
  const stopped = state !== 'stopped';
  const limitDialog = (
    <Dialog title={`Limit ${name}`} confirm="Apply" onConfirm={limit}>
      <LimitFields limits={settings} />
      {ratioField(settings.ratio, 'as in the settings')}
    </Dialog>
  );
  const removeDialog = (
    <Dialog
      title={`Remove ${name}?`}
      confirm="Remove it"
      onConfirm={() => api.removeDownload({ params }).then(refresh)}
      isHarmful
    >
      <p>Skep stops sharing it. The data stays in {path}.</p>
    </Dialog>
  );
  return (
    <figure>
      <figcaption>
        {name} <span>{path}</span>
      </figcaption>
      <div class="row">
        {isAdmin.value && (
          <>
            <Action
              onClick={() =>
                attempt(() => change({ stopped }).then(() => `${stopped ? 'Stopped' : 'Resumed'} ${name}.`))
              }
            >
              {stopped ? 'Stop' : 'Resume'}
            </Action>
            <Action
              refusal={
                (lengthBytes === 0 || haveBytes < lengthBytes) && 'Wait until the download is complete.'
              }
              onClick={() => show(<SaveDialog name={name} load={() => api.listDownloadFiles({ params })} />)}
            >
              Save a copy
            </Action>
            <Action onClick={() => show(limitDialog)}>Limit</Action>
            <Action kind="harm" onClick={() => show(removeDialog)}>
              Remove
            </Action>
          </>
        )}
        <Action onClick={() => copy(magnet, 'the magnet link')}>Copy magnet link</Action>
      </div>
      <Problem text={message} />
      {isAdmin.value && (state === 'error' || download.remedy) && (
        <Remedies download={download} refresh={refresh} />
      )}
      {download.warnings?.slice(0, MAX_WARNINGS).map((text) => (
        <Problem key={text} text={text} />
      ))}
      {pieces && pieces.pieceCount > 0 && <PieceBar pieces={pieces} label="The pieces that are on disk" />}
      <Detail infoHash={infoHash} />
    </figure>
  );
}
