/** Adds and removes torrents as commanded, reports their state, and hashes completed content. */
import type { Command, TorrentHolding } from '@skep/contract';
import type { AddOptions, Node, Torrent } from '@skep/p2p-core';
import { fromBase64, toHex } from '@skep/p2p-core/bytes';
import { type Host, sleep } from '@skep/p2p-core/host';
import { type Metainfo, parseMetainfo } from '@skep/p2p-core/metainfo';
import { fetchContent } from './content-fetch.ts';
import type { EventData, Service, ServiceContext } from './service.ts';

export type HoldTorrent = Extract<Command, { kind: 'hold-torrent' }>;

const maxReported = 1_000;
/** Delay before the first retry of a failed torrent. It doubles with each retry. */
const firstRetryMs = 2_000;
const maxRetryMs = 60_000;

interface Holding {
  readonly torrent: Torrent;
  readonly contentRoot: string;
  readonly sinceMs: number;
  firstPeerMs?: number;
  seconds?: number;
  sha256?: string;
}

/** Content that is being downloaded over HTTP before it is seeded. */
interface Fetching {
  readonly metainfo: Metainfo;
  readonly end: AbortController;
  haveBytes: number;
  failure?: string;
}

export interface TorrentServiceOptions {
  readonly dataDirectory: string;
  readonly onEvent: (kind: string, data: EventData) => void;
}

export function createTorrentService(context: ServiceContext): Service {
  return new TorrentService(context, {
    dataDirectory: context.config.dataDirectory,
    onEvent: (kind, data) => {
      context.emit(kind, data);
      context.reportNow();
    },
  });
}

export class TorrentService implements Service {
  readonly #host: Host;
  readonly #node: Node;
  readonly #options: TorrentServiceOptions;
  readonly #held = new Map<string, Holding>();
  readonly #fetching = new Map<string, Fetching>();
  readonly #end = new AbortController();

  constructor(components: { host: Host; node: Node }, options: TorrentServiceOptions) {
    this.#host = components.host;
    this.#node = components.node;
    this.#options = options;
  }

  /**
   * Makes the node's torrents match the commands. The content of removed torrents stays on disk. If a torrent
   * cannot be added, adds the others and then rejects with the first error, such as MetainfoError.
   */
  async apply(commands: readonly Command[]): Promise<void> {
    const wanted = commands.filter((command) => command.kind === 'hold-torrent');
    const names = new Set(wanted.map((command) => command.infoHash));
    for (const [infoHash, holding] of [...this.#held]) {
      if (names.has(infoHash)) continue;
      this.#held.delete(infoHash);
      await this.#node.remove(holding.torrent);
    }
    for (const [infoHash, { end }] of [...this.#fetching]) {
      if (names.has(infoHash)) continue;
      this.#fetching.delete(infoHash);
      end.abort(new Error('the torrent was removed'));
    }
    const failures: unknown[] = [];
    for (const command of wanted) {
      if (this.#held.has(command.infoHash) || this.#fetching.has(command.infoHash)) continue;
      await this.#hold(command).catch((error) => failures.push(error));
    }
    if (failures.length > 0) throw failures[0];
  }

  /** Includes only the first 1,000 torrents, which is the limit for a report. */
  report(): { torrents: TorrentHolding[] } {
    const held = [...this.#held.values()].map((holding) => holdingOf(holding));
    const fetching = [...this.#fetching].map(([infoHash, each]) => fetchingOf(infoHash, each));
    return { torrents: [...held, ...fetching].slice(0, maxReported) };
  }

  /** Cancels HTTP downloads and pending retries. The node closes the torrents itself. */
  close(): void {
    this.#end.abort();
    for (const { end } of this.#fetching.values()) end.abort(new Error('the node is shutting down'));
    this.#fetching.clear();
  }

  async #hold(command: HoldTorrent): Promise<void> {
    const { infoHash, magnet, contentUrl } = command;
    if (command.metainfo === undefined) {
      // Overwriting is safe: any files in this directory come from the agent or an earlier generation.
      return this.#add(infoHash, {
        magnet,
        contentRoot: this.#contentRoot,
        mode: 'download',
        overwrite: true,
      });
    }
    const metainfo = parseMetainfo(this.#host.compute, fromBase64(command.metainfo));
    if (contentUrl === undefined) {
      return this.#add(infoHash, {
        metainfo,
        contentRoot: command.contentRoot ?? this.#contentRoot,
        mode: 'seed',
      });
    }
    const fetching: Fetching = { metainfo, end: new AbortController(), haveBytes: 0 };
    this.#fetching.set(infoHash, fetching);
    void this.#fetch(contentUrl, fetching)
      .then(async () => {
        if (this.#fetching.get(infoHash) !== fetching) return;
        await this.#add(infoHash, { metainfo, contentRoot: this.#contentRoot, mode: 'seed' });
        this.#fetching.delete(infoHash);
      })
      .catch((error) => {
        fetching.failure = error instanceof Error ? error.message : String(error);
      });
  }

  get #contentRoot(): string {
    return `${this.#options.dataDirectory}/content`;
  }

  async #fetch(url: string, fetching: Fetching): Promise<void> {
    const { metainfo, end } = fetching;
    const [file, ...others] = metainfo.info.files;
    if (file === undefined || others.length > 0)
      throw new Error('a content URL works only for single-file torrents');
    await fetchContent(this.#host, {
      url,
      path: `${this.#contentRoot}/${file.path}`,
      lengthBytes: file.length,
      onProgress: (haveBytes) => {
        fetching.haveBytes = haveBytes;
      },
      signal: end.signal,
    });
  }

  async #add(infoHash: string, options: AddOptions): Promise<void> {
    const sinceMs = this.#host.clock.now();
    const { contentRoot } = options;
    const torrent = await this.#node.add(options);
    const holding: Holding = { torrent, contentRoot, sinceMs };
    this.#held.set(infoHash, holding);
    void this.#followWithRetries(infoHash, holding).catch(() => undefined);
  }

  /**
   * Retries after disk errors, which may be temporary. Does not retry after content errors, because wrong
   * content stays wrong and is slow to hash.
   */
  async #followWithRetries(infoHash: string, holding: Holding): Promise<void> {
    const { torrent } = holding;
    for (let waitMs = firstRetryMs; ; waitMs = Math.min(2 * waitMs, maxRetryMs)) {
      const isDone = await this.#follow(infoHash, holding).then(
        () => true,
        () => false,
      );
      if (isDone || torrent.status().error?.code.startsWith('content-')) return;
      await sleep(this.#host.clock, waitMs, this.#end.signal);
      if (this.#held.get(infoHash) !== holding) return;
      torrent.resume();
    }
  }

  /** Records the time to the first peer, the time to completion, and the content's SHA-256. */
  async #follow(infoHash: string, holding: Holding): Promise<void> {
    const { torrent } = holding;
    const elapsedMs = () => this.#host.clock.now() - holding.sinceMs;
    await torrent.waitFor(({ state, peers }) => peers.known > 0 || state === 'seeding');
    holding.firstPeerMs ??= Math.round(elapsedMs());
    await torrent.waitFor(({ state }) => state === 'seeding');
    holding.seconds = Math.round(elapsedMs()) / 1_000;
    holding.sha256 = await this.#sha256(holding);
    this.#options.onEvent('content-complete', { infoHash, seconds: holding.seconds, sha256: holding.sha256 });
  }

  /** Hashes the files on disk, as a check that is independent of piece verification. */
  async #sha256({ torrent, contentRoot }: Holding): Promise<string> {
    const { files, length } = torrent.info!;
    const content = await this.#host.payload.openContent({ root: contentRoot, files, readOnly: true });
    try {
      return toHex(await content.hashRange(0, length, 'sha256'));
    } finally {
      await content.close();
    }
  }
}

function holdingOf({ torrent, firstPeerMs, seconds, sha256 }: Holding): TorrentHolding {
  const status = torrent.status();
  return {
    infoHash: status.infoHash,
    state: status.state,
    ...(status.name === undefined ? {} : { name: status.name }),
    ...(status.error === undefined ? {} : { message: status.error.message }),
    lengthBytes: status.bytes.total,
    haveBytes: status.bytes.have,
    downloadRate: status.downloadBytesPerSecond,
    uploadRate: status.uploadBytesPerSecond,
    downloadedBytes: status.downloadedBytes,
    uploadedBytes: status.uploadedBytes,
    wastedBytes: status.wastedBytes,
    peers: status.peers.connected,
    ...(firstPeerMs === undefined ? {} : { firstPeerMs }),
    ...(seconds === undefined ? {} : { seconds }),
    ...(sha256 === undefined ? {} : { sha256 }),
  };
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
