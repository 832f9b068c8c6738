/** The interface of a safety rule. invariants.ts lists the rules. */
import type { NewEvent } from '@skep/control-api';
import type { ClusterParts } from './cluster-parts.ts';
import type { FleetChange, FleetMachine } from './fleet.ts';
import type { RowChange } from './ledger.ts';
import type { PeerMessage } from './peer-wire.ts';
import type { LeaderClaim } from './ring-datagrams.ts';
import type { RedeploymentCall } from './watched-host.ts';
import type { AgentRequest, Exchange } from './wire.ts';

/** A description of a violation, or undefined if there is none. */
export type Finding = string | undefined;

export interface Invariant {
  readonly id: string;
  onCommit?(world: ClusterParts, change: RowChange): Finding;
  /** Called after the ledger has applied the event's commit. */
  onEvent?(world: ClusterParts, event: NewEvent): Finding;
  onFleet?(world: ClusterParts, machine: FleetMachine, change: FleetChange): Finding;
  /** Called when an agent's request arrives. May return a function that checks the response. */
  onRequest?(world: ClusterParts, request: AgentRequest): ((exchange: Exchange) => Finding) | undefined;
  /** Called when a machine sends a redeployment request. */
  onRedeploymentCall?(world: ClusterParts, machine: FleetMachine, call: RedeploymentCall): Finding;
  /** Called when a machine sends a ring datagram that names a leader. */
  onLeaderClaim?(world: ClusterParts, machine: FleetMachine, claim: LeaderClaim): Finding;
  /** Called when a machine receives a ring datagram that names a leader. */
  onLeaderClaimReceived?(world: ClusterParts, machine: FleetMachine, claim: LeaderClaim): Finding;
  /** Called when a machine sends or receives a choke or interest message, or loses a BitTorrent peer. */
  onPeerMessage?(world: ClusterParts, machine: FleetMachine, message: PeerMessage): Finding;
  /** Called periodically. */
  assert?(world: ClusterParts): Finding;
}
