/**
 * The watchdog heals a cluster whose ring cannot elect a leader. It takes the lease with a new term and
 * requests redeployments like any leader.
 *
 * If confirmed deaths (exits that the launcher saw) leave no majority of voters, it acts as soon as the lease
 * expires or its holder is confirmed dead. Taking an unexpired lease is safe: even if the holder were alive,
 * its term would be outdated and its requests rejected.
 * A cluster of programs may have no ring at all. The watchdog then replaces its dead and silent machines.
 *
 * Otherwise it waits for `watchdogMs` without a leader. Unlike a leader, it cannot ask other members to
 * confirm a silence. So it replaces silent bootstrap nodes in only two cases:
 * - The silent and the dead voters together leave no majority.
 * - There has been no leader for twice `watchdogMs`, for example because members cannot reach each other.
 */

import { clusterKindOf, formatMachineId } from '@skep/contract';
import { type Change, type ClusterState, currentMachine, type Decided, put } from '../state/decision.ts';
import { policyOf } from '../state/groups.ts';
import { wantsMachine } from '../state/intent.ts';
import { isHeld } from './lease.ts';

export interface WatchdogOrder {
  readonly term: number;
  readonly victims: readonly {
    readonly slot: string;
    readonly generation: number;
    readonly reason: string;
  }[];
}

/**
 * Answers with the machines to replace, if any.
 * - `silent`: slots that have been silent for longer than a tolerated pause.
 * - `sinceMs`: when this control API became reachable or last saw a node lead, whichever is later.
 */
export function decideWatchdog(
  state: ClusterState,
  silent: ReadonlySet<string>,
  sinceMs: number,
  now: number,
): Decided<WatchdogOrder | undefined> {
  const nothing = { answer: undefined };
  const { about, lease } = state;
  if (about.state === 'deleting') return nothing;
  const renewing = lease.holder?.kind === 'watchdog' && isHeld(lease, now);
  const provenLeaderless = !lostVoters(state).canElect && (!isHeld(lease, now) || isHolderDead(state));
  if (!renewing && !provenLeaderless && isHeld(lease, now)) return nothing;
  const leaderlessMs = now - (renewing ? sinceMs : Math.max(lease.untilMs, sinceMs));
  if (!renewing && !provenLeaderless && leaderlessMs < about.spec.watchdogMs) return nothing;
  const victims = victimsOf(state, silent, leaderlessMs >= 2 * about.spec.watchdogMs);
  if (victims.length === 0) return nothing;
  const term = renewing ? lease.term : lease.term + 1;
  const taken: Change = put.lease({ term, holder: { kind: 'watchdog' }, untilMs: now + about.spec.leaseMs });
  const isNews = !renewing && clusterKindOf(about.spec).electsLeader;
  return {
    answer: { term, victims },
    changes: [taken],
    guards: ['about'],
    events: isNews ? [{ kind: 'lease-granted', data: { term, holder: 'watchdog' } }] : [],
  };
}

function victimsOf(
  state: ClusterState,
  silent: ReadonlySet<string>,
  isElectionStuck: boolean,
): WatchdogOrder['victims'] {
  const lostMajority = !lostVoters(state, silent).canElect;
  const { electsLeader } = clusterKindOf(state.about.spec);
  const why = lostMajority
    ? 'silent, with a majority of the ring dead or silent'
    : 'silent, and the ring has not elected a leader';
  return [...state.slots.values()]
    .filter((row) => {
      const { slot, role } = row;
      if (!wantsMachine(row) || !policyOf(state, row).heals) return false;
      const silenceCounts = !electsLeader || (role === 'bootstrap' && (lostMajority || isElectionStuck));
      return isDead(state, slot) || (silenceCounts && silent.has(slot));
    })
    .map((row) => ({
      slot: row.slot,
      generation: row.generation,
      reason: currentMachine(state, row).reason ?? (electsLeader ? why : 'silent'),
    }));
}

/** Counts the voters that are confirmed dead or in `silent`, and checks whether the rest form a majority. */
export function lostVoters(
  state: ClusterState,
  silent: ReadonlySet<string> = new Set(),
): { readonly lost: number; readonly canElect: boolean } {
  const voters = state.ring.members.filter((member) => member.voter);
  const lost = voters.filter(({ slot }) => isDead(state, slot) || silent.has(slot)).length;
  return { lost, canElect: (voters.length - lost) * 2 > voters.length };
}

function isDead(state: ClusterState, slot: string): boolean {
  const row = state.slots.get(slot);
  return row !== undefined && currentMachine(state, row).state === 'dead';
}

function isHolderDead({ lease, machines }: ClusterState): boolean {
  if (lease.holder?.kind !== 'machine') return false;
  const machine = machines.get(formatMachineId(lease.holder));
  return machine !== undefined && (machine.state === 'dead' || machine.gone);
}
