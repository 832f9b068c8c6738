/** Computes the figures of a run's messages. A missing delivery has an infinite delay, so it never improves a figure. */
import { formatMetric, type MessageMetricName, type MessageSummary, type ParsedMetric } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { toCsv } from '../basics/csv.ts';
import { countOfShare, percentile } from '../basics/quantiles.ts';
import type { Arrival, Message, MessageEvidence } from '../evidence/ledger.ts';
import { isInside, type Measurement } from './measurement.ts';

const MAX_POINTS = 100;
/** The curve also has these shares of the deliveries, which show its tail. */
const tailShares = [0.995, 0.998, 0.999, 0.9995, 0.9999];

/** The precision of the tables. A run uses it too, so that it and a later report put each event into the same window. */
export const rounded = (ms: number): number => Math.round(ms * 10) / 10;
const finite = (ms: number) => (Number.isFinite(ms) ? rounded(ms) : undefined);
const sorted = (values: Iterable<number>) => Float64Array.from(values).sort();
const delaysOf = (messages: readonly Message[]) =>
  sorted(messages.values().flatMap(({ delays }) => delays.values()));
const countFinite = (delays: Float64Array) => delays.findLastIndex(Number.isFinite) + 1;

export const isMeasured = ({ status }: Message): boolean => status === 'measured';

/** The nodes of the message's audience that it did not reach in time. */
export const missedBy = ({ delays }: Message): string[] =>
  [...delays.keys()].filter((slot) => delays.get(slot) === Infinity);

/** Says how many of the missing deliveries came after their time. Undefined if none did. */
export function describeLate(all: readonly Message[]): string | undefined {
  const missing = all
    .filter(isMeasured)
    .flatMap((message) =>
      missedBy(message).map((slot) => (message.arrivals.get(slot)?.atMs ?? Infinity) - message.sentMs),
    );
  const late = sorted(missing.filter(Number.isFinite));
  if (late.length === 0) return undefined;
  return `${late.length} of the ${missing.length} missing deliveries came late, after up to ${formatMetric(late.at(-1)!, 'ms')}. To count them, increase messages.within.`;
}

/** Says how many deliveries have an earlier time than their sending. Undefined if none has. */
export function describeNegative(all: readonly Message[], mayClocksDiffer: boolean): string | undefined {
  const delays = sorted(
    all
      .values()
      .flatMap(({ sentMs, arrivals }) => arrivals.values().map(({ atMs }) => rounded(atMs - sentMs))),
  );
  const { length } = delays.filter((ms) => ms < 0);
  if (length === 0) return undefined;
  const clocks = mayClocksDiffer ? ' If the program does that, the clocks of the nodes may differ.' : '';
  return `The delay is negative for ${length} of ${delays.length} deliveries, down to -${formatMetric(-delays[0]!, 'ms')}, so others may be too short as well. Print the \`sent\` line before sending, and add timeMs to both lines.${clocks}`;
}

function spreadOf(delays: Float64Array) {
  return {
    reach: countFinite(delays) / delays.length,
    ...defined({ medianMs: finite(percentile(delays, 0.5)), p90Ms: finite(percentile(delays, 0.9)) }),
  };
}

const delayAt = (share: number) => (messages: readonly Message[]) =>
  rounded(percentile(delaysOf(messages), share));

function timeToReach(share: number) {
  return (messages: readonly Message[]) =>
    rounded(percentile(sorted(messages.map((message) => percentile(delaysOf([message]), share))), 0.5));
}

function duplicatesPerDelivery(messages: readonly Message[]): number | undefined {
  let deliveries = 0;
  let duplicates = 0;
  for (const message of messages)
    for (const [slot, { copies }] of message.arrivals) {
      if (!Number.isFinite(message.delays.get(slot))) continue;
      deliveries += 1;
      duplicates += copies - 1;
    }
  return deliveries === 0 ? undefined : duplicates / deliveries;
}

/** Each formula takes at least one measured message. A time that was not reached is Infinity. */
const formulas: Record<MessageMetricName, (messages: readonly Message[]) => number | undefined> = {
  reach: (messages) => spreadOf(delaysOf(messages)).reach,
  delayMedian: delayAt(0.5),
  delayP90: delayAt(0.9),
  delayP99: delayAt(0.99),
  timeToHalf: timeToReach(0.5),
  timeTo90: timeToReach(0.9),
  timeToAll: timeToReach(1),
  duplicates: duplicatesPerDelivery,
};

export const CUT_SHORT = 'the run ended before the last messages had their time (increase limit)';

/** A message belongs to a window by the time of its sending. */
export function measureMessages({ name, window }: ParsedMetric, evidence: MessageEvidence): Measurement {
  const { endMs, withinMs, isCutShort } = evidence;
  const { fromMs = 0, untilMs = Infinity } = window ?? {};
  const inside = evidence.all().filter(({ sentMs }) => isInside(sentMs, window));
  const isOpen = endMs < untilMs || inside.some(({ status }) => status === 'open');
  if (untilMs === Infinity ? endMs < fromMs : isOpen) {
    const knownMs = formatMetric(Math.max(0, endMs - withinMs), 'ms');
    return {
      values: [],
      gap: `the run ended too early, so only the messages until ${knownMs} had their time`,
    };
  }
  const measured = inside.filter(isMeasured);
  const value = measured.length === 0 ? undefined : formulas[name as MessageMetricName](measured);
  const gap = untilMs === Infinity && isCutShort ? CUT_SHORT : undefined;
  return { values: value === undefined ? [] : [{ value }], gap };
}

/** The counts and the curves for the record. Their size does not grow with the run. */
export function summaryOf(
  all: readonly Message[],
  regionOf: (slot: string) => string | undefined,
): Omit<MessageSummary, 'withinMs' | 'endMs' | 'clockErrorMs'> {
  const messages = all.filter(isMeasured);
  const count = (wanted: Message['status']) => all.filter(({ status }) => status === wanted).length;
  const delays = delaysOf(messages);
  const delivered = countFinite(delays);
  const shares = [...Array.from({ length: MAX_POINTS }, (_, at) => at / MAX_POINTS), ...tailShares, 1];
  const ranks = new Set(
    delivered === 0 ? [] : shares.map((share) => Math.max(1, countOfShare(share, delivered))),
  );
  const periods = Map.groupBy(messages, (_, at) => Math.floor((at * MAX_POINTS) / messages.length));
  const bySlot = Map.groupBy(
    messages.values().flatMap((message) => message.delays),
    ([slot]) => slot,
  );
  const byRegion = Map.groupBy(bySlot.keys(), regionOf);
  byRegion.delete(undefined);
  return {
    measured: messages.length,
    leftOut: { warmUp: count('warmUp'), open: count('open'), noAudience: count('noAudience') },
    expected: delays.length,
    delivered,
    curve: [...ranks].map((rank) => ({ delayMs: rounded(delays[rank - 1]!), share: rank / delays.length })),
    overTime: [...periods.values()].map((each) => ({
      atMs: Math.round(each[0]!.sentMs),
      ...spreadOf(delaysOf(each)),
    })),
    byRegion: [...byRegion.keys()].sort().map((region) => {
      const ofRegion = byRegion
        .get(region)!
        .flatMap((slot) => bySlot.get(slot)!.map(([, delayMs]) => delayMs));
      return { region: region!, ...spreadOf(sorted(ofRegion)) };
    }),
  };
}

/** The text of each table of the bundle. A table without rows is empty. */
export function tablesOf(all: readonly Message[]): Record<'messages.csv' | 'deliveries.csv', string> {
  const messages = all.map((message) => {
    const { id, sender, sentMs, status, delays } = message;
    const missed = missedBy(message);
    return {
      id,
      sender,
      sentMs: rounded(sentMs),
      status,
      audience: delays.size,
      reached: delays.size - missed.length,
      missedBy: missed.join(' '),
    };
  });
  const deliveries = all.flatMap((message) => {
    const { id, sender, sentMs, delays, arrivals } = message;
    return [...arrivals].map(([node, { atMs, copies }]) => ({
      id,
      sender,
      sentMs: rounded(sentMs),
      node,
      delayMs: rounded(atMs - sentMs),
      copies,
      counted: Number(isMeasured(message) && Number.isFinite(delays.get(node))),
    }));
  });
  return {
    'messages.csv': messages.length === 0 ? '' : toCsv(messages),
    'deliveries.csv': deliveries.length === 0 ? '' : toCsv(deliveries),
  };
}

/** The inverse of `tablesOf`. Each row has the texts of its cells by the names of their columns. */
export function messagesOfTables(
  messages: readonly Record<string, string>[],
  deliveries: readonly Record<string, string>[],
): Message[] {
  const byId = Map.groupBy(deliveries, ({ id }) => id);
  return messages.map(({ id, sender, status, missedBy = '', ...row }) => {
    const sentMs = Number(row.sentMs);
    const delays = new Map<string, number>();
    const arrivals = new Map<string, Arrival>();
    for (const slot of missedBy.split(' ').filter(Boolean)) delays.set(slot, Infinity);
    for (const { node, delayMs, copies, counted } of byId.get(id) ?? []) {
      arrivals.set(node!, { atMs: sentMs + Number(delayMs), copies: Number(copies) });
      if (counted === '1') delays.set(node!, Math.max(0, Number(delayMs)));
    }
    return { id: id!, sender: sender!, sentMs, status: status as Message['status'], delays, arrivals };
  });
}
