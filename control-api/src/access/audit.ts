/** The record of who did what. Each entry is a row of the store, apart from the events of the clusters. */
import { AuditEntry, readStored } from '@skep/contract';
import { defined, messageOf } from '@skep/contract/unknown-values';
import type { Clock } from '@skep/host';
import { TokenBucket } from '@skep/host/timing';
import { commitLimits, type Json, type Row, type Store } from '../ports/store.ts';
import { surplusOf, withoutSecrets } from './audit-entries.ts';

type NewEntry = Omit<AuditEntry, 'atMs'>;

export interface AuditOptions {
  /** Receives each entry without its secrets. It gets an entry again if its request then fails. */
  readonly onAudit?: ((entry: AuditEntry) => void) | undefined;
  readonly onError: (message: string) => void;
}

const PREFIX = 'audit/';
const TRIM_EVERY = 100;
/** Each entry waits for the disk, so a stranger must not cause many. */
const refusalRate = { perSecond: 1 / 60, burst: 100 };
const entryFormat = { schema: AuditEntry, remedy: 'Restore the store from a backup.' };

const entryOf = ({ key, value }: Row) => readStored(entryFormat, value, `The store's row ${key}`);

/** A failure of the store never stops a request. Its disk may be full, and an admin needs commands to repair that. */
export class Audit {
  readonly #clock: Clock;
  readonly #store: Store;
  readonly #options: AuditOptions;
  /** By the name of the caller. */
  readonly #refusals = new Map<string | undefined, { readonly bucket: TokenBucket; skipped: number }>();
  #count = 0;
  #trimming: Promise<void> = Promise.resolve();

  constructor({ clock, store }: { clock: Clock; store: Store }, options: AuditOptions) {
    this.#clock = clock;
    this.#store = store;
    this.#options = options;
  }

  /** Call this before the request acts, so that a crash leaves no change without an entry. Returns a function that marks it as refused. */
  async add(fields: NewEntry): Promise<(refusal: string) => Promise<void>> {
    const entry = defined({ atMs: Math.floor(this.#clock.wallTime()), ...fields });
    const number = this.#count++;
    const key = `${PREFIX}${[entry.atMs, number].map((part) => String(part).padStart(15, '0')).join('-')}`;
    const isStored = await this.#write(key, 0, entry);
    if (number % TRIM_EVERY === 0) this.#trimming = this.#trimming.then(() => this.#trim());
    return async (refusal) => void (await this.#write(key, isStored ? 1 : 0, { ...entry, refusal }));
  }

  /** Adds a request that was refused before it could act. */
  async addRefusal(fields: NewEntry): Promise<void> {
    const now = this.#clock.now();
    const caller = this.#refusals.get(fields.by) ?? { bucket: new TokenBucket(refusalRate, now), skipped: 0 };
    this.#refusals.set(fields.by, caller);
    if (caller.bucket.available(now) < 1) {
      caller.skipped += 1;
      return;
    }
    caller.bucket.spend(1, now);
    const skipped = caller.skipped || undefined;
    caller.skipped = 0;
    await this.add({ ...fields, skipped });
  }

  /** Oldest first. Rejects with `StoreError` or `UnreadableData`. */
  async list(): Promise<AuditEntry[]> {
    return (await this.#store.list(PREFIX)).map(entryOf);
  }

  /** Resolves when no work is left that uses the store. */
  get done(): Promise<void> {
    return this.#trimming;
  }

  async #write(key: string, expectedVersion: number, entry: AuditEntry): Promise<boolean> {
    this.#options.onAudit?.(withoutSecrets(entry));
    try {
      return await this.#store.commit([{ key, expectedVersion, put: entry as Json }]);
    } catch (error) {
      const lost = JSON.stringify(withoutSecrets(entry));
      this.#options.onError(`The audit record lacks the entry ${lost}: ${messageOf(error)}`);
      return false;
    }
  }

  async #trim(): Promise<void> {
    try {
      const rows = await this.#store.list(PREFIX);
      const surplus = surplusOf(rows.map((row) => ({ ...entryOf(row), row })));
      const writes = surplus.map(({ row }) => ({
        key: row.key,
        expectedVersion: row.version,
        remove: true as const,
      }));
      while (writes.length > 0) await this.#store.commit(writes.splice(0, commitLimits.writes));
    } catch (error) {
      this.#options.onError(`could not delete old entries of the audit record: ${messageOf(error)}`);
    }
  }
}
