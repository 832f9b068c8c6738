/** The list of clients. To add one, write a `ClientAdapter` and name it here and in the contract's clients.ts. */
import type { ClientName } from '@skep/contract';
import { aria2 } from './aria2.ts';
import type { ClientAdapter } from './client.ts';
import { custom } from './custom.ts';
import { libtorrent } from './libtorrent.ts';
import { qbittorrent } from './qbittorrent.ts';
import { skep } from './skep.ts';
import { transmission } from './transmission.ts';

export const adapters: Readonly<Record<ClientName, ClientAdapter>> = {
  skep,
  transmission,
  qbittorrent,
  aria2,
  libtorrent,
  custom,
};
