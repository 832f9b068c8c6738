import { MAX_STARTING, numberOf } from '@skep/contract';
import { expect, it } from 'vitest';
import { commitLimits } from '../../ports/store.ts';
import type { NodeRecord, UpdateRow } from './rows.ts';
import { enter, inPhase, pack, recordOf, recordsOf, watched, withRecords } from './update-records.ts';

const rowWith = (records: readonly NodeRecord[]): UpdateRow => ({
  id: 1,
  state: 'running',
  startedAtMs: 0,
  changedAtMs: 0,
  takesOutdated: true,
  firstGroups: [],
  warnings: [],
  nodes: pack(records),
});

it('keeps the facts of a node through its phases, and the order in which nodes have entered a phase', () => {
  let update = rowWith([
    { slot: 'db-1', phase: 'to-remove' },
    { slot: 'db-2', phase: 'to-remove', killed: [1] },
  ]);
  for (const slot of ['db-2', 'db-1'])
    update = withRecords(update, [enter(recordOf(update, slot), { slot, phase: 'removed', group: 'db' })]);
  update = withRecords(update, [{ ...recordOf(update, 'db-2'), inRemovalBatch: true }]);
  expect(inPhase(recordsOf(update), 'removed')).toStrictEqual([
    { slot: 'db-2', phase: 'removed', group: 'db', killed: [1], inRemovalBatch: true },
    { slot: 'db-1', phase: 'removed', group: 'db' },
  ]);
  expect(recordOf(update, 'db-3')).toEqual({ slot: 'db-3', phase: 'idle' });
});

it('fits an update of 10,000 nodes into one row, also if it watches as many as it can', () => {
  const nowMs = Date.UTC(2030, 0);
  const recordFor = (slot: string): NodeRecord => {
    const number = numberOf(slot);
    const generation = 1 + (number % 20);
    const facts = { ...(number % 3 === 0 && { notReady: true as const }), isServer: true as const };
    if (number > 2 * MAX_STARTING)
      return enter(facts, { slot, phase: number > 5_000 ? 'pending' : 'done', generation });
    const signsOfLife = { earlierFailures: 2, programStarts: 2, readySinceMs: nowMs + number };
    return enter(facts, {
      ...watched({ slot, generation }, nowMs + number),
      ...signsOfLife,
      isRestart: true,
    });
  };
  const slots = Array.from({ length: 10_000 }, (_, index) => `storage-${index + 1}`);
  expect(JSON.stringify(rowWith(slots.map(recordFor))).length).toBeLessThan(commitLimits.valueBytes);
});
