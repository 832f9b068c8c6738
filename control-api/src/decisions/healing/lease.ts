/**
 * Grants the lease. Acquiring it requires a higher term than any granted before, so each term has at most one
 * holder even if elections disagree. Expiry does not affect acquiring. It only limits how long the holder may
 * request redeployments, and determines when the watchdog may act.
 */
import { formatMachineId, type LeaseAnswer, type LeaseRequest } from '@skep/contract';
import { maxTermAtAge } from '@skep/p2p-core/ring';
import { isSameHolder, machineActor } from '../state/actor.ts';
import { type ClusterState, type Decision, put, refuse } from '../state/decision.ts';
import type { LeaseRow } from '../state/rows.ts';

export function isHeld(lease: LeaseRow, now: number): boolean {
  return lease.term > 0 && now < lease.untilMs;
}

/** `request.holder` must be the caller. */
export function decideLease(state: ClusterState, request: LeaseRequest, now: number): Decision<LeaseAnswer> {
  const { about, lease } = state;
  const { slot, generation } = request.holder;
  const holder = machineActor(request.holder);
  const name = formatMachineId(request.holder);
  const row = state.slots.get(slot);
  if (row?.role !== 'bootstrap') {
    const detail = `${slot} is not a bootstrap node, so it cannot hold the lease`;
    return { ...refuse('forbidden', detail), isFinal: true };
  }
  if (row.generation !== generation) {
    return refuse(
      'generation-over',
      `${name} has been replaced: ${slot} is in generation ${row.generation}`,
      row.generation,
    );
  }
  if (about.state === 'deleting') {
    return refuse('cluster-deleting', `${about.name} is being deleted, so no lease is granted`);
  }
  const member = state.ring.members.find((candidate) => candidate.slot === slot);
  if (member === undefined) return refuse('forbidden', `${name} is no longer a member of the ring`);
  const own = lease.term === request.term && isSameHolder(lease.holder, holder);
  // Reject impossibly high terms. A term near the maximum would leave no room for later elections.
  const isPossible = request.term <= maxTermAtAge(now - about.createdAtMs);
  const higher = request.action === 'acquire' && request.term > lease.term && isPossible && member.voter;
  if (!own && !higher) {
    return {
      answer: { granted: false, term: lease.term },
      events:
        request.action === 'acquire'
          ? [{ kind: 'lease-refused', slot, generation, data: { term: request.term, current: lease.term } }]
          : [],
    };
  }
  // If the holder acquires its own term again, it missed the response. Treat this as a renewal.
  const { leaseMs } = about.spec;
  return {
    answer: { granted: true, term: request.term, durationMs: leaseMs },
    changes: [put.lease({ term: request.term, holder, untilMs: now + leaseMs })],
    // Replacing a bootstrap machine changes the ring, so this guard fails if the holder was just replaced.
    guards: ['ring', 'about'],
    events: own ? [] : [{ kind: 'lease-granted', slot, generation, data: { term: request.term } }],
  };
}
