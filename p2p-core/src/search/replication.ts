/** Pulls changes from other replicas, as CouchDB does: first the infohashes, then the missing rows. */
import { equalBytes } from '../bytes.ts';
import { formatAddress } from '../host/address.ts';
import type { Address, Host, Timer } from '../host/host.ts';
import { shuffle } from '../host/random.ts';
import { batches } from './batches.ts';
import { IndexError, rethrowBugs } from './errors.ts';
import { call } from './http.ts';
import { type Change, decodeChanges, decodeRows, encodeHashes, MAX_FETCHED, MAX_LISTED } from './messages.ts';
import type { IndexStore } from './store.ts';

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
    const { name, address, removed } = partner;
    for (;;) {
      const cursor = this.#store.cursorOf(name);
      const path = `/changes?store=${cursor.store}&after=${cursor.after}`;
      const page = decodeChanges(await call(this.#host, address, { path, signal: removed.signal }));
      const wanted = page.changes.filter((change) => this.#store.wants(change));
      for (const batch of batches(wanted, MAX_FETCHED))
        await this.#inTurn(() => this.#transfer(partner, batch));
      await this.#store.merge(page.changes);
      // An empty page leaves the old cursor valid, so idle replicas write nothing.
      if (page.changes.length > 0)
        await this.#store.saveCursor(name, { ...cursor, store: page.store, after: page.next });
      if (page.next < page.last && page.changes.length === MAX_LISTED) continue;
      partner.wasRead = true;
      this.#isCaughtUp ||= page.isCaughtUp || this.#queue.every(({ wasRead }) => wasRead);
      return;
    }
  }

  async #transfer({ address, removed }: Partner, changes: readonly Change[]): Promise<void> {
    const wanted = changes.filter((change) => this.#store.wants(change));
    if (wanted.length === 0) return;
    const body = encodeHashes(wanted.map(({ infoHash }) => infoHash));
    const rows = decodeRows(await call(this.#host, address, { path: '/rows', body, signal: removed.signal }));
    const updates = wanted.map((change, index) => {
      const row = rows[index];
      if (row !== undefined && equalBytes(row.infoHash, change.infoHash)) return { ...change, row };
      throw new IndexError('unavailable', 'The partner no longer has a row that it listed.');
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
