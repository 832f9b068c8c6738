/**
 * Invariants are rules that every cluster must satisfy at all times, under any fault. Each one observes store
 * commits, fleet changes or network traffic and reports violations. The simulator collects these inputs from
 * outside the components, so a faulty component cannot hide its behaviour.
 */
import type { NewEvent } from '@skep/control-api';
import { effectsAreStampedAfterTheirCauses } from './causality-invariant.ts';
import type { ClusterWorld } from './cluster-world.ts';
import type { FleetChange, FleetMachine } from './fleet.ts';
import {
  leadersActWithinTheirLease,
  oldTermsAreRefused,
  oneElectedPerTerm,
  oneHolderPerTerm,
  oneVotePerTerm,
  relayingNeverExtendsLeases,
  votesAreAboveAdmission,
} from './leadership-invariants.ts';
import type { RowChange } from './ledger.ts';
import {
  budgetsAreKept,
  completeMeansReplaced,
  everyMachineIsTracked,
  generationsGoOneByOne,
  oldClustersAreRefused,
  oldGenerationsAreRefused,
  oneCredentialPerMachine,
  oneMachinePerGeneration,
  oneMachinePerSlot,
  onlyTheDeadAreCalledDead,
  onlyTheDeadAreReplaced,
  ringAddressesAreTrue,
} from './machine-invariants.ts';
import type { PeerMessage } from './peer-wire.ts';
import type { LeaderClaim } from './ring-datagrams.ts';
import { theRingChangesStepByStep, votersChangeByAMajority } from './size-invariants.ts';
import { freeUploadSlotsAreGiven } from './upload-invariant.ts';
import type { RedeploymentCall } from './watched-host.ts';
import type { AgentRequest, Exchange } from './wire.ts';

/** A description of a violation, or undefined if there is none. */
export type Finding = string | undefined;

export interface Invariant {
  readonly id: string;
  onCommit?(world: ClusterWorld, change: RowChange): Finding;
  /** Called after the ledger has applied the event's commit. */
  onEvent?(world: ClusterWorld, event: NewEvent): Finding;
  onFleet?(world: ClusterWorld, machine: FleetMachine, change: FleetChange): Finding;
  /** Called when an agent's request arrives. May return a function that checks the response. */
  onRequest?(world: ClusterWorld, request: AgentRequest): ((exchange: Exchange) => Finding) | undefined;
  /** Called when a machine sends a redeployment request. */
  onRedeploymentCall?(world: ClusterWorld, machine: FleetMachine, call: RedeploymentCall): Finding;
  /** Called when a machine sends a ring datagram that names a leader. */
  onLeaderClaim?(world: ClusterWorld, machine: FleetMachine, claim: LeaderClaim): Finding;
  /** Called when a machine receives a ring datagram that names a leader. */
  onLeaderClaimReceived?(world: ClusterWorld, machine: FleetMachine, claim: LeaderClaim): Finding;
  /** Called when a machine sends or receives a choke or interest message, or loses a BitTorrent peer. */
  onPeerMessage?(world: ClusterWorld, machine: FleetMachine, message: PeerMessage): Finding;
  /** Called periodically. */
  assert?(world: ClusterWorld): Finding;
}

/** Creates the standard invariants. Some keep state, so each run needs its own set. */
export function safetyInvariants(): readonly Invariant[] {
  return [
    oneElectedPerTerm(),
    oneVotePerTerm(),
    votesAreAboveAdmission(),
    oneHolderPerTerm(),
    oldTermsAreRefused(),
    leadersActWithinTheirLease(),
    relayingNeverExtendsLeases(),
    oldGenerationsAreRefused(),
    generationsGoOneByOne(),
    oneMachinePerGeneration(),
    oneMachinePerSlot(),
    oneCredentialPerMachine(),
    onlyTheDeadAreCalledDead(),
    onlyTheDeadAreReplaced(),
    ringAddressesAreTrue(),
    budgetsAreKept(),
    everyMachineIsTracked(),
    effectsAreStampedAfterTheirCauses(),
    oldClustersAreRefused(),
    theRingChangesStepByStep(),
    votersChangeByAMajority(),
    completeMeansReplaced(),
    freeUploadSlotsAreGiven(),
  ];
}
