/** One torrent in a client. The agent times and verifies it from the outside, in the same way for all clients. */

import type { TorrentHolding } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { Host } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { encodeMetainfo } from '@skep/p2p-core/metainfo';
import type { Client, Counters, Job, Transfer } from './client.ts';
import { DiskCheck } from './disk-check.ts';
import { awaitSwarm } from './tracker.ts';

/** The resolution of download times. */
const DISK_POLL_MS = 200;
const COUNTERS_POLL_MS = 1_000;
const noCounters = {
  downloadRate: 0,
  uploadRate: 0,
  downloadedBytes: 0,
  uploadedBytes: 0,
  wastedBytes: 0,
  peers: 0,
};

export interface ClientTorrentComponents {
  readonly host: Host;
  readonly client: Client;
  /** This machine's announce URL. */
  readonly tracker: string;
  readonly onComplete: (result: { seconds: number; sha256: string }) => void;
}

export class ClientTorrent {
  readonly #components: ClientTorrentComponents;
  readonly #job: Job;
  readonly #disk: DiskCheck;
  readonly #end = new AbortController();
  readonly #running: Promise<void>;
  #transfer: Transfer | undefined;
  #counters: Counters = {};
  #result: { seconds: number; sha256: string } | undefined;
  #failure: string | undefined;

  /** Starts the job. The client sees only the cluster's tracker, not the hosts that the torrent names. */
  constructor(components: ClientTorrentComponents, job: Job) {
    this.#components = components;
    const trackers = [[components.tracker]];
    this.#job = { ...job, metainfo: { ...job.metainfo, trackers, nodes: [] } };
    this.#disk = new DiskCheck(components.host, job.metainfo.info, job.folder);
    this.#running = this.#run().catch((error) => {
      this.#failure = messageOf(error);
    });
  }

  report(): TorrentHolding {
    const { name, length } = this.#job.metainfo.info;
    const message = this.#failure ?? this.#counters.message;
    const activity = this.#result ? 'seeding' : this.#transfer ? 'downloading' : 'checking';
    return {
      ...noCounters,
      ...this.#counters,
      ...this.#result,
      infoHash: this.#job.infoHash,
      name,
      state: message === undefined ? activity : 'error',
      message,
      lengthBytes: length,
      haveBytes: Math.max(this.#counters.haveBytes ?? 0, this.#disk.verifiedBytes),
    };
  }

  /** Stops watching the client. */
  close(): void {
    this.#end.abort();
  }

  async remove(): Promise<void> {
    this.close();
    await this.#running;
    await this.#transfer?.remove();
  }

  async #run(): Promise<void> {
    const { host, client, tracker, onComplete } = this.#components;
    const { infoHash, metainfo, torrentPath, folder, mode } = this.#job;
    const { signal } = this.#end;
    await host.files.writeAtomic(torrentPath, encodeMetainfo(metainfo));
    if (mode === 'download') {
      await host.files.makeDirectory(folder);
    } else if (!(await this.#disk.isComplete())) {
      // A client would overwrite the user's files.
      throw new Error(`The files in ${folder} do not match the torrent. Create the torrent again.`);
    }
    // A client that announces too early would wait for its next announce, which may take minutes.
    await awaitSwarm(host, { tracker, infoHash, minPeers: mode === 'download' ? 1 : 0 }, signal);
    const startedAtMs = host.clock.now();
    this.#transfer = await client.add(this.#job);
    void this.#pollCounters(this.#transfer).catch(() => undefined);
    while (!(await this.#disk.isComplete())) await sleep(host.clock, DISK_POLL_MS, signal);
    const seconds = Math.round(host.clock.now() - startedAtMs) / 1_000;
    this.#result = { seconds, sha256: await this.#disk.sha256() };
    onComplete(this.#result);
  }

  async #pollCounters(transfer: Transfer): Promise<never> {
    for (;;) {
      this.#counters = await transfer
        .counters()
        .catch((error) => ({ ...this.#counters, message: String(error) }));
      await sleep(this.#components.host.clock, COUNTERS_POLL_MS, this.#end.signal);
    }
  }
}
