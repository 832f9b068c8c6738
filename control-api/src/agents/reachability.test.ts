import type { Report } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { serving } from '../testing/serving-cluster.ts';
import { Liveness } from './liveness.ts';
import { Reachability } from './reachability.ts';

const TICK_MS = 250;

/** Ticks from 0 to `untilMs` with reports at `reportsMs`. `stallMs` holds the start and end of a stall. */
function simulate(
  record: ClusterRecord,
  reportsMs: readonly number[],
  untilMs: number,
  stallMs: readonly number[] = [],
) {
  const liveness = new Liveness();
  const report = (slot: string, atMs: number) =>
    liveness.record(
      'u',
      { machine: { slot, generation: 1 }, attempt: 1, torrents: [], events: [] } as unknown as Report,
      atMs,
    );
  for (const slot of record.slots.keys()) report(slot, 0);
  const reachability = new Reachability(liveness, TICK_MS);
  reachability.start(0);
  let last = reachability.of(record, 0);
  const due = [...reportsMs];
  for (let now = TICK_MS; now <= untilMs; now += TICK_MS) {
    if (stallMs.length > 0 && now > stallMs[0]! && now < stallMs[1]!) continue;
    while (due[0] !== undefined && due[0] <= now) report('peer-1', due.shift()!);
    reachability.tick(now);
    last = reachability.of(record, now);
  }
  return last;
}

const everySecond = (fromMs: number, toMs: number) =>
  Array.from({ length: (toMs - fromMs) / 1_000 + 1 }, (_, index) => fromMs + index * 1_000);

describe('silence counts from', () => {
  it.each([
    ['startup, while reports arrive', everySecond(0, 30_000), 30_000, [], 0, 0],
    ['now, while no machine reports', everySecond(0, 10_000), 30_000, [], 0, 30_000],
    ['startup again, after 60 s (orphanMs) without reports', everySecond(0, 10_000), 70_250, [], 0, 0],
    ['now, if no report has arrived since startup', [], 30_000, [], 0, 30_000],
    [
      'the first report after a long gap',
      [...everySecond(0, 10_000), ...everySecond(25_000, 30_000)],
      30_000,
      [],
      25_000,
      25_000,
    ],
    ['the end of a stall', everySecond(0, 30_000), 30_000, [10_000, 20_000], 20_000, 20_000],
  ])('%s', (_, reportsMs, untilMs, stallMs, sinceMs, silenceSinceMs) => {
    expect(simulate(serving(), reportsMs, untilMs, stallMs)).toEqual({ sinceMs, silenceSinceMs });
  });

  it.each([150_000, 152_250])(
    '60 s after the ring fell silent, if only a peer reports, with gaps (%i)',
    (nowMs) => {
      const reportsMs = Array.from({ length: 51 }, (_, index) => 3_000 * index);
      expect(simulate(serving(), reportsMs, nowMs)).toEqual({ sinceMs: 60_000, silenceSinceMs: 60_000 });
    },
  );

  it('the end of a stall, even before the next tick', () => {
    const reachability = new Reachability(new Liveness(), TICK_MS);
    reachability.start(0);
    reachability.tick(TICK_MS);
    expect(reachability.of(serving(), 20_000).sinceMs).toBe(20_000);
  });

  it('startup, if the only machine stops reporting', () => {
    const record = serving({ bootstrap: 1, peers: 0 });
    for (const [key, machine] of [...record.machines]) {
      if (machine.slot !== 'bootstrap-1') record.apply({ table: 'machines', id: key, value: undefined });
    }
    expect(simulate(record, everySecond(0, 10_000), 30_000).silenceSinceMs).toBe(0);
  });
});
