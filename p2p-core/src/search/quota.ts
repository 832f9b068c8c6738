/** Limits the uploads of strangers to an index node. */

import { type Clock, isLoopback } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { memoryBudget } from '@skep/host/memory-budget';
import { isLocalhost, subnetOf } from '../reputation/peer-name.ts';
import { IndexError } from './errors.ts';

const DAY_MS = 24 * 3_600_000;
/** Per address group. Bytes count because parsing 4 MiB of file names takes almost a second. */
const dailyLimit = { uploads: 1_000, bytes: 64 * 2 ** 20 };
/** On a busy computer, parsing a larger torrent can silence a node until its cluster replaces it. */
const MAX_FOREIGN_BYTES = 256 * 1024;
const MAX_GROUPS = 100_000;
const MAX_RUNNING_PER_GROUP = 4;

export class Quota {
  /** IP addresses without a daily limit. */
  exempt: ReadonlySet<string> = new Set();
  /** If set, only these hex infohashes are free for exempt addresses. */
  exemptTorrents: ReadonlySet<string> | undefined;
  readonly #clock: Clock;
  readonly #usedToday = new Map<string, typeof dailyLimit>();
  /** The address group of each running upload, or undefined if its sender is exempt. */
  readonly #running: (string | undefined)[] = [];
  readonly #maxRunning: number;
  #dayStartMs: number;

  /** Senders that are not exempt may run only half of the `maxRunning` uploads. */
  constructor(clock: Clock, maxRunning = memoryBudget().indexUploads) {
    this.#maxRunning = maxRunning;
    this.#clock = clock;
    this.#dayStartMs = clock.now();
  }

  /** Runs an upload from an IP address, or rejects with IndexError `over-quota`. Invalid uploads count too. */
  async run(
    ip: string,
    read: () => Promise<Uint8Array>,
    store: (body: Uint8Array) => Promise<void>,
  ): Promise<void> {
    const group = this.exempt.has(ip) ? undefined : groupOf(ip);
    if (!this.#hasRoomFor(group))
      throw new IndexError('over-quota', 'Too many uploads are running. Try again.');
    this.#charge(group, { uploads: 1, bytes: 0 });
    this.#running.push(group);
    try {
      const body = await read();
      this.#charge(group, { uploads: 0, bytes: body.length });
      await store(body);
    } finally {
      this.#running.splice(this.#running.indexOf(group), 1);
    }
  }

  /** Limits the torrents that are not in `exemptTorrents`. Throws IndexError `over-quota` or `too-large`. */
  admit(ip: string, infoHash: Uint8Array, bytes: number): void {
    if (this.exemptTorrents?.has(toHex(infoHash)) !== false) return;
    const isExempt = this.exempt.has(ip);
    // An exempt sender must try again, because it may have learnt of a torrent before this node did.
    if (bytes > MAX_FOREIGN_BYTES)
      throw new IndexError(
        isExempt ? 'over-quota' : 'too-large',
        'The torrent is too large for this index. Add it to the cluster first.',
      );
    // Hundreds of a cluster's nodes may share a subnet, so each has a limit of its own.
    if (isExempt) this.#charge(isLocalhost(ip) ? groupOf(ip) : ip, { uploads: 1, bytes });
  }

  #hasRoomFor(group: string | undefined): boolean {
    if (group === undefined) return this.#running.length < this.#maxRunning;
    const own = this.#running.filter((other) => other === group);
    return this.#running.length < this.#maxRunning / 2 && own.length < MAX_RUNNING_PER_GROUP;
  }

  #charge(group: string | undefined, cost: typeof dailyLimit): void {
    if (group === undefined) return;
    if (this.#clock.now() - this.#dayStartMs >= DAY_MS) {
      this.#dayStartMs = this.#clock.now();
      this.#usedToday.clear();
    }
    const { uploads = 0, bytes = 0 } = this.#usedToday.get(group) ?? {};
    const used = { uploads: uploads + cost.uploads, bytes: bytes + cost.bytes };
    const hasEntry = this.#usedToday.has(group) || this.#usedToday.size < MAX_GROUPS;
    if (!hasEntry || used.uploads > dailyLimit.uploads || used.bytes > dailyLimit.bytes)
      throw new IndexError('over-quota', 'Your network has added too much today. Try again tomorrow.');
    this.#usedToday.set(group, used);
  }
}

/** All loopback addresses form one group, because any local program can use any of them. */
const groupOf = (ip: string): string => (isLoopback(ip) ? 'this machine' : subnetOf(ip));
