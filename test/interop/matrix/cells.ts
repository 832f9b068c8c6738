/** The combinations in which Skep exchanges content with other clients. */
import type { TorrentFormat } from '@skep/p2p-core/metainfo';
import { aria2 } from '../clients/aria2.ts';
import type { Client } from '../clients/client.ts';
import { libtorrent } from '../clients/libtorrent.ts';
import { qbittorrent } from '../clients/qbittorrent.ts';
import { rtorrent } from '../clients/rtorrent.ts';
import { transmission } from '../clients/transmission.ts';

export interface Cell {
  readonly client: Client;
  readonly direction: 'we-seed' | 'we-leech';
  readonly link: 'tcp' | 'utp' | 'encrypted';
  readonly format: TorrentFormat;
  /**
   * - `tracker`: the leech has the .torrent file, with an HTTP tracker.
   * - `magnet`: the leech has only the infohash and a UDP tracker.
   * - `web-seed`: like `tracker`, but the seed first downloads the content from a web server, which then stops.
   */
  readonly source: 'tracker' | 'magnet' | 'web-seed';
}

const clients = [libtorrent, qbittorrent, transmission, aria2, rtorrent];
const directions = ['we-seed', 'we-leech'] as const;
const links = ['tcp', 'utp', 'encrypted'] as const;
const formats = ['v1', 'hybrid', 'v2'] as const;
const sources = ['tracker', 'magnet', 'web-seed'] as const;

export const allCells: readonly Cell[] = clients.flatMap((client) =>
  directions.flatMap((direction) =>
    links.flatMap((link) =>
      formats.flatMap((format) => sources.map((source) => ({ client, direction, link, format, source }))),
    ),
  ),
);

export const nameOf = ({ client, direction, link, format, source }: Cell): string =>
  [client.name, direction, link, format, source].join(' ');

export const knowsV2 = (client: Client): boolean => client === libtorrent || client === qbittorrent;

/** Says why Debian 12's version of the client cannot run the cell. Undefined if it can. */
export function obstacleOf({ client, direction, link, format, source }: Cell): string | undefined {
  if (format === 'v2' && !knowsV2(client)) return `${client.name} has no v2 torrents`;
  // Both have the same problems with libtorrent's hybrid torrents.
  if (format === 'hybrid' && client === transmission) return 'Transmission 3.00 cannot parse hybrid torrents';
  if (format === 'hybrid' && client === aria2)
    return 'aria2 1.36 computes a wrong infohash for hybrid torrents';
  if (link === 'utp' && (client === aria2 || client === rtorrent)) return `${client.name} has no uTP`;
  if (client === rtorrent && source === 'web-seed' && direction === 'we-leech')
    return 'rTorrent has no web seeds';
  return undefined;
}

/** Chooses few cells, which together have every value that each client can run. */
export function coveringCells(): Cell[] {
  const valuesOf = (cell: Cell) =>
    nameOf(cell)
      .split(' ')
      .map((value) => `${cell.client.name} ${value}`);
  const possible = allCells.filter((cell) => obstacleOf(cell) === undefined);
  const missing = new Set(possible.flatMap(valuesOf));
  const gainOf = (cell: Cell) => valuesOf(cell).filter((value) => missing.has(value)).length;
  const chosen: Cell[] = [];
  while (missing.size > 0) {
    const best = possible.reduce((most, cell) => (gainOf(cell) > gainOf(most) ? cell : most));
    chosen.push(best);
    for (const value of valuesOf(best)) missing.delete(value);
  }
  return chosen;
}
