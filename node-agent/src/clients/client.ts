/** The interface between the agent and a BitTorrent client. `index.ts` lists the adapters. */
import type { RunClient, TorrentHolding } from '@skep/contract';
import type { Host } from '@skep/host';
import type { Programs } from '@skep/linux';
import type { NodeOptions } from '@skep/p2p-core';
import type { Metainfo } from '@skep/p2p-core/metainfo';

/**
 * Starts a client and resolves when it can take torrents. All clients must play by the same rules: plain TCP,
 * no DHT, no local discovery, no port mapping, and seeding without end. Other settings keep their defaults.
 */
export type ClientAdapter = (setup: ClientSetup) => Promise<Client>;

export interface ClientSetup extends Omit<RunClient, 'kind' | 'client' | 'tracker' | 'passkey'> {
  readonly host: Host;
  readonly programs: Programs;
  /** The policies of the peer's strategy. Only Skep can have one. */
  readonly policies?: Partial<NodeOptions> | undefined;
  /** An empty directory for the client's settings. Other users cannot read it. */
  readonly directory: string;
  /** The folder in which a `custom` command starts. */
  readonly startIn?: string | undefined;
  /** Aborts when the client must stop. */
  readonly signal: AbortSignal;
  /** Reports that the client has died. */
  readonly onFailure: (error: Error) => void;
}

export interface Client {
  readonly version?: string;
  /** Checks the files that are already in the folder, downloads the rest, and seeds. */
  add(job: Job): Promise<Transfer>;
}

export interface Job {
  readonly infoHash: string;
  readonly metainfo: Metainfo;
  /** Path of a .torrent file with that metainfo. */
  readonly torrentPath: string;
  readonly folder: string;
  readonly mode: 'seed' | 'download';
}

export interface Transfer {
  counters(): Promise<Counters>;
  /** Stops the transfer. The files stay. */
  remove(): Promise<unknown>;
}

/** The figures that a client reports. `message` describes an error that stopped the transfer. */
export type Counters = Partial<
  Pick<
    TorrentHolding,
    | 'haveBytes'
    | 'downloadRate'
    | 'uploadRate'
    | 'downloadedBytes'
    | 'uploadedBytes'
    | 'wastedBytes'
    | 'peers'
    | 'message'
  >
>;
