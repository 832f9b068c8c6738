import type { ClusterEvent } from '@skep/contract';
import { expect, it } from 'vitest';
import type { Journal } from '../ports/journal.ts';
import { readForPeople } from './event-stream.ts';

/** The journal has deleted its first 1,000 events. Every 700th event is a real one. */
const stored = Array.from({ length: 3_000 }, (_, at) => {
  const sequence = at + 1_001;
  return { sequence, kind: sequence % 700 === 0 ? 'program-ready' : 'workload-history' } as ClusterEvent;
});
const journal = {
  head: async () => ({ sequence: 4_000, lamport: 0 }),
  read: async (_: string, after: number, limit: number) =>
    stored.filter(({ sequence }) => sequence > after).slice(0, limit),
} as unknown as Journal;

it.each([
  [{ limit: 2 }, [2_800, 3_500]],
  [{ limit: 9 }, [1_400, 2_100, 2_800, 3_500]],
  [{ after: 0, limit: 2 }, [1_400, 2_100]],
  [{ after: 2_800, limit: 9 }, [3_500]],
])('the history of a workload does not crowd out other events (%o)', async (query, sequences) => {
  const events = await readForPeople(journal, 'uid', query);
  expect(events.map(({ sequence }) => sequence)).toEqual(sequences);
});
