import type { ClientName } from './clients.ts';

export const clientLabels: Readonly<Record<ClientName, string>> = {
  skep: 'Skep',
  transmission: 'Transmission',
  qbittorrent: 'qBittorrent',
  aria2: 'aria2',
  libtorrent: 'libtorrent',
  custom: 'Custom command',
};
