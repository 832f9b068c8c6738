/** Invariants for votes, elections, terms and the lease. */
import { formatMachineId, type MachineId } from '@skep/contract';
import { formatActor } from '@skep/control-api';
import type { FleetMachine } from './fleet.ts';
import type { Invariant } from './invariant.ts';
import type { LeaderClaim } from './ring-datagrams.ts';

/** Identifies voters by slot and generation, so a second vote after a reboot is also a violation. */
export function oneVotePerTerm(): Invariant {
  const votes = new Map<string, string>();
  return {
    id: 'a voter votes once per term',
    onEvent(_world, { clusterUid, kind, slot, generation, data }) {
      // A candidate votes for itself. It reports this as `election-started`, once the vote is on disk.
      const isOwn = kind === 'election-started' && data.phase === 'vote';
      if (kind !== 'vote-granted' && !isOwn) return undefined;
      const voter = `${slot}@${generation}`;
      const candidate = kind === 'vote-granted' ? data.candidate : voter;
      const key = `${voter} in term ${data.term}`;
      const before = votes.get(`${clusterUid} ${key}`);
      votes.set(`${clusterUid} ${key}`, candidate);
      return before === undefined || before === candidate
        ? undefined
        : `${key} voted for ${before}, then for ${candidate}`;
    },
  };
}

/**
 * A member may vote only in terms after its `admittedAtTerm`. This check uses each member's first value.
 * Resizing the ring raises the value, and a valid earlier vote may be reported after the resize.
 */
export function votesAreAboveAdmission(): Invariant {
  const admitted = new Map<string, number>();
  return {
    id: 'a machine votes only in terms after its admission',
    onCommit(_world, change) {
      if (change.table !== 'ring' || change.after === undefined) return undefined;
      for (const member of change.after.members) {
        const name = `${change.uid} ${formatMachineId(member)}`;
        admitted.set(name, admitted.get(name) ?? member.admittedAtTerm);
      }
      return undefined;
    },
    onEvent(_world, { clusterUid, kind, slot, generation, data }) {
      if (kind !== 'vote-granted') return undefined;
      const admittedAtTerm = admitted.get(`${clusterUid} ${slot}@${generation}`);
      if (admittedAtTerm === undefined || data.term > admittedAtTerm) return undefined;
      return `${slot}@${generation} voted in term ${data.term}, but was admitted in term ${admittedAtTerm}`;
    },
  };
}

/**
 * Ignores winners that have been replaced. The control API may admit a successor without knowing its
 * predecessor's votes, so the successor can win the same term. This is safe because a replaced machine cannot
 * get the lease.
 */
export function oneElectedPerTerm(): Invariant {
  const elected = new Map<string, MachineId[]>();
  return {
    id: 'at most one leader is elected per term',
    onEvent(world, { clusterUid, kind, slot, generation, data }) {
      if (kind !== 'elected') return undefined;
      const winner = { slot, generation };
      const term = `${clusterUid} ${data.term}`;
      const others = (elected.get(term) ?? []).filter((other) => !isSame(other, winner));
      elected.set(term, [...others, winner]);
      const present = others.find(
        (other) => world.ledger.slots.get(other.slot)?.generation === other.generation,
      );
      if (present === undefined || world.ledger.uid !== clusterUid) return undefined;
      return `${formatMachineId(present)} and ${formatMachineId(winner)} were both elected in term ${data.term}`;
    },
  };
}

function isSame(one: MachineId, other: MachineId): boolean {
  return one.slot === other.slot && one.generation === other.generation;
}

/** Measures the lease with the simulator's clock, because the leader's clock may be wrong. */
export function leadersActWithinTheirLease(): Invariant {
  const endsMs = new Map<string, number>();
  return {
    id: 'a leader acts only while its lease is valid',
    onCommit(world, change) {
      if (change.table !== 'lease' || change.after === undefined) return undefined;
      const { term } = change.after;
      const holder = formatActor(change.after.holder);
      endsMs.set(`${change.uid} ${holder} in term ${term}`, world.nowMs + world.spec.leaseMs);
      return undefined;
    },
    onRedeploymentCall(world, { ref }, { slot, generation, term }) {
      const leader = `${formatMachineId(ref)} in term ${term}`;
      const endMs = endsMs.get(`${ref.clusterUid} ${leader}`);
      if (endMs !== undefined && world.nowMs < endMs) return undefined;
      const since =
        endMs === undefined ? 'it never had' : `expired ${Math.round(world.nowMs - endMs)} ms ago`;
      return `${leader} asked to replace ${slot}@${generation} under a lease that ${since}`;
    },
  };
}

/**
 * Tolerance for relayed leases. Datagrams carry the remaining lease time, so each hop adds its latency to the
 * expiry that the receiver computes.
 */
const RELAY_SLACK_MS = 2_000;

/**
 * Nodes relay the leader's remaining lease time to each other, and start no election until it has passed. If
 * relaying extended the lease, they could wait forever.
 *
 * A node cannot know how long a datagram took. It may therefore count the lease time from the datagram's arrival, if
 * the datagram comes from the lease holder or reports a newer grant.
 */
export function relayingNeverExtendsLeases(): Invariant {
  /** Expiry of each lease as announced by its holder, on the simulator's clock. */
  const endsMs = new Map<string, number>();
  /** By machine and lease: the newest grant received, and the latest expiry that the machine may report. */
  const heard = new Map<string, { grant: number; endMs: number }>();
  const keyOf = ({ name }: FleetMachine, { holder, term }: LeaderClaim) => `${name} ${holder} ${term}`;
  return {
    id: 'relaying a lease does not extend it',
    onLeaderClaimReceived(world, machine, claim) {
      const { grant, endMs } = heard.get(keyOf(machine, claim)) ?? { grant: -1, endMs: 0 };
      if (claim.from === claim.holder || claim.grant > grant)
        heard.set(keyOf(machine, claim), {
          grant: Math.max(grant, claim.grant),
          endMs: Math.max(endMs, world.nowMs + claim.leaseMs),
        });
      return undefined;
    },
    onLeaderClaim(world, machine, claim) {
      const { from, holder, term, leaseMs } = claim;
      const lease = `${machine.ref.clusterUid} ${holder} in term ${term}`;
      const endMs = endsMs.get(lease) ?? 0;
      if (from === holder) endsMs.set(lease, Math.max(endMs, world.nowMs + leaseMs));
      const overMs = world.nowMs + leaseMs - Math.max(endMs, heard.get(keyOf(machine, claim))?.endMs ?? 0);
      if (from === holder || leaseMs <= 0 || overMs <= RELAY_SLACK_MS) return undefined;
      return `${from} claims that the lease of ${holder} in term ${term} has ${leaseMs} ms left, ${Math.round(overMs)} ms too much`;
    },
  };
}

export function oneHolderPerTerm(): Invariant {
  const holders = new Map<string, string>();
  return {
    id: 'one lease holder per term',
    onCommit(_world, change) {
      if (change.table !== 'lease' || change.after === undefined) return undefined;
      const { term } = change.after;
      const holder = formatActor(change.after.holder);
      const before = holders.get(`${change.uid} ${term}`);
      holders.set(`${change.uid} ${term}`, holder);
      if (before !== undefined && before !== holder) {
        return `term ${term} was granted to ${before}, then to ${holder}`;
      }
      if (change.before !== undefined && change.before.term > term) {
        return `the lease went back from term ${change.before.term} to ${term}`;
      }
      return undefined;
    },
  };
}

export function oldTermsAreRefused(): Invariant {
  return {
    id: 'old terms are rejected',
    onRequest(world, request) {
      if (request.kind === 'report' || request.kind === 'join') return undefined;
      const { term: current = 0 } = world.ledger.lease ?? {};
      if (request.term >= current) return undefined;
      return ({ status, answer }) => {
        const accepted = request.kind === 'lease' ? answer?.granted === true : status < 300;
        if (!accepted) return undefined;
        return `a ${request.kind} request from ${formatMachineId(request.machine)} with term ${request.term} was accepted in term ${current}`;
      };
    },
  };
}
