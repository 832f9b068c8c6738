/** The inputs, outputs and status of `RingMachine`. */
import type { Address } from '@skep/host';
import type { RingConfiguration } from './configuration.ts';
import type { PersistOutput } from './election/ballot.ts';
import type { ElectionRole } from './election/election.ts';
import type { LeadershipOutput, LeaseAnswer } from './election/leadership.ts';
import type { RingEvent } from './events.ts';
import type { RedeploymentAnswer, RedeploymentRequest, SlotDeath } from './healer.ts';
import type { MemberId, MemberState } from './member.ts';
import type { DropReason, Envelope } from './messages.ts';

export type RingInput =
  /** Send this input at `nextDueMs`. */
  | { readonly type: 'wake' }
  /** An authenticated datagram. */
  | { readonly type: 'received'; readonly envelope: Envelope }
  | { readonly type: 'persisted'; readonly seq: number }
  | { readonly type: 'persist-failed'; readonly seq: number; readonly detail: string }
  /** `answer` is undefined if the control API was unreachable. */
  | { readonly type: 'lease-answered'; readonly request: number; readonly answer: LeaseAnswer | undefined }
  | {
      readonly type: 'redeployment-answered';
      readonly request: number;
      readonly answer: RedeploymentAnswer | undefined;
    }
  | { readonly type: 'connection-refused'; readonly member: MemberId; readonly startedMs: number }
  | { readonly type: 'death-observed'; readonly member: MemberId; readonly evidence: string }
  /** All machines that the control API currently considers dead or silent. */
  | { readonly type: 'slot-deaths'; readonly deaths: readonly SlotDeath[] }
  | { readonly type: 'authority-reachable'; readonly reachable: boolean }
  | { readonly type: 'configure'; readonly configuration: RingConfiguration }
  /** Pings every other member immediately. */
  | { readonly type: 'ping-all' }
  | { readonly type: 'leave' };

export type RingOutput =
  | { readonly type: 'send'; readonly address: Address; readonly envelope: Envelope }
  | { readonly type: 'connect'; readonly member: MemberId; readonly address: Address }
  | PersistOutput
  | Extract<LeadershipOutput, { type: 'lease' }>
  | { readonly type: 'redeploy'; readonly request: number; readonly redeployment: RedeploymentRequest }
  /** The node has finished leaving the ring. */
  | { readonly type: 'gone' }
  | { readonly type: 'event'; readonly event: RingEvent };

export interface RingMemberStatus {
  readonly member: MemberId;
  readonly state: MemberState;
  readonly incarnation: number;
  /**
   * When the member last responded to a ping from this node, on the host's monotonic clock. Undefined if
   * never.
   */
  readonly lastAnswerMs: number | undefined;
}

export interface RingStatus {
  readonly self: MemberId;
  readonly term: number;
  readonly role: ElectionRole;
  readonly leader: MemberId | undefined;
  /** True if this node is the leader and its lease is valid. */
  readonly leading: boolean;
  readonly configurationVersion: number;
  /** The other members, in ring order. */
  readonly members: readonly RingMemberStatus[];
  readonly lamport: number;
  /** Number of dropped datagrams, by reason. */
  readonly dropped: Readonly<Record<DropCause, number>>;
}

/** `too-far-ahead` means that the datagram's term is implausibly high for the cluster's age. */
export type DropCause =
  | DropReason
  | 'unknown-member'
  | 'old-generation'
  | 'not-for-us'
  | 'replayed'
  | 'too-far-ahead';
