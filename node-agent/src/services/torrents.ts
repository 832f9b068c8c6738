/** Adds and removes torrents as commanded, and reports their state. */

import type { Command, NodeEvent, TorrentHolding, TorrentSettings } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { Host } from '@skep/host';
import { fromBase64 } from '@skep/host/bytes';
import type { AddOptions } from '@skep/p2p-core';
import { type Metainfo, parseMetainfo } from '@skep/p2p-core/metainfo';
import type { Service, ServiceContext } from '../ports/service.ts';
import { type ContentSource, contentSourceOf } from './content-fetch.ts';

export type HoldTorrent = Extract<Command, { kind: 'hold-torrent' }>;

const MAX_REPORTED = 1_000;

/** Gives a torrent to a BitTorrent client. Calls `onComplete` when the files are complete and hashed. */
export type Holder = (
  infoHash: string,
  options: AddOptions,
  onComplete: (result: { seconds: number; sha256: string }) => void,
) => Promise<Holding>;

export interface Holding {
  report(): TorrentHolding;
  /** Stops, resumes or limits the torrent. Other clients than Skep's own node lack this method. */
  configure?(settings: TorrentSettings): Promise<void>;
  /** Hashes all files again and repairs them. Reports lack `sha256` until then. Only Skep's own node has it. */
  verify?(): Promise<void>;
  /** Removes the torrent from the client. */
  remove(): Promise<void>;
  /** Cancels timers. The client closes the torrent itself. */
  close(): void;
}

/** Content that is being downloaded over HTTP or generated before it is seeded. */
interface Fetching {
  readonly metainfo: Metainfo;
  readonly end: AbortController;
  haveBytes: number;
  failure?: string;
}

export interface TorrentServiceOptions {
  readonly dataDirectory: string;
  readonly onEvent: (event: NodeEvent) => void;
}

export function createTorrentService(context: ServiceContext, holder: Holder): Service {
  return new TorrentService(
    { host: context.host, holder },
    {
      dataDirectory: context.config.dataDirectory,
      onEvent: (event) => {
        context.emit(event);
        context.reportNow();
      },
    },
  );
}

export class TorrentService implements Service {
  readonly #host: Host;
  readonly #holder: Holder;
  readonly #options: TorrentServiceOptions;
  readonly #held = new Map<string, Holding>();
  readonly #fetching = new Map<string, Fetching>();
  /** The `importId` for which each holding last began to verify its copy. */
  readonly #importIds = new WeakMap<Holding, number | undefined>();
  #wanted: readonly HoldTorrent[] = [];

  constructor(components: { host: Host; holder: Holder }, options: TorrentServiceOptions) {
    this.#host = components.host;
    this.#holder = components.holder;
    this.#options = options;
  }

  /**
   * Makes the node's torrents match the commands. The content of removed torrents stays on disk. If a torrent
   * cannot be added, adds the others and then rejects with the first error, such as MetainfoError.
   */
  async apply(commands: readonly Command[]): Promise<void> {
    const wanted = commands.filter((command) => command.kind === 'hold-torrent');
    const before = this.#wanted;
    this.#wanted = wanted;
    const names = new Set(wanted.map((command) => command.infoHash));
    for (const [infoHash, holding] of [...this.#held]) {
      if (names.has(infoHash)) continue;
      this.#held.delete(infoHash);
      await holding.remove();
    }
    for (const [infoHash, { end }] of [...this.#fetching]) {
      if (names.has(infoHash)) continue;
      this.#fetching.delete(infoHash);
      end.abort(new Error('the torrent was removed'));
    }
    for (const { infoHash, isTemporary } of before)
      if (isTemporary && !names.has(infoHash)) await this.#host.files.remove(this.#contentRoot(infoHash));
    const failures: unknown[] = [];
    for (const command of wanted) {
      if (this.#fetching.has(command.infoHash)) continue;
      const holding = this.#held.get(command.infoHash);
      await (holding ? this.#update(holding, command) : this.#hold(command)).catch((error) =>
        failures.push(error),
      );
    }
    if (failures.length > 0) throw failures[0];
  }

  /** Includes only the first 1,000 torrents, which is the limit for a report. */
  report(): { torrents: TorrentHolding[] } {
    const held = [...this.#held].map(([infoHash, holding]) => {
      const report = holding.report();
      const importId = this.#importIds.get(holding);
      if (report.sha256 === undefined || importId === undefined) return report;
      return { ...report, importId, path: `${this.#contentRoot(infoHash)}/${report.name}` };
    });
    const fetching = [...this.#fetching].map(([infoHash, each]) => fetchingOf(infoHash, each));
    return { torrents: [...held, ...fetching].slice(0, MAX_REPORTED) };
  }

  /** Cancels HTTP downloads and pending retries. */
  close(): void {
    for (const holding of this.#held.values()) holding.close();
    for (const { end } of this.#fetching.values()) end.abort(new Error('the node is shutting down'));
    this.#fetching.clear();
  }

  /** Torrents with the same name would overwrite each other in a shared folder. */
  #contentRoot(infoHash: string): string {
    return `${this.#options.dataDirectory}/content/${infoHash}`;
  }

  async #update(holding: Holding, { settings, importId }: HoldTorrent): Promise<void> {
    if (settings !== undefined) await holding.configure?.(settings);
    if (importId !== this.#importIds.get(holding)) await holding.verify?.();
    this.#importIds.set(holding, importId);
  }

  async #hold(command: HoldTorrent): Promise<void> {
    const { infoHash, magnet } = command;
    const contentRoot = this.#contentRoot(infoHash);
    if (command.metainfo === undefined) {
      // Overwriting is safe: any files in this directory come from the agent or an earlier generation.
      return this.#add(infoHash, {
        ...(command.leechMetainfo === undefined
          ? { magnet }
          : { metainfo: parseMetainfo(this.#host.compute, fromBase64(command.leechMetainfo)) }),
        contentRoot,
        mode: 'download',
        overwrite: true,
      });
    }
    const metainfo = parseMetainfo(this.#host.compute, fromBase64(command.metainfo));
    const source = contentSourceOf(this.#host, command);
    if (source === undefined) {
      return this.#add(infoHash, {
        metainfo,
        contentRoot: command.contentRoot ?? contentRoot,
        mode: 'seed',
      });
    }
    const fetching: Fetching = { metainfo, end: new AbortController(), haveBytes: 0 };
    this.#fetching.set(infoHash, fetching);
    void this.#fetch(source, contentRoot, fetching)
      .then(async () => {
        if (this.#fetching.get(infoHash) !== fetching) return;
        await this.#add(infoHash, { metainfo, contentRoot, mode: 'seed' });
        this.#fetching.delete(infoHash);
      })
      .catch((error) => {
        fetching.failure = messageOf(error);
      });
  }

  async #fetch(source: ContentSource, contentRoot: string, fetching: Fetching): Promise<void> {
    const { metainfo, end } = fetching;
    const [file, ...others] = metainfo.info.files;
    if (file === undefined || others.length > 0)
      throw new Error('a torrent with several files needs a contentRoot');
    await source({
      path: `${contentRoot}/${file.path}`,
      lengthBytes: file.length,
      onProgress: (haveBytes) => {
        fetching.haveBytes = haveBytes;
      },
      signal: end.signal,
    });
  }

  async #add(infoHash: string, options: AddOptions): Promise<void> {
    const holding = await this.#holder(infoHash, options, (result) =>
      this.#options.onEvent({ kind: 'content-complete', data: { infoHash, ...result } }),
    );
    this.#held.set(infoHash, holding);
    const { settings, importId } = this.#wanted.find((command) => command.infoHash === infoHash) ?? {};
    this.#importIds.set(holding, importId);
    if (settings !== undefined) await holding.configure?.(settings);
  }
}

function fetchingOf(infoHash: string, { metainfo, haveBytes, failure }: Fetching): TorrentHolding {
  const { name, length } = metainfo.info;
  return {
    infoHash,
    name,
    state: failure === undefined ? 'downloading' : 'error',
    ...(failure === undefined ? {} : { message: failure }),
    lengthBytes: length,
    haveBytes,
    downloadRate: 0,
    uploadRate: 0,
    downloadedBytes: 0,
    uploadedBytes: 0,
    wastedBytes: 0,
    peers: 0,
  };
}
