import { expect, it } from 'vitest';
import { maxTermAtAge } from './age-limits.ts';
import { DatagramFilter } from './datagram-filter.ts';
import type { Envelope } from './messages.ts';

const [self, other] = ['a', 'b'].map((slot) => ({ slot, generation: 1 })) as [Envelope['to'], Envelope['to']];
const address = { host: '10.0.0.1', port: 1 };
const members = [self, other].map((id) => ({ ...id, address, voter: true, admittedAtTerm: 0 }));
const AGE_MS = 3_600_000;

function received(changes: Partial<Envelope>): Envelope {
  return {
    from: other,
    to: self,
    sequence: 1,
    lamport: 1,
    version: 1,
    term: 1,
    leader: undefined,
    gossip: [],
    message: { kind: 'news' },
    ...changes,
  };
}

it.each<[string, (term: number) => Partial<Envelope>]>([
  ['term', (term) => ({ term })],
  ['leader term', (term) => ({ leader: { member: other, term, grant: 0, leaseMs: 0 } })],
  ['vote round', (round) => ({ message: { kind: 'vote', round } })],
])('rejects a %s that is too high for the age of the cluster', (_, changes) => {
  const filter = new DatagramFilter(self, { version: 1, members });
  const term = maxTermAtAge(AGE_MS);
  expect(filter.accept(received(changes(term)), AGE_MS)?.fresh).toBe(true);
  const tooHigh = received({ sequence: 2, ...changes(term + 1) });
  expect(filter.accept(tooHigh, AGE_MS)).toBeUndefined();
  expect(filter.dropped['too-far-ahead']).toBe(1);
  expect(filter.accept(tooHigh, AGE_MS + 60_000)?.fresh).toBe(true);
});
