/**
 * One replica of the index, in SQLite. When two versions of a row meet, the later announcement wins, so replicas
 * can merge in any order.
 *
 * The store numbers its changes, as CouchDB does. It takes a new random uid each time it opens, and remembers the
 * last number of each earlier uid, like Redis's replication ids. A restored backup therefore knows how much of a
 * partner's cursor is still true, even after it has made new changes.
 */

import {
  type Compute,
  type Database,
  type Host,
  HostError,
  type SqlRow,
  type SqlStatement,
  type SqlValue,
} from '@skep/host';
import { equalBytes, toHex } from '@skep/host/bytes';
import { SerialQueue } from '@skep/host/timing';
import type { TorrentInfo } from '../metainfo/index.ts';
import { batches } from './batches.ts';
import { IndexError } from './errors.ts';
import { type Change, type ChangePage, digestOf, MAX_LISTED, type Position, UID_BYTES } from './messages.ts';
import { type IndexRow, ROWS_PER_PAGE, rowOf, type SearchPage, splitFileNames } from './row.ts';
import { parseQuery, wordsOf } from './words.ts';

/** A row expires this long after its last announcement. Also the interval between sweeps. */
const EXPIRY_MS = 24 * 3_600_000;
/** Smaller renewals change nothing, so many seeds cost one change and replicas do not update each other forever. */
const MIN_RENEWAL_MS = 3 * 3_600_000;
/** A commit blocks the main thread, so it must be short. */
const ROWS_PER_COMMIT = 100;
/** The table `words` has its own index for prefixes up to this length. */
const MAX_INDEXED_PREFIX = 3;
const MAX_COMPLETIONS = 16;

const FORMAT = 1;
const schema = [
  `CREATE TABLE torrents (id INTEGER PRIMARY KEY, hash BLOB NOT NULL UNIQUE, change INTEGER NOT NULL UNIQUE,
     announcedAt INTEGER, length INTEGER, fileCount INTEGER, name TEXT, fileNames TEXT)`,
  `CREATE VIRTUAL TABLE words USING fts5(text, content='', contentless_delete=1, detail=none,
     tokenize=ascii, prefix='1 2 3')`,
  'CREATE VIRTUAL TABLE terms USING fts5vocab(words, instance)',
  'CREATE TABLE uids (uid TEXT PRIMARY KEY, last INTEGER) WITHOUT ROWID',
  'CREATE TABLE cursors (partner TEXT PRIMARY KEY, store TEXT, after INTEGER) WITHOUT ROWID',
  'CREATE TABLE blocked (hash BLOB PRIMARY KEY) WITHOUT ROWID',
  'CREATE TABLE sweep (at INTEGER)',
  `PRAGMA user_version = ${FORMAT}`,
];

export interface IndexStoreOptions {
  /** @default 1,000,000 */
  readonly maxRows?: number | undefined;
  /** The most occurrences of a long prefix that a search reads. They block the main thread. @default 200,000 */
  readonly maxPrefixMatches?: number;
  /** A file up to this size is checked when it opens. That blocks the main thread for 20 ms per MB. @default 16 MiB */
  readonly maxCheckedBytes?: number;
}

/** A change to merge. Without `row`, it can only renew a row that the store has. */
export interface Update extends Change {
  readonly row?: IndexRow;
}

/** How far this store has read a partner's changes. */
export interface Cursor extends Position {
  /** The next sweep makes the cursor invalid. */
  readonly sweptAt: number;
}

/**
 * Opens or creates a store. Replaces a file that is damaged, newer or not a database, because partners and
 * seeds can supply the rows again. If a call meets damage later, the next start replaces the file. Rejects
 * with HostError, as all of the store's methods do if the disk fails.
 */
export async function openIndexStore(
  host: Host,
  path: string,
  options: IndexStoreOptions = {},
): Promise<IndexStore> {
  try {
    return await openChecked(host, path, options);
  } catch (error) {
    if (!(error instanceof HostError && error.code === 'damaged')) throw error;
    for (const file of [`${path}-wal`, path, markOf(path)]) await host.files.remove(file);
    return openChecked(host, path, options);
  }
}

async function openChecked(host: Host, path: string, options: IndexStoreOptions): Promise<IndexStore> {
  const isMarked = (await host.files.stat(markOf(path))) !== undefined;
  const database = await host.databases.open(path);
  try {
    const [size] = database.read(
      'SELECT page_count * page_size AS bytes FROM pragma_page_count, pragma_page_size',
    );
    const isSmall = Number(size!.bytes) <= (options.maxCheckedBytes ?? 16 * 2 ** 20);
    if (isMarked || (isSmall && database.read('PRAGMA quick_check(1)')[0]!.quick_check !== 'ok'))
      throw new HostError('damaged', `${path} is damaged. Check the disk.`);
    const format = database.read('PRAGMA user_version')[0]!.user_version;
    if (format !== 0 && format !== FORMAT)
      throw new HostError('damaged', `${path} has the format ${format}.`);
    if (format === 0)
      await database.write([
        ...schema.map((sql) => [sql] as const),
        ['INSERT INTO sweep VALUES (?)', Math.floor(host.clock.wallTime())],
      ]);
    return new IndexStore({ host, database: markingDamage(host, database, path) }, options);
  } catch (error) {
    database.close();
    throw error;
  }
}

const markOf = (path: string) => `${path}-damaged`;

/** Leaves a mark beside the file when a call first fails with `damaged`. */
function markingDamage({ files }: Host, database: Database, path: string): Database {
  let isMarked = false;
  const mark = (error: unknown): never => {
    if (error instanceof HostError && error.code === 'damaged' && !isMarked) {
      isMarked = true;
      files.writeAtomic(markOf(path), new Uint8Array()).catch(() => {});
    }
    throw error;
  };
  return {
    read(sql, ...values) {
      try {
        return database.read(sql, ...values);
      } catch (error) {
        return mark(error);
      }
    },
    write: (statements) => database.write(statements).catch(mark),
    close: () => database.close(),
  };
}

export class IndexStore {
  readonly #database: Database;
  readonly #compute: Compute;
  readonly #uid: string;
  readonly #maxRows: number;
  readonly #maxPrefixMatches: number;
  readonly #now: () => number;
  #rowCount: number;
  #sweptAt: number;
  /** Runs writers one at a time, so that their reads stay true until their commits. */
  readonly #writers = new SerialQueue();

  constructor({ host, database }: { host: Host; database: Database }, options: IndexStoreOptions) {
    this.#database = database;
    this.#compute = host.compute;
    this.#uid = toHex(host.random.bytes(UID_BYTES));
    this.#maxRows = options.maxRows ?? 1_000_000;
    this.#maxPrefixMatches = options.maxPrefixMatches ?? 200_000;
    // Read the time of day only once, so that a clock that jumps cannot expire the rows of a running store.
    const originMs = host.clock.wallTime() - host.clock.now();
    this.#now = () => Math.floor(originMs + host.clock.now());
    this.#rowCount = this.#number('SELECT count(*) AS n FROM torrents');
    this.#sweptAt = this.#number('SELECT at AS n FROM sweep');
  }

  /** Includes blocked torrents. */
  get rowCount(): number {
    return this.#rowCount;
  }

  has(infoHash: Uint8Array): boolean {
    return this.#announcedAt(infoHash) !== undefined;
  }

  /** Adds or renews torrents, except private ones. Resolves once they are on disk. Rejects with IndexError `full`. */
  async add(infos: readonly TorrentInfo[]): Promise<void> {
    const rows = infos.filter((info) => !info.private).map(rowOf);
    const left = await this.merge(rows.map((row) => ({ infoHash: row.infoHash, ageMs: 0, row })));
    if (left.length > 0)
      throw new IndexError('full', 'The index is full. Try again after old torrents expire.');
  }

  /** Finds torrents by the words in their names and file names. Throws IndexError `bad-query`. */
  search(query: string, before = Number.MAX_SAFE_INTEGER): SearchPage {
    const found = this.#database.read(
      `SELECT torrents.* FROM words(?) CROSS JOIN torrents ON id = words.rowid
       WHERE words.rowid < ? AND hash NOT IN blocked ORDER BY words.rowid DESC LIMIT ${ROWS_PER_PAGE + 1}`,
      parseQuery(query, (prefix) => this.#completionsOf(prefix)),
      before,
    );
    const page = found.slice(0, ROWS_PER_PAGE);
    return {
      rows: page.map(toRow),
      before: found.length > page.length ? Number(page.at(-1)!.id) : undefined,
    };
  }

  /**
   * Lists the longer words that start with `prefix`, if they are few. FTS5 reads all matches of a long prefix, but
   * only the newest matches of a whole word. If the matches are too many to read, lists only the first words, as
   * Elasticsearch's `max_expansions` does.
   */
  #completionsOf(prefix: string): string[] | undefined {
    if ([...prefix].length <= MAX_INDEXED_PREFIX) return undefined;
    const words: string[] = [];
    while (words.length <= MAX_COMPLETIONS) {
      const after = `${words.at(-1) ?? prefix}\x01`;
      const next = this.#database.read('SELECT term FROM terms WHERE term >= ? LIMIT 1', after)[0]?.term;
      if (typeof next !== 'string' || !next.startsWith(prefix)) return words;
      words.push(next);
    }
    const isTooCommon = this.#database.read(
      'SELECT 1 FROM terms WHERE term >= ? AND term <= ? LIMIT 1 OFFSET ?',
      ...[prefix, `${prefix}\u{10ffff}`, this.#maxPrefixMatches],
    );
    return isTooCommon.length > 0 ? words : undefined;
  }

  /** Replaces the list of torrents that searches hide. Their rows stay, so an operator can undo a block. */
  setBlocked(infoHashes: readonly Uint8Array[]): Promise<void> {
    return this.#writers.run(async () => {
      const wanted = new Set(infoHashes.map(toHex));
      const old = this.#database.read('SELECT lower(hex(hash)) AS hex FROM blocked');
      if (old.length === wanted.size && old.every(({ hex }) => wanted.has(String(hex)))) return;
      await this.#database.write([
        ['DELETE FROM blocked'],
        ...[...wanted].map((hex) => ['INSERT INTO blocked VALUES (unhex(?))', hex] as const),
      ]);
    });
  }

  /** Returns the first stored infohash that starts with `prefix`. */
  complete(prefix: Uint8Array): Uint8Array | undefined {
    const [row] = this.#database.read(
      'SELECT hash FROM torrents WHERE hash >= ? ORDER BY hash LIMIT 1',
      prefix,
    );
    const hash = row?.hash as Uint8Array | undefined;
    return hash && equalBytes(hash.subarray(0, prefix.length), prefix) ? hash : undefined;
  }

  /** Returns the rows that the store has for these infohashes or prefixes. */
  rows(infoHashes: readonly Uint8Array[]): IndexRow[] {
    return infoHashes
      .flatMap((hash) =>
        this.#database.read('SELECT * FROM torrents WHERE hash = ?', this.complete(hash) ?? null),
      )
      .map(toRow);
  }

  /** Lists up to 1,000 changes after a position, without expired rows. An unknown uid starts from the beginning. */
  changes({ store, after }: Position): ChangePage {
    const found = this.#database.read(
      `SELECT hash, change, announcedAt FROM torrents WHERE change > ? ORDER BY change LIMIT ${MAX_LISTED}`,
      Math.min(after, this.#number('SELECT last AS n FROM uids WHERE uid = ?', store)),
    );
    // The current uid is unknown on disk until its first change. Until then, the previous one names the same state.
    const [newest] = this.#database.read('SELECT uid FROM uids ORDER BY last DESC LIMIT 1');
    const last = this.#lastChange();
    const now = this.#now();
    const changes = found
      .map((row) => ({ infoHash: row.hash as Uint8Array, ageMs: Math.max(0, now - Number(row.announcedAt)) }))
      .filter(({ ageMs }) => ageMs < EXPIRY_MS);
    return {
      store: String(newest?.uid ?? this.#uid),
      last,
      next: found.length < MAX_LISTED ? last : Number(found.at(-1)!.change),
      changes,
      digest: digestOf(this.#compute, changes),
    };
  }

  /** Whether to fetch the row of a change: it is missing, it has not expired, and the store has room. */
  wants({ infoHash, ageMs }: Change): boolean {
    return ageMs < EXPIRY_MS && this.#rowCount < this.#maxRows && this.complete(infoHash) === undefined;
  }

  /** Adds and renews rows. Once they are on disk, returns the infohashes that the store still lacks. */
  async merge(updates: readonly Update[]): Promise<Uint8Array[]> {
    const unique = [...new Map(updates.map((update) => [toHex(update.infoHash), update])).values()];
    const missing: Uint8Array[] = [];
    for (const batch of batches(unique, ROWS_PER_COMMIT))
      missing.push(...(await this.#writers.run(() => this.#commit(batch))));
    return missing;
  }

  cursorOf(partner: string): Cursor {
    const [saved] = this.#database.read('SELECT store, after FROM cursors WHERE partner = ?', partner);
    return { store: String(saved?.store ?? ''), after: Number(saved?.after ?? 0), sweptAt: this.#sweptAt };
  }

  /** Call this only after merging all changes up to the cursor. */
  saveCursor(partner: string, { store, after, sweptAt }: Cursor): Promise<void> {
    return this.#writers.run(async () => {
      if (sweptAt === this.#sweptAt)
        await this.#database.write([['REPLACE INTO cursors VALUES (?, ?, ?)', partner, store, after]]);
    });
  }

  /** Once a day, deletes expired rows and all cursors. Reading the partners again repairs any earlier error. */
  async sweepIfDue(): Promise<void> {
    if (Math.abs(this.#now() - this.#sweptAt) < EXPIRY_MS) return;
    for (let after: number | undefined = 0; after !== undefined; ) {
      const from: number = after;
      after = await this.#writers.run(() => this.#sweepBatch(from));
    }
    await this.#writers.run(async () => {
      const now = this.#now();
      await this.#database.write([
        ['DELETE FROM cursors'],
        ['DELETE FROM uids'],
        this.#saveLastChange(this.#lastChange()),
        ['UPDATE sweep SET at = ?', now],
      ]);
      this.#sweptAt = now;
    });
  }

  /** Waits for the queued commits, and closes the database. */
  close(): Promise<void> {
    return this.#writers.run(async () => this.#database.close());
  }

  async #commit(updates: readonly Update[]): Promise<Uint8Array[]> {
    const statements: SqlStatement[] = [];
    const missing: Uint8Array[] = [];
    let change = this.#lastChange();
    let rowCount = this.#rowCount;
    for (const { infoHash, ageMs, row } of updates) {
      const at = this.#now() - ageMs;
      const oldAt = this.#announcedAt(infoHash);
      if (oldAt !== undefined) {
        if (at - oldAt >= MIN_RENEWAL_MS && ageMs < EXPIRY_MS)
          statements.push([
            'UPDATE torrents SET change = ?, announcedAt = ? WHERE hash = ?',
            ++change,
            at,
            infoHash,
          ]);
      } else if (row === undefined || rowCount >= this.#maxRows) missing.push(infoHash);
      else {
        rowCount++;
        // A row's id is its first change number, so renewals do not move it up in search results.
        const id = ++change;
        const values = [id, infoHash, id, at, row.length, row.fileCount, row.name, row.fileNames.join('\n')];
        statements.push(
          ['INSERT INTO torrents VALUES (?, ?, ?, ?, ?, ?, ?, ?)', ...values],
          ['INSERT INTO words (rowid, text) VALUES (?, ?)', id, wordsOf(row)],
        );
      }
    }
    if (statements.length > 0) await this.#database.write([...statements, this.#saveLastChange(change)]);
    this.#rowCount = rowCount;
    return missing;
  }

  /** Sweeps the rows that follow an id. Returns the last id, or undefined at the end. */
  async #sweepBatch(after: number): Promise<number | undefined> {
    const now = this.#now();
    const found = this.#database.read(
      `SELECT id, announcedAt FROM torrents WHERE id > ? ORDER BY id LIMIT ${ROWS_PER_COMMIT}`,
      after,
    ) as readonly { id: number; announcedAt: number }[];
    const expired = found.filter((row) => now - row.announcedAt >= EXPIRY_MS);
    // A wrong clock can leave dates in the future, which would never expire.
    const future = found.filter((row) => row.announcedAt > now);
    await this.#database.write([
      ...expired.map(({ id }) => ['DELETE FROM torrents WHERE id = ?', id] as const),
      ...expired.map(({ id }) => ['DELETE FROM words WHERE rowid = ?', id] as const),
      ...future.map(({ id }) => ['UPDATE torrents SET announcedAt = ? WHERE id = ?', now, id] as const),
    ]);
    this.#rowCount -= expired.length;
    return found.at(-1)?.id;
  }

  #lastChange(): number {
    return this.#number('SELECT max(last) AS n FROM uids');
  }

  #saveLastChange(change: number): SqlStatement {
    return ['REPLACE INTO uids VALUES (?, ?)', this.#uid, change];
  }

  #announcedAt(infoHash: Uint8Array): number | undefined {
    const [row] = this.#database.read('SELECT announcedAt FROM torrents WHERE hash = ?', infoHash);
    return row && Number(row.announcedAt);
  }

  /** Reads the column `n` of the first row, or 0. */
  #number(sql: string, ...values: SqlValue[]): number {
    return Number(this.#database.read(sql, ...values)[0]?.n ?? 0);
  }
}

function toRow({ hash, name, length, fileCount, fileNames }: SqlRow): IndexRow {
  return {
    infoHash: hash as Uint8Array,
    name: String(name),
    length: Number(length),
    fileCount: Number(fileCount),
    fileNames: splitFileNames(String(fileNames)),
  };
}
