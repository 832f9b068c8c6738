import type { Fault, JournalEvent } from '@skep/contract';
import { expect, it } from 'vitest';
import { FaultLog } from './fault-log.ts';

type Step = (log: FaultLog) => void;
const inject =
  (atMs: number, kind: string, forMs?: number, nodes = ['app-1']): Step =>
  (log) => {
    log.begin({ kind, nodes, forMs } as Fault, [], atMs).id = String(log.all.length);
  };
const event =
  (atMs: number, kind: string, data = {}): Step =>
  (log) =>
    log.takeEvent({ kind, slot: 'app-1', data } as JournalEvent, atMs);

it.each<[string, Step[], number[]]>([
  ['as planned', [inject(1, 'crash', 20)], [21]],
  ['when its program comes back late', [inject(1, 'crash', 20), event(25, 'program-started')], [25]],
  ['with a restart', [inject(1, 'crash', 20), inject(3, 'restart'), event(4, 'program-started')], [3, 3]],
  ['with a crash, if it is a pause', [inject(1, 'pause', 20), inject(3, 'crash', 2)], [3, 5]],
  [
    'when it is cancelled',
    [inject(1, 'partition', 20), event(3, 'fault-ended', { fault: '1', cancelled: true })],
    [3],
  ],
  ['when its node leaves', [inject(1, 'partition', 20), (log) => log.trackDeparture('app-1', 3)], [3]],
  [
    'not while it holds another node',
    [inject(1, 'crash', 20, ['app-1', 'app-2']), inject(3, 'restart')],
    [21, 3],
  ],
  ['not with a restart, if it is a partition', [inject(1, 'partition', 20), inject(3, 'restart')], [21, 3]],
  ['not with a shorter crash', [inject(1, 'crash', 20), inject(3, 'crash', 2)], [21, 5]],
  [
    'not with the return from an earlier fault',
    [inject(1, 'crash', 2), inject(3, 'crash', 9), event(4, 'program-started')],
    [3, 12],
  ],
])('a fault ends %s', (_, steps, ends) => {
  const log = new FaultLog();
  for (const step of steps) step(log);
  expect(log.records().map(({ atMs, forMs }) => atMs + forMs)).toEqual(ends);
  expect(log.lastEndMs).toBe(Math.max(...ends));
});

it.each([
  ['crash', 5_000, 4_000],
  ['crash', 1_200, undefined],
  ['stop', 5_000, undefined],
])('says if a %s that hit its program at %d ms was late', (kind, atMs, lateMs) => {
  const log = new FaultLog();
  for (const step of [inject(1_000, kind, 2_000), event(atMs, 'program-stopped')]) step(log);
  expect(log.records()[0]!.lateMs).toBe(lateMs);
});
