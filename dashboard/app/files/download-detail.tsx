/** The parts of the seedbox's page that explain one torrent, and that lead out of its errors. */
import type { DownloadDetail, DownloadRetry, DownloadView } from '@skep/contract';
import { countOf, formatBytes, formatRate, formatShare } from '../model/format.ts';
import { Action, attempt, Dialog, Field, show } from '../shell/dialog.tsx';
import { usePoll } from '../shell/hooks.ts';
import { api } from '../shell/session.ts';
import { Table } from '../shell/table.tsx';

export function Remedies({ download, refresh }: { download: DownloadView; refresh: () => void }) {
  const { infoHash, name = infoHash, path, remedy, lengthBytes } = download;
  const retry = (body: DownloadRetry) => api.retryDownload({ params: { infoHash }, body }).then(refresh);
  const retryNow = (body: DownloadRetry) => attempt(() => retry(body).then(() => `Started ${name} again.`));
  const overwriteDialog = (
    <Dialog
      title="Use the matching pieces?"
      confirm="Overwrite the rest"
      onConfirm={() => retry({ allow: 'overwrite' })}
      isHarmful
    >
      <p>
        Skep keeps the parts of {path} that match the torrent, and overwrites the others. You cannot undo
        this.
      </p>
    </Dialog>
  );
  const folderDialog = (
    <Dialog
      title="Choose another folder"
      confirm="Apply"
      onConfirm={({ text }) => retry({ folder: text('folder') })}
    >
      <p>Skep looks for {name} in this folder from now on. It moves no files.</p>
      <Field label="Folder" name="folder" value={lengthBytes === 0 ? path : path.replace(/\/[^/]*$/, '')} />
    </Dialog>
  );
  return (
    <div class="row">
      {remedy === 'overwrite' && (
        <Action onClick={() => show(overwriteDialog)}>Use the matching pieces</Action>
      )}
      {remedy === 'download' && (
        <Action onClick={() => retryNow({ allow: 'download' })}>Download again</Action>
      )}
      <Action onClick={() => show(folderDialog)}>Choose another folder</Action>
      <Action onClick={() => retryNow({})}>Try again</Action>
    </div>
  );
}

const sourceRow = ({ url, state, peers, message }: DownloadDetail['trackers'][number]) => [
  url,
  peers === undefined ? state : `${state}, ${countOf(peers, 'peer')}`,
  message ?? '',
];

export function Detail({ infoHash }: { infoHash: string }) {
  const { value } = usePoll(infoHash, () => api.getDownloadDetail({ params: { infoHash } }), 2_000);
  if (value === undefined) return null;
  const files = value.files.map(({ path, lengthBytes, haveBytes }) => [
    path,
    formatShare(lengthBytes === 0 ? 1 : haveBytes / lengthBytes),
    formatBytes(lengthBytes),
  ]);
  const peers = value.peers.map(({ address, share, downloadRate, uploadRate }) => [
    address,
    formatShare(share),
    formatRate(downloadRate),
    formatRate(uploadRate),
  ]);
  return (
    <>
      <Rows heads={['File', 'Progress', 'Size']} rows={files} />
      <Rows heads={['Peer', 'Has', 'From it', 'To it']} rows={peers} />
      <Rows heads={['Tracker', 'State', 'Message']} rows={value.trackers.map(sourceRow)} />
      <Rows heads={['Web seed', 'State', 'Message']} rows={value.webSeeds.map(sourceRow)} />
    </>
  );
}

function Rows({ heads, rows }: { heads: readonly string[]; rows: readonly string[][] }) {
  if (rows.length === 0) return null;
  return (
    <Table look="detail" heads={heads}>
      {rows.map((cells, row) => (
        <tr key={row}>
          {cells.map((cell, column) => (
            <td key={heads[column]}>{cell}</td>
          ))}
        </tr>
      ))}
    </Table>
  );
}
