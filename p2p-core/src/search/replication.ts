/** Pulls changes from other replicas, as CouchDB does: first a list of changes, then the missing rows. */

import { type Address, formatAddress, type Host, shuffle, type Timer } from '@skep/host';
import { equalBytes } from '@skep/host/bytes';
import { batches } from './batches.ts';
import { IndexError, rethrowBugs } from './errors.ts';
import { call } from './http.ts';
import {
  type Change,
  decodeChanges,
  decodeRows,
  digestOf,
  encodeHashes,
  HASH_BYTES,
  MAX_FETCHED,
  PREFIX_BYTES,
} from './messages.ts';
import type { Cursor, IndexStore } from './store.ts';

const PULL_INTERVAL_MS = 1_000;
/** Max time that one partner's transfer of rows delays another's. */
const MAX_TURN_WAIT_MS = 2_000;

interface Partner {
  readonly name: string;
  readonly address: Address;
  readonly removed: AbortController;
  isBusy: boolean;
  /** Whether a pull has reached this partner's last change. */
  wasRead: boolean;
}

export class Replication {
  readonly #host: Host;
  readonly #store: IndexStore;
  /** Partners take turns. Unlike a random choice, this limits how long a row can go unnoticed. */
  #queue: Partner[] = [];
  #timer: Timer | undefined;
  #lastTransfer: Promise<unknown> = Promise.resolve();
  #isCaughtUp = false;
  #isClosed = false;

  constructor({ host, store }: { host: Host; store: IndexStore }) {
    this.#host = host;
    this.#store = store;
  }

  /** Becomes true once this replica has read all partners, or one partner that has caught up itself. */
  get isCaughtUp(): boolean {
    return this.#isCaughtUp;
  }

  setPartners(addresses: readonly Address[]): void {
    if (this.#isClosed) return;
    const added = new Map(addresses.map((address) => [formatAddress(address), address]));
    for (const { name, removed } of this.#queue) if (!added.delete(name)) removed.abort();
    this.#queue = this.#queue.filter(({ removed }) => !removed.signal.aborted);
    for (const [name, address] of shuffle(this.#host.random, [...added]))
      this.#queue.unshift({ name, address, removed: new AbortController(), isBusy: false, wasRead: false });
    this.#isCaughtUp ||= this.#queue.every(({ wasRead }) => wasRead);
    if (added.size > 0) this.#pullNext();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const { removed } of this.#queue) removed.abort();
  }

  #pullNext(): void {
    this.#timer?.cancel();
    this.#timer = this.#host.clock.setTimer(PULL_INTERVAL_MS, () => this.#pullNext());
    const partner = this.#queue.find(({ isBusy }) => !isBusy);
    if (partner === undefined) return;
    this.#queue = [...this.#queue.filter((other) => other !== partner), partner];
    partner.isBusy = true;
    // After a failure, the partner's next turn continues from the saved cursor.
    void this.#pull(partner)
      .catch(rethrowBugs)
      .finally(() => {
        partner.isBusy = false;
      });
  }

  async #pull(partner: Partner): Promise<void> {
    for (;;) {
      const cursor = this.#store.cursorOf(partner.name);
      let page = await this.#readPage(partner, cursor, PREFIX_BYTES);
      // Two infohashes can share a prefix, by chance or through an attack.
      if (!equalBytes(digestOf(this.#host.compute, page.changes), page.digest))
        page = await this.#readPage(partner, cursor, HASH_BYTES);
      await this.#store.merge(page.changes);
      if (page.store !== cursor.store || page.next !== cursor.after)
        await this.#store.saveCursor(partner.name, { ...cursor, store: page.store, after: page.next });
      if (page.next < page.last) continue;
      partner.wasRead = true;
      this.#isCaughtUp ||= page.isCaughtUp || this.#queue.every(({ wasRead }) => wasRead);
      return;
    }
  }

  /** Lists the next changes and stores their missing rows. Returns the page with its prefixes completed. */
  async #readPage(partner: Partner, { store, after }: Cursor, width: number) {
    const path = `/changes?store=${store}&after=${after}&width=${width}`;
    const answer = await call(this.#host, partner.address, { path, signal: partner.removed.signal });
    const page = decodeChanges(answer, width);
    const wanted = page.changes.filter((change) => this.#store.wants(change));
    for (const batch of batches(wanted, MAX_FETCHED))
      await this.#inTurn(() => this.#transfer(partner, batch, width));
    const changes = page.changes.map(({ infoHash, ageMs }) => ({
      infoHash: this.#store.complete(infoHash) ?? infoHash,
      ageMs,
    }));
    return { ...page, changes };
  }

  async #transfer({ address, removed }: Partner, changes: readonly Change[], width: number): Promise<void> {
    const wanted = changes.filter((change) => this.#store.wants(change));
    if (wanted.length === 0) return;
    const path = `/rows?width=${width}`;
    const body = encodeHashes(wanted.map(({ infoHash }) => infoHash));
    const rows = decodeRows(await call(this.#host, address, { path, body, signal: removed.signal }));
    const updates = wanted.map(({ infoHash: prefix, ageMs }, index) => {
      const row = rows[index];
      if (row === undefined || !equalBytes(row.infoHash.subarray(0, width), prefix))
        throw new IndexError('unavailable', 'The partner no longer has a row that it listed.');
      return { infoHash: row.infoHash, ageMs, row };
    });
    await this.#store.merge(updates);
  }

  /** Waits for the previous transfer, so that two partners do not send the same rows. */
  #inTurn(transfer: () => Promise<void>): Promise<void> {
    const turn = Promise.withResolvers<unknown>();
    const timer = this.#host.clock.setTimer(MAX_TURN_WAIT_MS, () => turn.resolve(undefined));
    this.#lastTransfer.then(turn.resolve, turn.resolve);
    const result = turn.promise.finally(() => timer.cancel()).then(transfer);
    this.#lastTransfer = result;
    return result;
  }
}
