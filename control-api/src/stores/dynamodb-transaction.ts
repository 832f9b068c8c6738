/** Pure functions that convert a commit to a DynamoDB transaction and classify its errors. */
import type { CancellationReason, TransactWriteItem } from '@aws-sdk/client-dynamodb';
import type { JournalHead } from '../ports/journal.ts';
import { HEAD_KEY, journalPartition, partitionOf, sequenceKey } from './dynamodb-keys.ts';
import type { EncodedCommit, EncodedEvent, EncodedWrite } from './encoded-commit.ts';

/** An item holds at most 400 KB, including its keys and other attributes. */
const MAX_EVENT_TEXT_BYTES = 380_000;
const encoder = new TextEncoder();

export interface JournalGrowth {
  readonly clusterUid: string;
  readonly before: JournalHead;
  readonly after: JournalHead;
}

export interface Transaction {
  /** Rows first, in the order of the commit; then each journal's head and its events. */
  readonly items: TransactWriteItem[];
  readonly rowCount: number;
  readonly growths: readonly JournalGrowth[];
}

/** `heads` must contain the head of every journal that the commit appends to. */
export function transactionOf(
  table: string,
  commit: EncodedCommit,
  heads: ReadonlyMap<string, JournalHead>,
): Transaction {
  const byCluster = Map.groupBy(commit.events, ({ clusterUid }) => clusterUid);
  const growths = [...byCluster].map(([clusterUid, events]): JournalGrowth => {
    const before = heads.get(clusterUid)!;
    const lamport = Math.max(before.lamport, ...events.map((event) => event.lamport));
    return { clusterUid, before, after: { sequence: before.sequence + events.length, lamport } };
  });
  const items = [
    ...commit.writes.map((write) => rowItem(table, write)),
    ...growths.flatMap((growth) => [
      headItem(table, growth),
      ...eventItems(table, growth, byCluster.get(growth.clusterUid)!),
    ]),
  ];
  return { items, rowCount: commit.writes.length, growths };
}

function rowItem(table: string, { key, expectedVersion, text, remove }: EncodedWrite): TransactWriteItem {
  const at = { TableName: table, Key: { pk: { S: partitionOf(key) }, sk: { S: key } } };
  const condition =
    expectedVersion === 0
      ? { ConditionExpression: 'attribute_not_exists(pk)' }
      : {
          ConditionExpression: '#version = :expected',
          ExpressionAttributeNames: { '#version': 'version' },
          ExpressionAttributeValues: { ':expected': { N: String(expectedVersion) } },
        };
  if (remove) return { Delete: { ...at, ...condition } };
  if (text === undefined) return { ConditionCheck: { ...at, ...condition } };
  const Item = { ...at.Key, version: { N: String(expectedVersion + 1) }, json: { S: text } };
  return { Put: { TableName: table, Item, ...condition } };
}

/** Advances the head only if it is unchanged, so that sequence numbers have no gaps or duplicates. */
function headItem(table: string, { clusterUid, before, after }: JournalGrowth): TransactWriteItem {
  const Item = {
    pk: { S: journalPartition(clusterUid) },
    sk: { S: HEAD_KEY },
    sequence: { N: String(after.sequence) },
    lamport: { N: String(after.lamport) },
  };
  if (before.sequence === 0) {
    return { Put: { TableName: table, Item, ConditionExpression: 'attribute_not_exists(pk)' } };
  }
  return {
    Put: {
      TableName: table,
      Item,
      ConditionExpression: '#sequence = :before',
      ExpressionAttributeNames: { '#sequence': 'sequence' },
      ExpressionAttributeValues: { ':before': { N: String(before.sequence) } },
    },
  };
}

/** Packs the events into as few items as possible, because a transaction allows only 100 actions. */
function eventItems(
  table: string,
  { clusterUid, before }: JournalGrowth,
  events: readonly EncodedEvent[],
): TransactWriteItem[] {
  const packs: string[][] = [];
  let roomBytes = 0;
  for (const { text } of events) {
    const bytes = encoder.encode(text).length + 1;
    if (bytes > roomBytes) {
      packs.push([]);
      roomBytes = MAX_EVENT_TEXT_BYTES;
    }
    packs.at(-1)!.push(text);
    roomBytes -= bytes;
  }
  let sequence = before.sequence;
  return packs.map((texts) => {
    const first = sequence + 1;
    sequence += texts.length;
    const Item = {
      pk: { S: journalPartition(clusterUid) },
      sk: { S: sequenceKey(sequence) },
      first: { N: String(first) },
      events: { S: `[${texts.join(',')}]` },
    };
    return { Put: { TableName: table, Item, ConditionExpression: 'attribute_not_exists(pk)' } };
  });
}

/**
 * The reason why DynamoDB cancelled a transaction:
 * - `row-changed`: a row had an unexpected version.
 * - `journal-moved`: another process appended events.
 * - `busy`: the transaction conflicted with another one or was throttled.
 * - `refused`: a permanent error.
 */
export type Cancellation = 'row-changed' | 'journal-moved' | 'busy' | 'refused';

const CONDITION_FAILED = 'ConditionalCheckFailed';
const transientCodes: readonly (string | undefined)[] = [
  'TransactionConflict',
  'ThrottlingError',
  'ProvisionedThroughputExceeded',
  'RequestLimitExceeded',
];

/** `reasons` are in the order of the transaction's items. */
export function classifyCancellation(
  reasons: readonly CancellationReason[],
  { rowCount }: Transaction,
): Cancellation {
  const codes = reasons.map(({ Code }) => Code);
  if (codes.slice(0, rowCount).includes(CONDITION_FAILED)) return 'row-changed';
  if (codes.slice(rowCount).includes(CONDITION_FAILED)) return 'journal-moved';
  return codes.some((code) => transientCodes.includes(code)) ? 'busy' : 'refused';
}

/**
 * Classifies an error other than a cancellation:
 * - `busy`: the call had no effect. Retry it.
 * - `unknown`: the call may have succeeded. Retry it with the same idempotency token.
 * - `refused`: the call had no effect, and a retry would fail too.
 */
export function classifyFailure(error: unknown): 'busy' | 'unknown' | 'refused' {
  const { name, $metadata } = error as { name?: string; $metadata?: { httpStatusCode?: number } };
  if (name !== undefined && busyErrors.includes(name)) return 'busy';
  if (name === 'TransactionInProgressException') return 'unknown';
  const status = $metadata?.httpStatusCode;
  return status === undefined || status >= 500 ? 'unknown' : 'refused';
}

const busyErrors = [
  'ThrottlingException',
  'ProvisionedThroughputExceededException',
  'RequestLimitExceeded',
  'TransactionConflictException',
];
