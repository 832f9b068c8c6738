import type { ProgramState } from '@skep/contract';
import { parseMessageEntries } from '@skep/contract/study/message-log';
import { expect, it } from 'vitest';
import type { MachineContext } from '../ports/service.ts';
import { MessageLog } from './message-log.ts';

const NOW_MS = 1_800_000_000_000;

function open(messageClock = 'shared') {
  const events: { text: string; untilMs?: number; clockErrorMs: number }[] = [];
  const context = {
    config: { messageClock },
    host: { clock: { now: () => 50, wallTime: () => NOW_MS, setTimer: () => ({ cancel() {} }) } },
    client: () => ({ health: async () => ({ wallTimeMs: NOW_MS + 7_000 }) }),
    emit: ({ data }: { data: (typeof events)[number] }) => events.push(data),
  };
  const log = new MessageLog(context as unknown as MachineContext, new AbortController().signal);
  return { log, events, entries: () => events.flatMap(({ text }) => parseMessageEntries(text)) };
}

it('merges copies, and says that it is complete only in the last event', () => {
  const { log, events, entries } = open();
  for (let at = 0; at < 600; at++) log.take({ received: `an id ${at % 200}`, timeMs: NOW_MS - at });
  log.flushIfDue(1);
  expect(entries()).toHaveLength(200);
  expect(entries()[0]).toEqual({ kind: 'received', id: 'an id 0', copies: 3, atMs: NOW_MS - 400 });
  expect(events.map(({ untilMs }) => untilMs)).toEqual([undefined, undefined, undefined, NOW_MS]);
});

it('waits for the clock of the control API, and then converts its times', async () => {
  const { log, events, entries } = open('estimated');
  log.take({ sent: 7, timeMs: NOW_MS - 20 });
  log.flushIfDue(1);
  expect(events).toEqual([]);
  await new Promise(setImmediate);
  log.flushIfDue(1);
  expect(entries()).toMatchObject([{ id: '7', atMs: NOW_MS + 6_980 }]);
  expect(events).toMatchObject([{ untilMs: NOW_MS + 7_000, clockErrorMs: 1 }]);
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
])('refuses %j', (line, advice) => expect(open().log.take(line)).toContain(advice));
