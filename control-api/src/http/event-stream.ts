/**
 * Streams a cluster's events and nodes as server-sent events. The stream reads the journal on demand, so a
 * slow client needs no buffer and misses no events.
 */
import { type ClusterEvent, isForPeople, type NodeChanges } from '@skep/contract';
import type { Clock } from '@skep/host';
import type { Liveness } from '../agents/liveness.ts';
import { nodeViews } from '../agents/node-views.ts';
import { viewTopic, type Wakeups } from '../basics/wakeups.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { Journal } from '../ports/journal.ts';
import { clusterView } from './views.ts';

export interface EventStreamComponents {
  readonly clock: Clock;
  readonly journal: Journal;
  readonly liveness: Liveness;
  readonly wakeups: Wakeups;
  readonly now: () => number;
}

const EVENTS_PER_PULL = 500;
const SAMPLES_PER_PULL = 2_000;
const encoder = new TextEncoder();

/** Reads `limit` events after `after`, or else the newest ones. Raw data is left out and does not count. */
export async function readForPeople(
  journal: Journal,
  uid: string,
  { after, limit }: { after?: number | undefined; limit: number },
): Promise<ClusterEvent[]> {
  const found: ClusterEvent[] = [];
  if (after !== undefined) {
    for (let cursor: number | undefined = after; cursor !== undefined && found.length < limit; ) {
      const page = await journal.read(uid, cursor, EVENTS_PER_PULL);
      found.push(...page.filter(isForPeople));
      cursor = page.at(-1)?.sequence;
    }
    return found.slice(0, limit);
  }
  const { sequence: newest } = await journal.head(uid);
  for (let last = newest; last > 0 && found.length < limit; last -= EVENTS_PER_PULL) {
    const page = await journal.read(uid, Math.max(0, last - EVENTS_PER_PULL), EVENTS_PER_PULL);
    const older = page.filter(({ sequence }) => sequence <= last);
    // The journal has deleted its oldest events.
    if (older.length === 0) break;
    found.unshift(...older.filter(isForPeople));
  }
  return found.slice(-limit);
}

/**
 * Reads the events after sequence number `after`. With 0, it starts at the oldest stored event. Rejects with
 * ProblemError `position-gone` if the reader cannot continue without a gap, or if `uid` names an earlier cluster.
 */
export async function readEvents(
  journal: Journal,
  record: ClusterRecord,
  { after, limit, uid = record.uid }: { after: number; limit: number; uid?: string | undefined },
): Promise<readonly ClusterEvent[]> {
  const gone = (why: string) =>
    new ProblemError({ code: 'position-gone', detail: `${record.about.name} ${why}. Start again from 0.` });
  if (uid !== record.uid) throw gone('was deleted and created again');
  const events = await journal.read(uid, after, limit);
  const [next] = events;
  if (after === 0) return events;
  if (next === undefined && after > (await journal.head(uid)).sequence) throw gone(`has no event ${after}`);
  if (next !== undefined && next.sequence > after + 1)
    throw gone(`has lost event ${after + 1}, because it keeps only recent events`);
  return events;
}

/** Reads the `id` of a streamed event, which is `uid:sequence`. Throws ProblemError for any other text. */
export function parseEventId(id: string): { uid: string; after: number } {
  const [, uid, sequence] = /^(\w+):(\d{1,15})$/.exec(id) ?? [];
  if (uid !== undefined) return { uid, after: Number(sequence) };
  const detail =
    'Last-Event-ID must be the id of an event from this stream. For a sequence number, use `after`.';
  throw new ProblemError({ code: 'bad-request', detail });
}

/**
 * Sends the events after sequence number `after`, and the changes to the nodes and the lease. With `samplesAfterMs`,
 * it also sends the samples after that time, and the past metrics before the first nodes.
 */
export function eventStream(
  components: EventStreamComponents,
  record: ClusterRecord,
  after: number,
  samplesAfterMs?: number,
): ReadableStream<Uint8Array> {
  const { clock, journal, liveness, wakeups, now } = components;
  // A page that draws samples must soon notice that the control API hangs.
  const keepAliveMs = samplesAfterMs === undefined ? 15_000 : 2_000;
  const closing = new AbortController();
  const topic = viewTopic(record.uid);
  /** Set when the journal grows. A wakeup alone would be lost if it came during a read. */
  let unread = false;
  const unsubscribe = journal.subscribe(record.uid, () => {
    unread = true;
    wakeups.wake(topic);
  });
  let cursor = after;
  let shown = new Map<string, string>();
  let shownState = '';
  let shownAtMs = Number.NEGATIVE_INFINITY;
  let sentAtMs = clock.now();
  let hasMoreSamples = false;
  let needsPastMetrics = samplesAfterMs !== undefined;

  function nodeChanges(): string {
    const { nodes, lease, update, missing } = clusterView(record, liveness, now());
    // Compare the nodes without `heardAgoMs`, which changes constantly.
    const texts = new Map(nodes.map((node) => [node.slot, JSON.stringify({ ...node, heardAgoMs: 0 })]));
    const changed = nodes.filter(({ slot }) => texts.get(slot) !== shown.get(slot));
    const removed = [...shown.keys()].filter((slot) => !texts.has(slot));
    if (changed.length + removed.length === 0 && JSON.stringify([lease, update, missing]) === shownState)
      return '';
    shown = texts;
    shownState = JSON.stringify([lease, update, missing]);
    return format(
      'nodes',
      JSON.stringify({ nowMs: now(), lease, update, missing, changed, removed } satisfies NodeChanges),
    );
  }

  function newSamples(): string {
    if (samplesAfterMs === undefined) return '';
    const samples = liveness.history(record.uid)?.after(samplesAfterMs, SAMPLES_PER_PULL) ?? [];
    samplesAfterMs = samples.at(-1)?.atMs ?? samplesAfterMs;
    hasMoreSamples = samples.length === SAMPLES_PER_PULL;
    return samples.length === 0 ? '' : format('samples', JSON.stringify(samples));
  }

  function pastMetrics(): string {
    if (!needsPastMetrics) return '';
    needsPastMetrics = false;
    const serving = nodeViews(record, liveness, now()).filter(({ state }) => state === 'serving');
    const lines = liveness.metrics(record.uid)?.lines(new Set(serving.map(({ slot }) => slot))) ?? [];
    return lines.map((line) => format('metric', JSON.stringify(line))).join('');
  }

  function changes(isDue: boolean): string {
    if (!isDue) return hasMoreSamples ? newSamples() : '';
    const text = pastMetrics() + nodeChanges() + newSamples();
    if (text !== '') shownAtMs = clock.now();
    return text;
  }

  async function next(): Promise<string | undefined> {
    while (!closing.signal.aborted && !wakeups.closed) {
      unread = false;
      const events = await journal.read(record.uid, cursor, EVENTS_PER_PULL);
      const newest = events.at(-1);
      if (newest !== undefined) {
        cursor = newest.sequence;
        return events
          .map((event) => format('event', JSON.stringify(event), `${record.uid}:${event.sequence}`))
          .join('');
      }
      if (unread) continue;
      if (record.ended) return undefined;
      const sinceShownMs = clock.now() - shownAtMs;
      // Comparing the nodes takes time, so a large cluster does it less often.
      const nodesIntervalMs = Math.max(250, record.slots.size);
      const text = changes(sinceShownMs >= nodesIntervalMs);
      if (text !== '') return text;
      const quietMs = clock.now() - sentAtMs;
      if (quietMs >= keepAliveMs) return ': still here\n\n';
      const untilNodesMs = sinceShownMs < nodesIntervalMs ? nodesIntervalMs - sinceShownMs : keepAliveMs;
      // A wait that is only a rounding error would never advance a simulated clock.
      const waitMs = Math.max(1, Math.min(untilNodesMs, keepAliveMs - quietMs));
      await wakeups.wait([topic], waitMs, closing.signal);
    }
    return undefined;
  }

  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const text = await next().catch((error) => {
          unsubscribe();
          throw error;
        });
        sentAtMs = clock.now();
        if (text !== undefined) {
          controller.enqueue(encoder.encode(text));
          return;
        }
        unsubscribe();
        if (!closing.signal.aborted) controller.close();
      },
      cancel() {
        closing.abort();
        unsubscribe();
      },
    },
    { highWaterMark: 0 },
  );
}

function format(event: string, data: string, id?: string): string {
  return `event: ${event}\n${id === undefined ? '' : `id: ${id}\n`}data: ${data}\n\n`;
}
