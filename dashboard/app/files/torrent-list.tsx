/** The part of the Files view that a cluster and the seedbox have in common. */

import type { FileList, TorrentSettings } from '@skep/contract';
import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { formatBytes, formatDuration, formatRate, formatShare } from '../model/format.ts';
import { besidePage } from '../shell/client.ts';
import { Dialog, Field, Problem, type Values } from '../shell/dialog.tsx';
import { usePoll } from '../shell/hooks.ts';
import { amend } from '../shell/route.ts';
import { Meter } from '../shell/sign.tsx';
import { Table } from '../shell/table.tsx';

const groups = {
  all: 'All files',
  active: 'On their way',
  complete: 'Complete',
  stopped: 'Stopped',
} as const;

/** Drawing thousands of rows every second would freeze the page. */
const MAX_ROWS = 50;

export interface TorrentRow {
  readonly infoHash: string;
  readonly name: string;
  readonly lengthBytes: number;
  readonly share: number;
  /** The text below the progress bar. */
  readonly progress: string;
  readonly downloadRate: number;
  readonly uploadRate: number;
  readonly uploadedBytes: number;
  readonly group: Exclude<keyof typeof groups, 'all'>;
  readonly state: string;
  readonly hasProblem: boolean;
}

export const stalledWords = (stalledMs: number) =>
  `received nothing for ${formatDuration(1_000 * Math.floor(stalledMs / 1_000))}`;

interface FilesProps {
  readonly rows: readonly TorrentRow[];
  readonly selected: string | undefined;
  /** Goes above the table. */
  readonly header: ComponentChildren;
  /** Goes into the left column. */
  readonly aside?: ComponentChildren;
  readonly emptyText: string;
  readonly children: ComponentChildren;
}

export function FilesLayout({ rows, selected, header, aside, emptyText, children }: FilesProps) {
  const [shown, setShown] = useState('all');
  const rowsIn = (wanted: string) => rows.filter(({ group }) => wanted === 'all' || group === wanted);
  const [search, setSearch] = useState('');
  const found = rowsIn(shown).filter(({ name }) => name.toLowerCase().includes(search.toLowerCase()));
  return (
    <div class="split">
      <nav class="list groups" aria-label="Which files">
        {Object.entries(groups).map(([group, label]) => (
          <button type="button" key={group} aria-current={group === shown} onClick={() => setShown(group)}>
            {label} <small>{rowsIn(group).length}</small>
          </button>
        ))}
        {aside}
      </nav>
      <section class="result" id="stage" tabIndex={-1} aria-label="Files">
        <h1>Files</h1>
        {header}
        {(rows.length > MAX_ROWS || search !== '') && (
          <p class="hint">
            <input
              type="search"
              aria-label="Filter by name"
              placeholder="Filter by name"
              onInput={(event) => setSearch(event.currentTarget.value)}
            />{' '}
            {found.length > MAX_ROWS && `The list shows the first ${MAX_ROWS} of ${found.length}.`}
          </p>
        )}
        {rows.length === 0 ? (
          <p class="hint">{emptyText}</p>
        ) : (
          <Table look="torrents" heads={['Name', 'Progress', 'State', 'Size', 'Receives', 'Sends', 'Ratio']}>
            {found.slice(0, MAX_ROWS).map((row) => (
              <tr
                key={row.infoHash}
                class={row.infoHash === selected ? 'lit' : ''}
                onClick={() => amend({ torrent: row.infoHash })}
              >
                <td>
                  <button type="button" class="name" aria-pressed={row.infoHash === selected}>
                    {row.name}
                  </button>
                </td>
                <td>
                  <Meter share={row.share} />
                  <small>{row.progress}</small>
                </td>
                <td class={row.hasProblem ? 'in-dead' : ''}>{row.state}</td>
                <td>{row.lengthBytes > 0 ? formatBytes(row.lengthBytes) : '–'}</td>
                <td>{formatRate(row.downloadRate)}</td>
                <td>{formatRate(row.uploadRate)}</td>
                <td>{(row.uploadedBytes / (row.lengthBytes || Infinity)).toFixed(2)}</td>
              </tr>
            ))}
          </Table>
        )}
        {children}
      </section>
    </div>
  );
}

type Limits = Omit<TorrentSettings, 'stopped'>;

/** A rate in a form that the field accepts again without rounding. */
function rateText(rate = 0): string {
  const units = { 'MiB/s': 2 ** 20, 'MB/s': 1e6, 'KiB/s': 1_024, 'kB/s': 1e3, 'B/s': 1 };
  const [unit, size] = Object.entries(units).find(([, each]) => rate % each === 0)!;
  return rate === 0 ? '' : `${rate / size} ${unit}`;
}

export const LimitFields = ({ limits }: { limits: Limits | undefined }) => (
  <>
    <Field
      label="Download limit"
      name="down"
      value={rateText(limits?.downloadBytesPerSecond)}
      placeholder="none, or 2 MB/s"
      isOptional
    />
    <Field
      label="Upload limit"
      name="up"
      value={rateText(limits?.uploadBytesPerSecond)}
      placeholder="none, or 500 kB/s"
      isOptional
    />
  </>
);

export const limitsOf = ({ limit }: Values): Limits => ({
  downloadBytesPerSecond: limit('down'),
  uploadBytesPerSecond: limit('up'),
});

/** Waits until the server has the content. It then offers the files, and saves a single file at once. */
export function SaveDialog({ name, load }: { name: string; load: () => Promise<FileList> }) {
  const { value, error } = usePoll('', load, 500, ({ files }) => files.length > 0);
  const files = value?.files ?? [];
  useEffect(() => {
    if (files.length === 1)
      Object.assign(document.createElement('a'), { href: besidePage(files[0]!.url), download: '' }).click();
  }, [files.length]);
  return (
    <Dialog title={`Save ${name}`}>
      {files.length === 0 && (
        <p role="status">
          The server has {formatShare(value?.progress ?? 0)} of the content.{' '}
          <Meter share={value?.progress ?? 0} />
        </p>
      )}
      <ul class="links">
        {files.map(({ path, lengthBytes, url }) => (
          <li key={url}>
            <a href={besidePage(url)} download>
              {path}
            </a>
            <small>{formatBytes(lengthBytes)}</small>
          </li>
        ))}
      </ul>
      <Problem text={error ?? value?.error} />
    </Dialog>
  );
}
