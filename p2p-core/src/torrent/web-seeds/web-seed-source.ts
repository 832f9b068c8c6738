/** Connects a download to its web seeds (BEP 19), and retries those that fail. */

import { type Address, type Host, overStream } from '@skep/host';
import { type Backoff, backoffMs } from '@skep/host/timing';
import { redactMessage, redactUrl } from '../../discovery/tracker/redaction.ts';
import type { TorrentInfo } from '../../metainfo/index.ts';
import type { HandshakeFlags } from '../../wire/peer-messages.ts';
import { PeerConnection } from '../peers/peer-connection.ts';
import type { PeerSourceKind, SourceFeed } from '../peers/peer-source.ts';
import type { WebSeedStatus } from '../status.ts';
import { piecesOf, placeFiles } from '../storage/file-places.ts';
import { WebSeedError } from './http-range.ts';
import { WebSeedStream } from './web-seed-stream.ts';

const MAX_CONNECTED = 4;
const retry: Backoff = { firstMs: 2_000, maxMs: 10 * 60_000 };
/** If a server lacks this many files in a row, or has this many changed ones, its URL is probably wrong. */
const MAX_MISSES = 20;
/** The HTTP statuses for a file that is missing or too short. */
const lacking = new Set([404, 410, 416]);
/** A connection that delivers nothing for this long makes room for another web seed, or asks for missing files again. */
const IDLE_MS = 60_000;
const supports: HandshakeFlags = { extensions: true, fast: false, dht: false };

export function webSeedSource(host: Host, urls: readonly string[]): PeerSourceKind {
  return {
    isPublic: false,
    isPerInfoHash: false,
    start: (feed) => {
      // A random order spreads the downloads over the mirrors.
      const seeds = urls.map((url, at) => new WebSeed(host, feed, url, at + 1));
      const order = seeds
        .map((seed) => ({ seed, rank: host.random.float() }))
        .sort((a, b) => a.rank - b.rank);
      return {
        webSeeds: () => seeds.map(({ status }) => status),
        excuses: (sender, piece) => seeds.some((seed) => seed.excuses(sender, piece)),
        tick: (nowMs) => {
          const info = feed.downloading();
          let room =
            MAX_CONNECTED - seeds.filter((seed) => seed.keepIfUseful(nowMs, info !== undefined)).length;
          for (const { seed } of order)
            if (info !== undefined && room > 0 && seed.connect(info, nowMs)) room--;
        },
        completed: () => {},
        // The torrent closes the connections.
        stop: async () => {},
      };
    },
  };
}

class WebSeed {
  status: WebSeedStatus;
  readonly #host: Host;
  readonly #feed: SourceFeed;
  readonly #url: string;
  /** Tells apart web seeds on one server, so that a ban hits only one. */
  readonly #number: number;
  /** Indexes of the files that the server lacks. */
  readonly #missing = new Set<number>();
  /** The pieces that differ on the server, how many changes explain them, and when the last was found. */
  #changes = { pieces: new Set<number>(), count: 0, atMs: 0 };
  #connection: PeerConnection | undefined;
  #stream: WebSeedStream | undefined;
  /** Whether to connect again at once. Only a new connection can withdraw pieces. */
  #wantsRestart = false;
  #misses = 0;
  #failures = 0;
  #nextTryMs = 0;
  #activeMs = 0;

  constructor(host: Host, feed: SourceFeed, url: string, number: number) {
    this.#number = number;
    this.#host = host;
    this.#feed = feed;
    this.#url = url;
    this.status = { url: redactUrl(url), state: 'waiting' };
  }

  /** Closes a connection that is no longer useful. Returns whether the web seed has a connection. */
  keepIfUseful(nowMs: number, isDownloading: boolean): boolean {
    if (this.#connection !== undefined && (!isDownloading || nowMs - this.#activeMs > IDLE_MS)) {
      this.#missing.clear();
      if (nowMs - this.#changes.atMs > retry.maxMs) this.#changes = { pieces: new Set(), count: 0, atMs: 0 };
      this.#connection.close('The web seed has nothing that we need.');
    }
    return this.#connection !== undefined;
  }

  /** Avoids the file of a corrupt piece, because the server's other files may be unchanged. */
  excuses(sender: Address, piece: number): boolean {
    const info = this.#feed.downloading();
    if (info === undefined || sender.host !== this.#stream?.remote.host) return false;
    const changes = this.#changes;
    if (changes.pieces.has(piece)) return true;
    const files = placeFiles(info).filter((file) => piece >= file.firstPiece && piece < file.endPiece);
    // A piece with several files does not show which of them has changed.
    const pieces = new Set([...changes.pieces, ...(files.length === 1 ? piecesOf(files[0]!) : [piece])]);
    if (changes.count >= MAX_MISSES || pieces.size === info.pieceCount) return false;
    this.#changes = { pieces, count: changes.count + 1, atMs: this.#host.clock.now() };
    const what = `${files[0]?.path}${files.length > 1 ? ' or a file next to it' : ''}`;
    this.status = {
      url: this.status.url,
      state: 'failed',
      message: `The web seed has another version of ${what}.`,
    };
    this.#wantsRestart = true;
    this.#stream.destroy();
    return true;
  }

  /** Returns false if the web seed is connected already, or must wait for its retry. */
  connect(info: TorrentInfo, nowMs: number): boolean {
    if (this.#connection !== undefined || nowMs < this.#nextTryMs) return false;
    const { clock } = this.#host;
    const { url } = this.status;
    this.#wantsRestart = false;
    const stream = new WebSeedStream(this.#host, {
      url: this.#url,
      info,
      // Not the server's IP address: a false DNS answer could otherwise get an honest peer banned.
      remote: { host: `${url} #${this.#number} for ${info.name}`, port: 0 },
      missing: this.#missing,
      differing: this.#changes.pieces,
      onData: () => {
        [this.#activeMs, this.#misses] = [clock.now(), 0];
        if (this.#missing.size + this.#changes.count === 0) this.status = { url, state: 'working' };
      },
      onFailure: (error, file) => {
        this.status = { url, state: 'failed', message: redactMessage(this.#url, error.message) };
        const { status = 0, retryAfterMs = 0 } = error instanceof WebSeedError ? error : {};
        this.#nextTryMs = clock.now() + Math.min(retry.maxMs, retryAfterMs);
        if (file === undefined || !lacking.has(status)) return;
        this.status = {
          url,
          state: 'failed',
          message: `The web seed lacks ${status === 416 ? 'the end of ' : ''}${info.files[file]!.path}.`,
        };
        this.#wantsRestart = ++this.#misses < MAX_MISSES;
        if (this.#wantsRestart) this.#missing.add(file);
      },
    });
    const connection = new PeerConnection(this.#host, {
      peerId: this.#feed.peerId,
      supports: supports,
      welcome: (ready, handshake) => this.#feed.welcome(ready, handshake),
      onEnd: () => {
        this.#connection = undefined;
        this.#failures = this.#activeMs > nowMs || this.#wantsRestart ? 0 : this.#failures + 1;
        if (this.#feed.isBanned(stream.remote))
          this.status = {
            url,
            state: 'failed',
            message: 'The files of the web seed differ from the torrent.',
          };
        const waitMs = this.#wantsRestart ? 0 : backoffMs(retry, this.#failures);
        this.#nextTryMs = Math.max(this.#nextTryMs, clock.now() + waitMs);
        const current = this.#wantsRestart ? this.#feed.downloading() : undefined;
        if (current !== undefined) this.connect(current, clock.now());
      },
    });
    const tcp = overStream(this.#host, stream, connection);
    connection.attach(tcp);
    [this.#connection, this.#stream, this.#activeMs] = [connection, stream, nowMs];
    stream.open(tcp, this.#feed.infoHash);
    return true;
  }
}
