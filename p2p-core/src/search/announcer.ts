/** Tells index nodes about the torrents that a node seeds. It only watches the node, so downloads never wait for it. */

import { type Address, formatAddress, type Host, shuffle, type Timer } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { type Backoff, backoffMs } from '@skep/host/timing';
import type { TorrentInfo } from '../metainfo/index.ts';
import type { TorrentState } from '../torrent/status.ts';
import { batches } from './batches.ts';
import { rethrowBugs } from './errors.ts';
import { call } from './http.ts';
import { decodeHashes, encodeHashes, MAX_LISTED, MAX_UPLOAD_BYTES } from './messages.ts';

const CHECK_INTERVAL_MS = 1_000;
const RENEWAL_INTERVAL_MS = 6 * 3_600_000;
const retry: Backoff = { firstMs: CHECK_INTERVAL_MS, maxMs: 60_000 };
/** Number of index nodes that must acknowledge a torrent. */
const COPIES = 2;
/** Errors about one torrent. Sending it again would not help. */
const finalRefusals: readonly string[] = ['bad-message', 'private', 'too-large'];

/** The part of a `Node` that the announcer watches. */
interface WatchedNode {
  readonly torrents: ReadonlyMap<
    string,
    { readonly info: TorrentInfo | undefined; status(): { readonly state: TorrentState } }
  >;
}

interface Target {
  readonly address: Address;
  readonly removed: AbortController;
  /** The time of this index node's last answer about each torrent. */
  readonly answeredAtMs: WeakMap<TorrentInfo, number>;
  failures: number;
  retryAtMs: number;
}

/**
 * Announces each seeded torrent to two index nodes within a second, and again every 6 hours. Skips private torrents
 * and info dictionaries over 4 MiB. Does nothing until `setIndexNodes` names a node.
 */
export function startAnnouncer(components: { host: Host; node: WatchedNode }): Announcer {
  return new Announcer(components);
}

export class Announcer {
  readonly #host: Host;
  readonly #node: WatchedNode;
  readonly #targets = new Map<string, Target>();
  #timer: Timer | undefined;
  #isBusy = false;
  #isClosed = false;

  constructor({ host, node }: { host: Host; node: WatchedNode }) {
    this.#host = host;
    this.#node = node;
  }

  /** Replaces the list of index nodes. The answers of a node that leaves the list no longer count. */
  setIndexNodes(addresses: readonly Address[]): void {
    if (this.#isClosed) return;
    const added = new Map(addresses.map((address) => [formatAddress(address), address]));
    for (const [name, { removed }] of this.#targets) {
      if (added.delete(name)) continue;
      removed.abort();
      this.#targets.delete(name);
    }
    // A random order spreads the seeds over the index nodes.
    for (const [name, address] of shuffle(this.#host.random, [...added])) {
      const removed = new AbortController();
      this.#targets.set(name, {
        address,
        removed,
        answeredAtMs: new WeakMap(),
        failures: 0,
        retryAtMs: -Infinity,
      });
    }
    if (!this.#isBusy) void this.#check();
  }

  /** Forgets all answers. Call it when an index node was replaced at the same address: its disk may be empty. */
  announceAgain(): void {
    const addresses = [...this.#targets.values()].map(({ address }) => address);
    this.setIndexNodes([]);
    this.setIndexNodes(addresses);
  }

  /** Stops announcing and cancels running requests. The rows expire by themselves. */
  close(): void {
    this.setIndexNodes([]);
    this.#isClosed = true;
  }

  async #check(): Promise<void> {
    const { clock, random } = this.#host;
    this.#timer?.cancel();
    this.#isBusy = true;
    for (const target of this.#targets.values()) {
      const due = clock.now() < target.retryAtMs ? [] : this.#dueAt(target);
      if (due.length === 0) continue;
      try {
        await this.#announce(target, due);
        target.failures = 0;
      } catch (error) {
        rethrowBugs(error);
        target.retryAtMs = clock.now() + backoffMs(retry, target.failures++, random);
      }
    }
    this.#isBusy = false;
    if (this.#targets.size > 0) this.#timer = clock.setTimer(CHECK_INTERVAL_MS, () => void this.#check());
  }

  #dueAt(target: Target): TorrentInfo[] {
    const sinceMs = this.#host.clock.now() - RENEWAL_INTERVAL_MS;
    const targets = [...this.#targets.values()];
    return [...this.#node.torrents.values()].flatMap((torrent) => {
      const { info } = torrent;
      if (info === undefined || info.private || info.infoBytes.length > MAX_UPLOAD_BYTES) return [];
      const answered = targets.filter(({ answeredAtMs }) => (answeredAtMs.get(info) ?? -Infinity) > sinceMs);
      const isDone = answered.length >= COPIES || answered.includes(target);
      return !isDone && torrent.status().state === 'seeding' ? [info] : [];
    });
  }

  async #announce({ address, removed, answeredAtMs }: Target, infos: readonly TorrentInfo[]): Promise<void> {
    const post = (path: string, body: Uint8Array) =>
      call(this.#host, address, { path, body, signal: removed.signal });
    const nowMs = this.#host.clock.now();
    // Renew all known torrents first, so that a full index or a used quota cannot make them expire.
    const unknown: TorrentInfo[] = [];
    for (const batch of batches(infos, MAX_LISTED)) {
      const answer = await post('/announce', encodeHashes(batch.map(({ infoHash }) => infoHash)));
      const wanted = new Set(decodeHashes(answer, MAX_LISTED).map(toHex));
      for (const info of batch) {
        if (wanted.has(toHex(info.infoHash))) unknown.push(info);
        else answeredAtMs.set(info, nowMs);
      }
    }
    for (const info of unknown) {
      await post('/info', info.infoBytes).catch((error: unknown) => {
        rethrowBugs(error);
        if (!finalRefusals.includes(error.code)) throw error;
      });
      answeredAtMs.set(info, nowMs);
    }
  }
}
