import { expect, it } from 'vitest';
import { Allegiance } from './allegiance.ts';

const member = { slot: 'bootstrap-1', generation: 1 };

it('relays the leader with its own term and remaining lease, until the lease expires', () => {
  const allegiance = new Allegiance();
  allegiance.becomes(member);
  allegiance.recordLease(1_000, { member, term: 2, grant: 7, leaseMs: 4_000 }, true);
  expect(allegiance.toShow(2_500)).toEqual({ member, term: 2, grant: 7, leaseMs: 2_500 });
  expect(allegiance.toShow(5_000)).toBeUndefined();
});
