/**
 * A store and journal in one DynamoDB table. The state survives the loss of the control API's instance and is
 * shared with the Lambda functions. See dynamodb-keys.ts for the key layout.
 *
 * - A commit is one conditional transaction that holds the rows, the journal heads and the events.
 * - All reads are strongly consistent.
 * - `list` queries one partition. It scans the table only if the prefix can span partitions, which does not
 *   happen during normal cluster operation.
 * - If a response is lost, the store retries with the same idempotency token, which is valid for ten minutes.
 */
import {
  type AttributeValue,
  BatchWriteItemCommand,
  type DynamoDBClient,
  GetItemCommand,
  QueryCommand,
  type QueryCommandInput,
  type QueryCommandOutput,
  ScanCommand,
  TransactionCanceledException,
  TransactWriteItemsCommand,
} from '@aws-sdk/client-dynamodb';
import type { ClusterEvent } from '@skep/contract';
import type { Clock, Random } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { type Backoff, backoffMs, sleep } from '@skep/host/timing';
import { JOURNAL_CAPACITY, type Journal, type JournalHead } from '../ports/journal.ts';
import { type Json, type NewEvent, type Row, type Store, StoreError, type Write } from '../ports/store.ts';
import { HEAD_KEY, journalPartition, partitionOf, partitionOfAll, sequenceKey } from './dynamodb-keys.ts';
import {
  classifyCancellation,
  classifyFailure,
  type Transaction,
  transactionOf,
} from './dynamodb-transaction.ts';
import { type EncodedCommit, encodeCommit } from './encoded-commit.ts';
import { Subscribers } from './subscribers.ts';

export interface DynamoDbStoreComponents {
  readonly host: { readonly clock: Clock; readonly random: Random };
  readonly client: DynamoDBClient;
}

export interface DynamoDbStoreOptions {
  readonly table: string;
  /** Receives errors from background work. */
  readonly onError?: (message: string) => void;
}

type Item = Record<string, AttributeValue>;

const emptyHead: JournalHead = { sequence: 0, lamport: 0 };
/** With backoff, these attempts take about ten seconds. */
const MAX_ATTEMPTS = 12;
const retry: Backoff = { firstMs: 20, maxMs: 2_000 };
const TOKEN_BYTES = 16;
/** The max number of items per BatchWriteItem call. */
const BATCH_SIZE = 25;
/** Old events are deleted once per this many appended events. */
const TRIM_EVERY = 1_000;

export class DynamoDbStore implements Store, Journal {
  readonly #client: DynamoDBClient;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #table: string;
  readonly #onError: (message: string) => void;
  readonly #subscribers = new Subscribers();
  /** Cached journal heads. A commit with a stale head fails, reads the head again and retries. */
  readonly #heads = new Map<string, JournalHead>();
  readonly #trimming = new Set<Promise<void>>();

  constructor({ host, client }: DynamoDbStoreComponents, options: DynamoDbStoreOptions) {
    this.#client = client;
    this.#clock = host.clock;
    this.#random = host.random;
    this.#table = options.table;
    this.#onError = options.onError ?? (() => undefined);
  }

  async get(key: string): Promise<Row | undefined> {
    const item = await this.#item(partitionOf(key), key);
    return item && rowOf(item);
  }

  async list(prefix: string): Promise<readonly Row[]> {
    const partition = partitionOfAll(prefix);
    const items = partition === undefined ? this.#scan(prefix) : this.#query(partition, startingWith(prefix));
    const rows: Row[] = [];
    for await (const item of items) rows.push(rowOf(item));
    // `Store.list` promises code-unit order, but a query sorts by UTF-8 bytes and a scan is unsorted.
    return rows.sort((one, other) => (one.key < other.key ? -1 : 1));
  }

  async commit(writes: readonly Write[], events: readonly NewEvent[] = []): Promise<boolean> {
    const commit = encodeCommit(writes, events);
    if (commit.writes.length + commit.events.length === 0) return true;
    const transaction = await this.#transact(commit);
    if (transaction === undefined) return false;
    for (const { clusterUid, before, after } of transaction.growths) {
      this.#heads.set(clusterUid, after);
      if (Math.floor(before.sequence / TRIM_EVERY) < Math.floor(after.sequence / TRIM_EVERY)) {
        this.#trim(clusterUid, after.sequence - JOURNAL_CAPACITY);
      }
    }
    this.#subscribers.notify(events);
    return true;
  }

  async head(clusterUid: string): Promise<JournalHead> {
    const item = await this.#item(journalPartition(clusterUid), HEAD_KEY);
    const head = item ? { sequence: number(item, 'sequence'), lamport: number(item, 'lamport') } : emptyHead;
    this.#heads.set(clusterUid, head);
    return head;
  }

  async read(clusterUid: string, after: number, limit: number): Promise<readonly ClusterEvent[]> {
    const found: ClusterEvent[] = [];
    const items = this.#query(journalPartition(clusterUid), { ...between(after + 1), Limit: limit });
    for await (const item of items) {
      const first = number(item, 'first');
      const packed = JSON.parse(text(item, 'events')) as ClusterEvent[];
      const events = packed.map((event, index): ClusterEvent => ({ ...event, sequence: first + index }));
      found.push(...events.filter(({ sequence }) => sequence > after));
      if (found.length >= limit) break;
    }
    return found.slice(0, limit);
  }

  subscribe(clusterUid: string, onAppended: () => void): () => void {
    return this.#subscribers.add(clusterUid, onAppended);
  }

  async forget(clusterUid: string): Promise<void> {
    this.#heads.delete(clusterUid);
    await this.#removeAll(this.#query(journalPartition(clusterUid), onlyKeys));
  }

  /** Waits for background work to finish. The caller must close the client. */
  async close(): Promise<void> {
    await Promise.all(this.#trimming);
  }

  /** Returns the committed transaction, or undefined if a row had an unexpected version. */
  async #transact(commit: EncodedCommit): Promise<Transaction | undefined> {
    let transaction = await this.#compose(commit);
    let token = this.#token();
    for (let attempt = 1; ; attempt++) {
      try {
        const TransactItems = transaction.items;
        await this.#client.send(new TransactWriteItemsCommand({ TransactItems, ClientRequestToken: token }));
        return transaction;
      } catch (error) {
        const verdict =
          error instanceof TransactionCanceledException
            ? classifyCancellation(error.CancellationReasons ?? [], transaction)
            : classifyFailure(error);
        if (verdict === 'row-changed') return undefined;
        if (verdict === 'refused') throw failed('rejected the write', error);
        if (attempt === MAX_ATTEMPTS) {
          throw failed(verdict === 'unknown' ? 'did not confirm the write' : 'is too busy to write', error);
        }
        if (verdict === 'journal-moved') {
          for (const { clusterUid } of transaction.growths) this.#heads.delete(clusterUid);
          transaction = await this.#compose(commit);
        }
        if (verdict !== 'unknown') token = this.#token();
        await this.#wait(attempt);
      }
    }
  }

  async #compose(commit: EncodedCommit): Promise<Transaction> {
    for (const { clusterUid } of commit.events) {
      if (!this.#heads.has(clusterUid)) await this.head(clusterUid);
    }
    return transactionOf(this.#table, commit, this.#heads);
  }

  async #item(pk: string, sk: string): Promise<Item | undefined> {
    const { Item } = await this.#withRetries(() =>
      this.#client.send(
        new GetItemCommand({
          TableName: this.#table,
          Key: { pk: { S: pk }, sk: { S: sk } },
          ConsistentRead: true,
        }),
      ),
    );
    return Item;
  }

  /** Yields the matching items of one partition, sorted by `sk`. */
  #query(pk: string, query: QueryOptions): AsyncGenerator<Item> {
    const input = {
      ...query,
      KeyConditionExpression: ['pk = :pk', query.KeyConditionExpression].filter(Boolean).join(' AND '),
      ExpressionAttributeValues: { ...query.ExpressionAttributeValues, ':pk': { S: pk } },
    };
    return this.#allPages((page) => this.#client.send(new QueryCommand({ ...input, ...page })));
  }

  /** Yields the rows with this prefix from all partitions. */
  #scan(prefix: string): AsyncGenerator<Item> {
    const input = {
      FilterExpression: ['attribute_exists(#version)', prefix && 'begins_with(sk, :prefix)']
        .filter(Boolean)
        .join(' AND '),
      ExpressionAttributeNames: { '#version': 'version' },
      ...(prefix && { ExpressionAttributeValues: { ':prefix': { S: prefix } } }),
    };
    return this.#allPages((page) => this.#client.send(new ScanCommand({ ...input, ...page })));
  }

  async *#allPages(read: (page: PageInput) => Promise<QueryCommandOutput>): AsyncGenerator<Item> {
    let ExclusiveStartKey: Item | undefined;
    do {
      const input = { TableName: this.#table, ConsistentRead: true, ExclusiveStartKey };
      const page = await this.#withRetries(() => read(input));
      yield* page.Items ?? [];
      ExclusiveStartKey = page.LastEvaluatedKey;
    } while (ExclusiveStartKey !== undefined);
  }

  #trim(clusterUid: string, upTo: number): void {
    if (upTo < 1) return;
    const old = this.#query(journalPartition(clusterUid), { ...between(1, upTo), ...onlyKeys });
    const done = this.#removeAll(old)
      // The next trim deletes any events that remain.
      .catch((error) => this.#onError(`could not delete old events: ${String(error)}`))
      .finally(() => this.#trimming.delete(done));
    this.#trimming.add(done);
  }

  async #removeAll(items: AsyncIterable<Item>): Promise<void> {
    let batch: Item[] = [];
    for await (const { pk, sk } of items) {
      batch.push({ pk: pk!, sk: sk! });
      if (batch.length === BATCH_SIZE) {
        await this.#removeBatch(batch);
        batch = [];
      }
    }
    if (batch.length > 0) await this.#removeBatch(batch);
  }

  async #removeBatch(keys: readonly Item[]): Promise<void> {
    let left = keys.map((Key) => ({ DeleteRequest: { Key } }));
    for (let attempt = 1; ; attempt++) {
      const { UnprocessedItems } = await this.#withRetries(() =>
        this.#client.send(new BatchWriteItemCommand({ RequestItems: { [this.#table]: left } })),
      );
      left = (UnprocessedItems?.[this.#table] ?? []) as typeof left;
      if (left.length === 0) return;
      if (attempt === MAX_ATTEMPTS) throw new StoreError('the table is too busy to remove items');
      await this.#wait(attempt);
    }
  }

  /** Runs an idempotent call and retries it after transient errors. Rejects with `StoreError`. */
  async #withRetries<T>(call: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await call();
      } catch (error) {
        if (classifyFailure(error) === 'refused' || attempt === MAX_ATTEMPTS)
          throw failed('is unavailable', error);
        await this.#wait(attempt);
      }
    }
  }

  #wait(attempt: number): Promise<void> {
    // Conflicting writers need to be spread over the whole delay, not only over its second half.
    return sleep(this.#clock, this.#random.float() * backoffMs(retry, attempt));
  }

  #token(): string {
    return toHex(this.#random.bytes(TOKEN_BYTES));
  }
}

type QueryOptions = Partial<QueryCommandInput>;
type PageInput = Pick<QueryCommandInput, 'TableName' | 'ConsistentRead' | 'ExclusiveStartKey'>;

const onlyKeys: QueryOptions = { ProjectionExpression: 'pk, sk' };

function startingWith(prefix: string): QueryOptions {
  return {
    KeyConditionExpression: 'begins_with(sk, :prefix)',
    ExpressionAttributeValues: { ':prefix': { S: prefix } },
  };
}

/** Selects the items whose last event has a sequence number in this inclusive range. */
function between(from: number, to = Number.MAX_SAFE_INTEGER): QueryOptions {
  return {
    KeyConditionExpression: 'sk BETWEEN :from AND :to',
    ExpressionAttributeValues: { ':from': { S: sequenceKey(from) }, ':to': { S: sequenceKey(to) } },
  };
}

function rowOf(item: Item): Row {
  return {
    key: text(item, 'sk'),
    version: number(item, 'version'),
    value: JSON.parse(text(item, 'json')) as Json,
  };
}

function text(item: Item, attribute: string): string {
  const value = item[attribute]?.S;
  if (value === undefined) throw invalidItem(item, attribute);
  return value;
}

function number(item: Item, attribute: string): number {
  const value = item[attribute]?.N;
  if (value === undefined) throw invalidItem(item, attribute);
  return Number(value);
}

function invalidItem({ pk, sk }: Item, attribute: string): StoreError {
  return new StoreError(
    `the item ${pk?.S} ${sk?.S} has no ${attribute}: use a table that holds only Skep's data`,
  );
}

function failed(what: string, error: unknown): StoreError {
  const reason = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
  return new StoreError(`the table ${what} (${reason})`, { cause: error });
}
