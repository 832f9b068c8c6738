/** The rules of docs/how-to/measure-a-swarm.md, one row each. The times are in seconds. */
import type { JournalEvent, MessagesPlan, RunRecord, ScenarioPlan } from '@skep/contract';
import { formatEntry, type MessageEntry } from '@skep/contract/study/entry-log';
import { describe, expect, it } from 'vitest';
import type { Sample } from '../evidence/nodes.ts';
import { defaultMetrics, withFigures } from '../figures/recorded.ts';
import { judgeMessages } from '../judge/messages.ts';
import { MessageRecorder } from '../record/messages.ts';
import type { Collector, Monitor } from '../record/monitor.ts';

const slots = ['pub-1', 'pub-2', 'app-1', 'app-2', 'app-3', 'app-4'];
const LIMIT_SECONDS = 100;

interface Story extends Partial<MessagesPlan> {
  /** Lines such as `1.5 app-1 received a`. Besides the entries, a node can be `killed`, have `exited` or be `silent`. */
  lines: string[];
  forSeconds?: number;
  limitSeconds?: number;
  /** A partition of 2 s ends at this time. */
  faultEndSeconds?: number;
  clockErrorMs?: number;
}

/** A message of pub-1, and its delay to app-1, app-2 and so on. */
const message = (id: string, at: number, delays: (number | null)[] = [0.1, 0.2, 0.3, 0.4]) => [
  `${at} pub-1 sent ${id}`,
  ...delays.flatMap((delay, index) =>
    delay === null ? [] : `${at + delay} app-${index + 1} received ${id}`,
  ),
];
/** One message in each second. */
const series = (from: number, to: number, delays?: (number | null)[]) =>
  Array.from({ length: to - from }, (_, at) => message(`m${from + at}`, from + at, delays)).flat();
const withoutLast = [0.1, 0.2, 0.3, null];

/** Drives the recorder as a run does, with a sample each second. */
function play({
  lines,
  forSeconds = 10,
  limitSeconds = LIMIT_SECONDS,
  faultEndSeconds,
  clockErrorMs = 0,
  ...plan
}: Story) {
  let now = 0;
  const nodes = slots.map((slot) => ({ slot, program: { state: 'ready' } }));
  const listeners: Monitor['listeners'] = [];
  const monitor = {
    listeners,
    zeroWallMs: 0,
    now: () => now * 1_000,
    plan: { forMs: forSeconds * 1_000, recoveryMs: 5_000, limitMs: limitSeconds * 1_000, expect: {} },
    view: { nodes, spec: {} },
    audit: { departed: new Set() },
    faults: {
      lastEndMs: faultEndSeconds && faultEndSeconds * 1_000,
      records: () =>
        faultEndSeconds ? [{ kind: 'partition', atMs: faultEndSeconds * 1_000 - 2_000, forMs: 2_000 }] : [],
    },
  };
  const messages = { nodes: 'app', withinMs: 2_000, warmUpMs: 0, ...plan };
  const run = new MessageRecorder(messages, monitor as unknown as Monitor);
  const emit = (slot: string, kind: string, data: object) =>
    listeners[0]!({ slot, kind, data } as JournalEvent);
  const all = [...slots.map((slot) => `-0.5 ${slot} up`), ...lines].map((line) => line.split(' '));
  const reporting = new Set(slots);
  for (; now <= limitSeconds && run.isWorking(); now++) {
    for (const [at, slot = '', kind, id = ''] of all.filter(([at]) => Math.ceil(Number(at)) === now)) {
      const text = formatEntry({
        kind: kind as MessageEntry['kind'],
        atMs: Number(at) * 1_000,
        copies: 1,
        id,
      });
      if (kind === 'killed') emit(slot, 'program-stopped', {});
      else if (kind === 'exited') nodes[slots.indexOf(slot)]!.program.state = kind;
      else if (kind === 'silent') reporting.delete(slot);
      else emit(slot, 'entry-log', { text, clockErrorMs });
    }
    for (const slot of reporting)
      emit(slot, 'entry-log', { text: '', clockErrorMs: 0, untilMs: now * 1_000 });
    run.sample({} as Sample, now >= (faultEndSeconds ?? 0) ? (faultEndSeconds ?? 0) * 1_000 : Infinity);
  }
  const problem = run.problem();
  if (problem !== undefined) throw new Error(problem);
  const evidence = { nodes: { endMs: 0, maxAgeMs: 0, histories: [], faults: [] }, messages: run.evidence };
  const { metrics, coverage } = withFigures({ metrics: {} } as RunRecord, defaultMetrics(evidence), evidence);
  const outcomes = judgeMessages({
    ...evidence,
    plan: { messages, expect: {} } as ScenarioPlan,
    ending: 'complete',
  });
  const { messages: summary, warnings } = run.save({} as Collector);
  return { endedAt: now - 1, outcomes, warnings, metrics, coverage, ...summary!, ...metrics };
}

describe('figures', () => {
  it.each<[string, Story, object]>([
    [
      'all arrive',
      { lines: message('a', 1) },
      { reach: 1, delayMedian: 200, delayP99: 400, timeToHalf: 200, timeToAll: 400, duplicates: 0 },
    ],
    [
      'later copies are duplicates',
      { lines: [...message('a', 1), '2 app-1 received a', '5 app-1 received a'] },
      { delayP99: 400, duplicates: 0.5 },
    ],
    [
      'a missing delivery is the slowest',
      { lines: message('a', 1, [null, 0.2, 0.3, 0.4]) },
      { reach: 0.75, delayMedian: 300 },
    ],
    ['a late delivery is missing', { lines: message('a', 1, [0.1, 0.2, 0.3, 2.1]) }, { reach: 0.75 }],
    [
      'the sender is not in the audience',
      { nodes: ['pub', 'app'], lines: ['0 pub-2 down', ...message('a', 1), '1 pub-1 received a'] },
      { expected: 4, delivered: 4 },
    ],
    [
      'nor is a node that was down at the sending',
      { lines: ['0.5 app-4 down', '1.1 app-4 up', ...message('a', 1, withoutLast)] },
      { expected: 3, reach: 1 },
    ],
    [
      'nor one that went down in time, even with the message',
      { lines: [...message('a', 1), '2.9 app-4 down'] },
      { expected: 3 },
    ],
    [
      'a node that went down later stays',
      { lines: [...message('a', 1, withoutLast), '3.1 app-4 down'] },
      { reach: 0.75 },
    ],
    [
      'a node that is back counts again',
      { lines: ['0.2 app-4 down', '0.9 app-4 up', ...message('a', 1, withoutLast)] },
      { reach: 0.75 },
    ],
    [
      'a message without an audience is left out',
      { nodes: 'pub', lines: ['0 pub-2 down', ...message('a', 1)] },
      { measured: 0, leftOut: { noAudience: 1 } },
    ],
    [
      'so is one after the planned end, but not one just before it',
      { lines: [...message('a', 1), ...message('b', 9.9, withoutLast), ...message('c', 11.5, [])] },
      { reach: 7 / 8, leftOut: { open: 1 } },
    ],
    [
      'and one in the warm-up',
      { warmUpMs: 3_000, lines: [...message('a', 1, []), ...message('b', 3)] },
      { reach: 1, leftOut: { warmUp: 1 } },
    ],
  ])('%s', (_, story, expected) => expect(play(story)).toMatchObject(expected));

  it('gives no value to a time that was not reached, and ends the curve at the reach', () => {
    const { metrics, curve } = play({ lines: message('a', 1, withoutLast) });
    expect(metrics).toEqual({ reach: 0.75, delayMedian: 200, timeToHalf: 200, duplicates: 0 });
    expect(curve.at(-1)).toEqual({ delayMs: 300, share: 0.75 });
  });

  it('cannot pass if no node prints what it receives', () => {
    expect(play({ lines: message('a', 1, []) }).outcomes).toMatchObject([{ outcome: 'not-judged' }]);
  });

  it('tells late deliveries from lost ones', () => {
    const { warnings } = play({ lines: message('a', 1, [0.1, 3, 4, null]) });
    expect(warnings).toEqual([
      expect.stringMatching(/^2 of the 3 missing deliveries came late, after up to 4/),
    ]);
  });

  it('warns about negative delays, even within the error of the clocks', () => {
    const { warnings } = play({ lines: message('a', 1, [-0.002, -0.05, 0.1, 0]), clockErrorMs: 100 });
    expect(warnings).toEqual([
      expect.stringMatching(/negative for 2 of 4 deliveries, down to .50 ms.*clocks/),
    ]);
  });

  it('doubts its figures if the limit cuts the last messages short', () => {
    expect(play({ lines: series(1, 99) }).coverage).toBeUndefined();
    const { coverage, warnings } = play({ lines: series(1, 99), limitSeconds: 11 });
    expect(coverage?.reach?.gap).toContain('increase limit');
    expect(warnings).toEqual([expect.stringContaining('may hide a loss')]);
  });

  it.each([
    ['cannot pass with a sender that has been silent since a fault', series(1, 19), ['not-judged'], 0],
    ['only names one that has exited', [...series(1, 19), '19 pub-1 exited'], [], 1],
    ['accepts one that went on', [...series(1, 19), ...series(21, 99)], [], 0],
    ['and one that had finished long before', series(1, 9), [], 0],
    ['and one that sends only during the fault', series(18, 20), [], 0],
  ])('%s', (_, lines, judged, warned) => {
    const { outcomes, warnings } = play({ lines, faultEndSeconds: 20 });
    expect(outcomes).toMatchObject(
      judged.map((outcome) => ({ outcome, detail: expect.stringMatching(/^pub-1 stopped/) })),
    );
    expect(warnings).toEqual(Array(warned).fill(expect.stringMatching(/^pub-1 stopped/)));
  });

  it('cannot pass without a measured message', () => {
    expect(play({ lines: [] }).outcomes).toMatchObject([{ outcome: 'not-judged' }]);
  });
});

describe('an inconclusive run', () => {
  it.each<[string, string[], RegExp]>([
    [
      'an id is sent twice',
      [...message('a', 1), '2 pub-1 killed', '4 pub-1 sent a'],
      /sent twice.*must not repeat its ids/,
    ],
    ['an id is received before it is sent', ['1 app-1 received a', '3 pub-1 sent a'], /2 s before pub-1/],
    ['nobody sent an id', ['1 app-1 received a'], /no node printed as sent.*flush/],
    ['the lines of a node stop', ['3 app-2 silent'], /lines of app-2/],
  ])('%s', (_, lines, problem) => expect(() => play({ lines })).toThrow(problem));

  it.each<[string, string[], RegExp]>([
    [
      'nobody sent an id, but a program was killed',
      ['1 app-1 received a', '1 pub-1 killed'],
      /no node printed as sent/,
    ],
    ['two lines were read in the wrong order', message('a', 1, [-0.1]), /too short/],
  ])('only warns if %s', (_, lines, warning) =>
    expect(play({ lines }).warnings).toEqual([expect.stringMatching(warning)]),
  );
});

describe('the check', () => {
  it.each<[string, Story, outcome: string, endedAt: number, detail: RegExp]>([
    ['waits for ten messages', { lines: series(1, 99) }, 'passed', 13, /^10 messages each reached 100 %/],
    [
      'judges all messages of a longer run',
      { forSeconds: 30, lines: [...series(1, 99), ...message('x', 25.5, withoutLast)] },
      'failed',
      33,
      /^app-4 did not get "x"/,
    ],
    ['accepts the stated share', { reach: 0.75, lines: series(1, 99, withoutLast) }, 'passed', 13, /75 %/],
    [
      'skips the warm-up',
      { warmUpMs: 5_000, lines: [...series(1, 5, []), ...series(5, 99)] },
      'passed',
      17,
      /after 5 s/,
    ],
    [
      'skips the recovery from a fault',
      { faultEndSeconds: 20, lines: [...series(1, 25, []), ...series(25, 99)] },
      'passed',
      37,
      /after 25 s/,
    ],
    [
      'and that from a join or a restart',
      { lines: ['2 app-4 down', '6 app-4 up', ...series(1, 11, []), ...series(11, 99)] },
      'passed',
      23,
      /after 11 s/,
    ],
    [
      'names who receives nothing, and since when',
      { faultEndSeconds: 20, lines: [...series(1, 9), ...series(9, 99, withoutLast)] },
      'failed',
      37,
      /^app-4 received nothing after 8.4 s\. 10 of 10/,
    ],
    [
      'ends when the senders have finished',
      { forSeconds: 0, lines: [...message('a', 6), '6 pub-1 exited', '6 pub-2 exited'] },
      'passed',
      9,
      /^1 message /,
    ],
    [
      'waits for publishers that take turns',
      { forSeconds: 0, lines: [...message('a', 6), '6 pub-1 exited', '20 pub-2 sent b', '20 pub-2 exited'] },
      'failed',
      23,
      /did not get "b"/,
    ],
    [
      'judges the messages that exist, if the others of the group never send',
      { forSeconds: 0, lines: [...message('a', 6), '6 pub-1 exited'] },
      'passed',
      LIMIT_SECONDS,
      /^1 message /,
    ],
    [
      'cannot pass if the limit cuts the last messages short',
      { forSeconds: 30, limitSeconds: 31, lines: series(1, 99) },
      'not-judged',
      31,
      /increase limit/,
    ],
    [
      'needs one message even then',
      { faultEndSeconds: 8, lines: [...message('a', 6), '6 pub-1 exited', '6 pub-2 exited'] },
      'not-judged',
      14,
      /send for longer/,
    ],
    [
      'fails if the limit comes first',
      { lines: series(1, 10) },
      'failed',
      LIMIT_SECONDS,
      /limit with only 9 messages/,
    ],
  ])('%s', (_, story, outcome, endedAt, detail) => {
    const played = play({ reach: 1, ...story });
    expect(played.outcomes).toMatchObject([{ outcome, detail: expect.stringMatching(detail) }]);
    expect(played.endedAt).toBe(endedAt);
  });
});
