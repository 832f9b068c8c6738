import { expect, it } from 'vitest';
import { LeaderTracker } from './leader-tracker.ts';

const member = { slot: 'bootstrap-1', generation: 1 };

it('relays the leader with its own term and remaining lease, until the lease expires', () => {
  const leaderTracker = new LeaderTracker();
  leaderTracker.setLeader(member);
  leaderTracker.recordLease(1_000, { member, term: 2, grant: 7, leaseMs: 4_000 }, true);
  expect(leaderTracker.toRelay(2_500)).toEqual({ member, term: 2, grant: 7, leaseMs: 2_500 });
  expect(leaderTracker.toRelay(5_000)).toBeUndefined();
});
