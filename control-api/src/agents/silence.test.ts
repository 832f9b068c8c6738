import { describe, expect, it } from 'vitest';
import { reportOf, serving, T0 } from '../testing/serving-cluster.ts';
import { Liveness } from './liveness.ts';
import { Silence } from './silence.ts';

/**
 * Returns the silent slots of a cluster with three bootstrap nodes and `peers` peers. The first `reportingPeers` peers
 * and all bootstrap nodes except `hung` report at `reportedAtMs`. `change` applies to the last peer's machine.
 */
function silentOf(
  peers: number,
  reportingPeers: number,
  reportedAtMs: number,
  now: number,
  { change = {}, hung = '', spec = {} }: { change?: object; hung?: string; spec?: object } = {},
) {
  const record = serving(spec);
  const liveness = new Liveness();
  for (const name of ['bootstrap-1', 'bootstrap-2', 'bootstrap-3'] as const) {
    liveness.record('u', reportOf(name, 1, 'serving'), name === hung ? T0 : reportedAtMs);
  }
  const slot = record.slots.get('peer-1')!;
  const machine = record.machines.get('peer-1@1')!;
  for (let ordinal = 1; ordinal <= peers; ordinal++) {
    const name = `peer-${ordinal}` as const;
    record.apply({
      table: 'slots',
      id: name,
      value: record.slots.get(name) ?? { ...slot, slot: name, numberInGroup: ordinal },
    });
    record.apply({
      table: 'machines',
      id: `${name}@1`,
      value: { ...machine, slot: name, ...(ordinal === peers ? change : {}) },
    });
    const report = reportOf(name, 1, 'serving');
    liveness.record('u', report, T0);
    if (ordinal <= reportingPeers) liveness.record('u', report, reportedAtMs);
  }
  const silence = new Silence(liveness);
  const changed = silence.check(record, 0, now);
  expect(silence.check(record, 0, now)).toBe(false);
  expect(changed).toBe(silence.of(record).length > 0);
  return silence.of(record).map((each) => each.slot);
}

describe('silence detection', () => {
  const late = T0 + 8_001;
  const orphaned = T0 + 60_001;

  it('gives a stuck strategy the time to reach its limit', () => {
    const spec = { peers: 3, groups: { mine: { count: 1, strategy: 'mine.ts' } } };
    expect(silentOf(3, 1, late, late, { spec })).toEqual(['peer-2']);
    expect(silentOf(3, 1, late + 10_000, late + 10_000, { spec })).toEqual(['peer-2', 'peer-3']);
  });

  it.each([
    ['waits for the grace period plus two report intervals', 3, 2, T0 + 8_000, []],
    ['lists one silent peer of three', 3, 2, late, ['peer-3']],
    ['lists all peers if there are only three', 3, 0, late, ['peer-1', 'peer-2', 'peer-3']],
    ['lists two silent peers of four', 4, 2, late, ['peer-3', 'peer-4']],
    ['lists no peer if three of four are silent', 4, 1, late, []],
    ['does not list a silent majority before 60 s (orphanMs)', 4, 1, T0 + 60_000, []],
    ['lists a silent majority after 60 s (orphanMs)', 4, 1, orphaned, ['peer-2', 'peer-3', 'peer-4']],
  ] as const)('%s', (_, peers, reportingPeers, now, silent) => {
    expect(silentOf(peers, reportingPeers, now, now)).toEqual(silent);
  });

  it.each([
    ['is known to be dead', { state: 'dead' }],
    ['has not joined', { state: 'launching' }],
    ['could not be launched', { state: 'failed' }],
  ] as const)('ignores a machine that %s', (_, change) => {
    expect(silentOf(3, 2, late, late, { change })).toEqual([]);
  });

  it('lists a machine that hangs while stopping', () => {
    expect(silentOf(3, 2, late, late, { change: { state: 'stopping' } })).toEqual(['peer-3']);
  });

  it.each([
    ['is listed like a peer', 3, 3, late, ['bootstrap-3']],
    ['does not count towards a silent majority of peers', 4, 2, late, ['bootstrap-3', 'peer-3', 'peer-4']],
  ] as const)('a bootstrap node %s', (_, peers, reportingPeers, now, silent) => {
    expect(silentOf(peers, reportingPeers, now, now, { hung: 'bootstrap-3' })).toEqual(silent);
  });
});
