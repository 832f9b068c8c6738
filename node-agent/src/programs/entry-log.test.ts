import type { ProgramState } from '@skep/contract';
import { parseEntries } from '@skep/contract/study/entry-log';
import { expect, it, vi } from 'vitest';
import type { MachineContext } from '../ports/service.ts';
import { EntryLog } from './entry-log.ts';

const NOW_MS = 1_800_000_000_000;

/** The control API's clock is `aheadMs` ahead. A probe takes `thereMs` to reach it, and `backMs` to return. */
function open(
  clock = 'shared',
  { aheadMs = 7_000, thereMs = 0, backMs = 0, hasMessages = true, room = 1_000 } = {},
) {
  let nowMs = -thereMs - backMs;
  const controlTime = async () => {
    nowMs += thereMs + backMs;
    return NOW_MS + nowMs - backMs + aheadMs;
  };
  const events: { text: string; untilMs?: number; clockErrorMs: number }[] = [];
  const context = {
    config: { entryLog: { clock, hasMessages, observationsPerSecond: 100 } },
    roomForEvents: () => room,
    host: {
      clock: { now: () => 50 + nowMs, wallTime: () => NOW_MS + nowMs, setTimer: () => ({ cancel() {} }) },
    },
    controlTime,
    emit: ({ data }: { data: (typeof events)[number] }) => events.push(data),
  };
  const onBuffered = vi.fn();
  const log = new EntryLog(context as unknown as MachineContext, new AbortController().signal, onBuffered);
  const wait = (ms: number) => {
    nowMs += ms;
  };
  return { log, events, onBuffered, wait, entries: () => events.flatMap(({ text }) => parseEntries(text)) };
}

it('merges copies, and says that it is complete only in the last event', () => {
  const { log, events, entries } = open();
  for (let at = 0; at < 600; at++) log.takeMessage({ received: `an id ${at % 200}`, timeMs: NOW_MS - at });
  log.flushIfDue(1);
  expect(entries()).toHaveLength(200);
  expect(entries()[0]).toEqual({ kind: 'received', id: 'an id 0', copies: 3, atMs: NOW_MS - 400 });
  expect(events.map(({ untilMs }) => untilMs)).toEqual([undefined, undefined, undefined, NOW_MS]);
});

it('waits for the clock of the control API, and then converts its times', async () => {
  const { log, events, entries } = open('estimated');
  log.takeMessage({ sent: 7, timeMs: NOW_MS - 20 });
  log.flushIfDue(1);
  expect(events).toEqual([]);
  await new Promise(setImmediate);
  log.flushIfDue(1);
  expect(entries()).toMatchObject([{ id: '7', atMs: NOW_MS + 6_979 }]);
  expect(events).toMatchObject([{ untilMs: NOW_MS + 6_999, clockErrorMs: 2 }]);
});

it.each([
  ['leaves a good clock alone if requests are slow', { aheadMs: 0, thereMs: 200, backMs: 2 }, 0],
  ['leaves a good clock alone if answers are slow', { aheadMs: 0, thereMs: 2, backMs: 200 }, 0],
  ['corrects a clock that is 2 s behind', { aheadMs: 2_000, thereMs: 4, backMs: 4 }, 1_995],
  ['corrects a clock that is 2 s ahead', { aheadMs: -2_000, thereMs: 4, backMs: 4 }, -1_995],
  ['corrects only the proven part', { aheadMs: 150, thereMs: 0, backMs: 100 }, 49],
])('%s, and states an error that covers the true time', async (_, probe, correctionMs) => {
  const { log, events, entries } = open('estimated', probe);
  await new Promise(setImmediate);
  log.takeMessage({ sent: 7, timeMs: NOW_MS });
  log.flushIfDue(1);
  expect(entries()).toMatchObject([{ atMs: NOW_MS + correctionMs }]);
  expect(events[0]!.clockErrorMs).toBeGreaterThanOrEqual(Math.abs(probe.aheadMs - correctionMs));
});

it.each([
  ['starting ready exited', 'up'],
  ['ready failed', 'up'],
  ['ready paused ready', 'up down up'],
  ['ready restarting starting', 'up down'],
  ['starting failed', ''],
])('turns the states "%s" into "%s"', (states, changes) => {
  const { log, entries } = open();
  for (const state of states.split(' ')) log.follow(state as ProgramState);
  expect(
    entries()
      .map(({ kind }) => kind)
      .join(' '),
  ).toBe(changes);
});

it.each([
  [{ sent: 'x'.repeat(129) }, '128'],
  [{ sent: 'a\nb' }, 'printable'],
  [{ received: 'a', from: 'b' }, 'no other field'],
  [{ sent: 'a', timeMs: NOW_MS / 1_000 }, 'milliseconds'],
])('refuses %j', (line, advice) => expect(open().log.takeMessage(line)).toContain(advice));

it('sends nothing for a program without messages and observations', () => {
  const { log, events } = open('estimated', { hasMessages: false });
  log.follow('ready');
  log.flushIfDue(1);
  expect(events).toEqual([]);
});

it('keeps each observation up to its limit, and counts the others', () => {
  const { log, entries } = open('shared', { hasMessages: false });
  for (let at = 0; at < 2_500; at++) log.takeObservation('delayMs', at / 4);
  log.flushIfDue(10);
  expect(entries()).toHaveLength(2_001);
  expect(entries()[1]).toEqual({ kind: 'observed', name: 'delayMs', value: 0.25, atMs: NOW_MS });
  expect(entries().at(-1)).toEqual({ kind: 'dropped', name: 'delayMs', value: 500, atMs: NOW_MS });
});

it('counts observations instead of losing events while the control API is behind', () => {
  const { log, entries } = open('shared', { hasMessages: false, room: 401 });
  for (let at = 0; at < 100; at++) log.takeObservation('delayMs', 1);
  log.flushIfDue(1);
  expect(entries().at(-1)).toMatchObject({ kind: 'dropped', value: 80 });
});

it.each([
  ['notices lines from long before its last flush', 1_000, true],
  ['accepts lines that are a little late', 300, false],
])('%s', (_, ageMs, isBuffered) => {
  const { log, onBuffered, wait } = open();
  log.flushIfDue(1);
  wait(100);
  for (let at = 0; at < 10; at++) log.takeMessage({ received: at, timeMs: NOW_MS - ageMs });
  expect(onBuffered.mock.calls.length > 0).toBe(isBuffered);
});
