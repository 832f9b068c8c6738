/**
 * The ring's failure detector: SWIM (Das, Gupta, Motivala 2002) with the Lifeguard extensions (Dadgar,
 * Phillips, Currey 2018). It is a pure state machine that takes the time and returns actions.
 *
 * A member becomes suspect when it answers neither direct nor indirect probes. Every message to a suspect
 * includes the suspicion, so that it can refute it with a higher incarnation. A member is declared dead by:
 * - Silence: it was silent for the whole grace period, and this node's own probes failed too. The wait is
 *   longer if other members do not confirm the suspicion.
 * - Evidence, such as a refused TCP connection. Evidence takes effect and is gossiped immediately.
 *
 * The detector also allows for faults of this node:
 * - A late wake-up means that this node was paused. The pause does not count as silence of other members.
 * - If all of its probes fail, it increases its timeouts.
 * - If it receives no messages and holds no lease, it declares no deaths by silence.
 *
 * A member that no node has seen is assumed to be starting, until the control API reports that it has joined.
 */

import { type Address, ceilLog2, type Random } from '@skep/host';
import { type RingConfiguration, successorsOf } from '../configuration.ts';
import { type Claim, formatMember, type MemberId, outranks, type Standing, sameMember } from '../member.ts';
import { claimBytes, GOSSIP_BYTES, type RingMessage } from '../messages.ts';
import type { RingTiming } from '../timing.ts';
import { AntiEntropy } from './anti-entropy.ts';
import { Dissemination } from './dissemination.ts';
import {
  advanceFinalCheck,
  finalCheckDueMs,
  finalCheckFailed,
  silenceStartMs,
  verdictMs,
} from './final-check.ts';
import { clearSuspicion, discountPause, isUp, newPeer, type Peer, recordContact } from './peer.ts';
import { Prober } from './prober.ts';
import type { RoundTrips } from './round-trips.ts';
import { newSuspicion } from './suspicion.ts';

export type DetectorOutput =
  /** If `claims` is set, it replaces the usual gossip. */
  | {
      readonly type: 'send';
      readonly to: MemberId;
      readonly message: RingMessage;
      readonly claims?: readonly Claim[] | undefined;
    }
  | { readonly type: 'connect'; readonly member: MemberId; readonly address: Address }
  | StandingChange;

export interface StandingChange {
  readonly type: 'changed';
  readonly member: MemberId;
  readonly incarnation: number;
  readonly standing: Standing;
  /** For `silent` only: the number of accusers after the first. `silentMs` is the length of the silence. */
  readonly confirmations?: number;
  readonly silentMs?: number;
}

export interface DetectorOptions {
  readonly self: MemberId;
  readonly configuration: RingConfiguration;
  readonly timing: RingTiming;
  /** Whether to open a TCP connection to an unresponsive member. A refusal is evidence of death. */
  readonly connectForEvidence: boolean;
}

/** A dead member that the leader should redeploy. */
export interface Death {
  readonly member: MemberId;
  readonly cause: 'evidence' | 'silence';
  /** How long the member has been silent. Set only if the cause is `silence`. */
  readonly silentMs?: number;
}

/** A claim is sent this many times, multiplied by log2 of the ring's size. SWIM calls this factor lambda. */
const RETRANSMIT_FACTOR = 3;
/** Number of members to notify immediately of a death by evidence. The others learn of it through gossip. */
const DEATH_FANOUT = 3;
const nothing: readonly DetectorOutput[] = [];
const noDeaths: readonly Death[] = [];
const noClaims: readonly Claim[] = [];

export class Detector {
  readonly #self: MemberId;
  readonly #timing: RingTiming;
  readonly #connectForEvidence: boolean;
  readonly #prober: Prober;
  readonly #gossipQueue: Dissemination;
  readonly #antiEntropy: AntiEntropy;
  /** Keyed by slot. */
  #peers = new Map<string, Peer>();
  /** The peers that are suspect, silent or dead. */
  readonly #unhealthy = new Set<Peer>();
  #incarnation = 0;
  /** When this node last emitted an event for refuting a claim about itself. */
  #refutedMs = Number.NEGATIVE_INFINITY;
  #left = false;
  /** True while this node holds the lease. The lease proves that it is not isolated. */
  #acting = false;
  #heardMs = Number.NEGATIVE_INFINITY;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #mustAnnounceDeath = false;
  #outputs: DetectorOutput[] = [];

  constructor({ random }: { readonly random: Random }, options: DetectorOptions) {
    this.#self = options.self;
    this.#timing = options.timing;
    this.#connectForEvidence = options.connectForEvidence;
    this.#gossipQueue = new Dissemination({
      copies: () => RETRANSMIT_FACTOR * ceilLog2(this.#peers.size + 2),
    });
    const listener = {
      send: (to: MemberId, message: RingMessage) => this.#send(to, message),
      unanswered: (now: number, peer: Peer, sinceMs: number) => this.#unanswered(now, peer, sinceMs),
      failed: (now: number, peer: Peer) => this.#failed(now, peer),
    };
    this.#antiEntropy = new AntiEntropy(
      {
        random,
        claims: (now) => this.#allClaims(now),
        partner: () => this.#prober.pickRandom(1)[0]?.id,
        send: (to, message, claims) => this.#send(to, message, claims),
      },
      options.timing,
    );
    this.#prober = new Prober({ random, listener }, options.timing);
    this.configure(options.configuration);
  }

  get roundTrips(): RoundTrips {
    return this.#prober.roundTrips;
  }

  /** Adopts the members of `configuration`. Members whose generation is unchanged keep their state. */
  configure(configuration: RingConfiguration): void {
    const peers = new Map<string, Peer>();
    for (const member of successorsOf(configuration, this.#self)) {
      const held = this.#peer(member);
      if (held !== undefined) held.address = member.address;
      peers.set(member.slot, held ?? newPeer(member));
    }
    for (const [slot, peer] of this.#peers) {
      if (peers.get(slot) === peer) continue;
      this.#unhealthy.delete(peer);
      this.#gossipQueue.forget(peer.id);
    }
    this.#peers = peers;
    this.#prober.configure([...peers.values()]);
  }

  /** When to call `wake` next. */
  nextDueMs(): number {
    if (this.#left) return Number.POSITIVE_INFINITY;
    let dueMs = Math.min(this.#prober.nextDueMs(), this.#antiEntropy.nextDueMs);
    for (const peer of this.#unhealthy) {
      if (peer.standing === 'dead') continue;
      const judgeMs = verdictMs(peer, this.#prober.healthPenalty);
      // If the time to declare the member dead has already passed, no timer is needed. The decision is then
      // waiting for a message or for a probe to time out.
      if (peer.standing === 'suspect' && judgeMs > this.#checkedMs) dueMs = Math.min(dueMs, judgeMs);
      if (this.#acting) dueMs = Math.min(dueMs, finalCheckDueMs(peer));
    }
    return dueMs;
  }

  /** `acting` is true if this node is the leader and its lease is valid. */
  wake(now: number, acting: boolean): readonly DetectorOutput[] {
    if (this.#left) return nothing;
    this.#acting = acting;
    this.#prober.wake(now);
    this.#checkTimeouts(now);
    if (this.#acting) this.#advanceFinalCheck(now);
    this.#antiEntropy.wake(now);
    return this.#take();
  }

  /**
   * Handles a pause of this node: subtracts it from every member's silence and announces that this node is
   * alive.
   */
  handlePause(now: number, pausedMs: number): readonly DetectorOutput[] {
    if (this.#left) return nothing;
    this.#prober.handlePause(now, pausedMs);
    for (const peer of this.#peers.values()) {
      discountPause(peer, now, pausedMs);
    }
    this.#incarnation += 1;
    this.#gossipQueue.put(now, this.#ownClaim());
    this.#sendGossip(this.#prober.pickRandom(ceilLog2(this.#peers.size + 1) + 2));
    return this.#take();
  }

  /** Records an authenticated message from `from` and merges its gossip. Call this before `receive`. */
  receiveGossip(now: number, from: MemberId, claims: readonly Claim[]): readonly DetectorOutput[] {
    const peer = this.#peer(from);
    if (peer !== undefined) {
      if (this.#heardMs === Number.NEGATIVE_INFINITY) this.#antiEntropy.begin(now, peer.id);
      this.#heardMs = now;
      recordContact(peer, now);
    }
    for (const claim of claims) this.#merge(now, claim);
    return this.#take();
  }

  receive(now: number, from: MemberId, message: RingMessage): readonly DetectorOutput[] {
    if (this.#left) return nothing;
    const peer = this.#peer(from);
    switch (message.kind) {
      case 'ping':
        this.#send(from, { kind: 'ack', seq: message.seq });
        break;
      case 'ack':
        if (peer === undefined) break;
        peer.lastAnswerMs = now;
        this.#prober.acknowledged(now, peer, message.seq);
        break;
      case 'ping-request': {
        const target = this.#peer(message.member);
        if (target !== undefined) this.#prober.relay(now, from, message.seq, target);
        break;
      }
      case 'vouch': {
        const target = this.#peer(message.member);
        if (target !== undefined && this.#prober.vouched(target, message.seq)) recordContact(target, now);
        break;
      }
      case 'sync':
      case 'sync-page':
        this.#antiEntropy.receive(now, from, message);
        break;
    }
    return this.#take();
  }

  /**
   * Records evidence that `member` has died. For a refused connection, pass the start of the attempt as
   * `startedMs`. The refusal is then ignored if the member has never been seen, or has been seen since that
   * time.
   */
  observeDeath(now: number, member: MemberId, startedMs?: number): readonly DetectorOutput[] {
    const peer = this.#peer(member);
    if (peer === undefined || peer.standing === 'dead' || peer.standing === 'left') return nothing;
    if (startedMs !== undefined && (!peer.known || peer.lastHeardMs >= startedMs)) return nothing;
    peer.known = true;
    this.#change(now, peer, peer.incarnation, 'dead');
    return this.#take();
  }

  /** Marks `member` as started, so that it can be suspected even if it has never sent a message. */
  hasStarted(member: MemberId): void {
    const peer = this.#peer(member);
    if (peer !== undefined) peer.known = true;
  }

  /**
   * Pings every other member, in addition to the regular probes. `members` reports the time of each response.
   */
  pingAll(): readonly DetectorOutput[] {
    if (this.#left) return nothing;
    for (const peer of this.#peers.values()) this.#prober.pingOnce(peer);
    return this.#take();
  }

  /** Sends the current leader and pending gossip to all live members immediately. */
  broadcast(): readonly DetectorOutput[] {
    // Include members that have left: a departing leader waits to learn of its successor.
    this.#sendGossip([...this.#peers.values()].filter((peer) => isUp(peer) || peer.standing === 'left'));
    return this.#take();
  }

  /** Stops monitoring. The gossip of later messages announces that this node has left. */
  leave(): void {
    this.#left = true;
  }

  /**
   * The claims to attach to a message: any claim that `to` should refute, this node's departure, the state of
   * `about`, and pending updates.
   */
  gossip(now: number, to: MemberId, about?: MemberId): readonly Claim[] {
    const recipient = this.#peer(to);
    if (recipient?.standing === 'alive' && !this.#left && about === undefined && this.#gossipQueue.isEmpty)
      return noClaims;
    const claims: Claim[] = [];
    if (recipient !== undefined && recipient.standing !== 'alive') claims.push(this.#claimOf(now, recipient));
    if (this.#left) claims.push(this.#ownClaim());
    const subject = about && this.#peer(about);
    if (subject !== undefined && subject !== recipient) claims.push(this.#claimOf(now, subject));
    if (this.#gossipQueue.isEmpty) return claims;
    let room = GOSSIP_BYTES;
    for (const claim of claims) room -= claimBytes(claim);
    return [...claims, ...this.#gossipQueue.take(now, to, room)];
  }

  /** Returns undefined for non-members. This node itself is `alive` until it leaves. */
  standingOf(member: MemberId): Standing | undefined {
    if (sameMember(member, this.#self)) return this.#left ? 'left' : 'alive';
    return this.#peer(member)?.standing;
  }

  /** Whether `member` is known to have started. */
  knows(member: MemberId): boolean {
    return this.#peer(member)?.known === true;
  }

  /** The current state of all other members, in ring order. */
  members(): (Claim & Pick<Peer, 'lastAnswerMs'>)[] {
    return [...this.#peers.values()].map(({ id, incarnation, standing, lastAnswerMs }) => ({
      member: id,
      incarnation,
      standing,
      lastAnswerMs,
    }));
  }

  /**
   * The members to redeploy: those dead by evidence, and silent ones that also failed this node's final
   * check.
   */
  deaths(now: number): readonly Death[] {
    if (this.#unhealthy.size === 0) return noDeaths;
    const deaths: Death[] = [];
    for (const peer of this.#unhealthy) {
      if (peer.standing === 'dead') deaths.push({ member: peer.id, cause: 'evidence' });
      else if (peer.standing === 'silent' && finalCheckFailed(now, peer)) {
        const silentMs = Math.round(now - silenceStartMs(peer));
        deaths.push({ member: peer.id, cause: 'silence', silentMs });
      }
    }
    return deaths;
  }

  #peer({ slot, generation }: MemberId): Peer | undefined {
    const peer = this.#peers.get(slot);
    return peer?.id.generation === generation ? peer : undefined;
  }

  // ---- probes

  #unanswered(now: number, peer: Peer, sinceMs: number): void {
    peer.silentSinceMs ??= sinceMs;
    if (!this.#connectForEvidence || now - peer.lastConnectMs < this.#timing.connectIntervalMs) return;
    if (peer.address === undefined) return;
    peer.lastConnectMs = now;
    this.#outputs.push({ type: 'connect', member: peer.id, address: peer.address });
  }

  #failed(now: number, peer: Peer): void {
    if (!peer.known || peer.silentSinceMs === undefined) return;
    if (peer.standing === 'alive') this.#suspect(now, peer, peer.incarnation, peer.silentSinceMs);
    if (peer.standing === 'suspect') this.#accuse(now, peer, this.#self);
  }

  // ---- suspicion

  #suspect(now: number, peer: Peer, incarnation: number, sinceMs: number): void {
    // All members except the first accuser and the suspect can confirm. `#peers` already omits this node, so
    // subtract only one.
    peer.suspicion = newSuspicion(sinceMs, this.#timing.graceMs, this.#peers.size - 1);
    this.#change(now, peer, incarnation, 'suspect');
  }

  /** Records an accusation. Gossips it unless it is a duplicate or there are already enough accusers. */
  #accuse(now: number, peer: Peer, accuser: MemberId): void {
    if (peer.suspicion?.confirm(formatMember(accuser)))
      this.#gossipQueue.put(now, this.#claimOf(now, peer, accuser));
  }

  #checkTimeouts(now: number): void {
    this.#checkedMs = now;
    const isConnected = this.#acting || now - this.#heardMs <= 3 * this.#timing.probeIntervalMs;
    if (!isConnected) return;
    for (const peer of this.#unhealthy) {
      // Gossip is not enough: one of this node's own probes must have timed out too.
      if (peer.standing !== 'suspect' || peer.silentSinceMs === undefined) continue;
      if (now >= verdictMs(peer, this.#prober.healthPenalty))
        this.#change(now, peer, peer.incarnation, 'silent');
    }
  }

  #advanceFinalCheck(now: number): void {
    for (const peer of this.#unhealthy)
      if (advanceFinalCheck(now, peer, this.roundTrips.timeoutMs(peer.id))) this.#prober.pingOnce(peer);
  }

  // ---- claims

  #merge(now: number, claim: Claim): void {
    if (sameMember(claim.member, this.#self)) {
      this.#mergeOwnClaim(now, claim);
      return;
    }
    const peer = this.#peer(claim.member);
    if (peer === undefined) return;
    peer.known = true;
    if (claim.standing === 'suspect' || claim.standing === 'silent') this.#mergeAccusation(now, peer, claim);
    else if (outranks(claim, peer)) this.#change(now, peer, claim.incarnation, claim.standing);
  }

  /** Handles another member's accusation. Even a `silent` claim only makes `peer` suspect on this node. */
  #mergeAccusation(now: number, peer: Peer, claim: Claim): void {
    if (claim.incarnation < peer.incarnation || claim.accuser === undefined) return;
    // Recent contact with the peer outweighs the accusation.
    if (now - peer.lastHeardMs < 2 * this.#timing.probeIntervalMs) return;
    const sinceMs = Math.max(now - (claim.silentMs ?? 0), peer.lastHeardMs);
    if (claim.incarnation > peer.incarnation || peer.standing === 'alive') {
      this.#suspect(now, peer, claim.incarnation, sinceMs);
    } else if (peer.standing === 'suspect') peer.suspicion?.delayStart(sinceMs);
    else return;
    this.#accuse(now, peer, claim.accuser);
  }

  #mergeOwnClaim(now: number, claim: Claim): void {
    if (this.#left) return;
    if (claim.standing === 'alive') {
      this.#incarnation = Math.max(this.#incarnation, claim.incarnation);
    } else if (claim.incarnation >= this.#incarnation) {
      this.#incarnation = claim.incarnation + 1;
      this.#gossipQueue.put(now, this.#ownClaim());
      // Limit the event rate, or a malicious member could flood the journal.
      if (now - this.#refutedMs < this.#timing.probeIntervalMs) return;
      this.#refutedMs = now;
      const incarnation = this.#incarnation;
      this.#outputs.push({ type: 'changed', member: this.#self, incarnation, standing: 'alive' });
    }
  }

  #change(now: number, peer: Peer, incarnation: number, standing: Standing): void {
    const before = peer.standing;
    peer.incarnation = incarnation;
    peer.standing = standing;
    if (standing === 'alive' || standing === 'left') this.#unhealthy.delete(peer);
    else this.#unhealthy.add(peer);
    if (standing === 'alive') clearSuspicion(peer);
    if (standing === 'dead') this.#mustAnnounceDeath = true;
    // `#accuse` gossips suspicions, because each one must name its accuser.
    if (standing !== 'suspect') this.#gossipQueue.put(now, this.#claimOf(now, peer));
    if (standing === before) return;
    const verdict =
      standing === 'silent'
        ? {
            confirmations: peer.suspicion?.confirmations ?? 0,
            silentMs: Math.round(now - silenceStartMs(peer)),
          }
        : {};
    this.#outputs.push({ type: 'changed', member: peer.id, incarnation, standing, ...verdict });
  }

  #claimOf(now: number, peer: Peer, accuser: MemberId = this.#self): Claim {
    const { id: member, incarnation, standing } = peer;
    if (standing !== 'suspect' && standing !== 'silent') return { member, incarnation, standing };
    const silentMs = Math.max(0, Math.floor(now - silenceStartMs(peer)));
    return { member, incarnation, standing, accuser, silentMs };
  }

  #ownClaim(): Claim {
    return {
      member: this.#self,
      incarnation: this.#incarnation,
      standing: this.#left ? 'left' : 'alive',
    };
  }

  *#allClaims(now: number): Iterable<Claim> {
    yield this.#ownClaim();
    for (const peer of this.#peers.values()) yield this.#claimOf(now, peer);
  }

  #send(to: MemberId, message: RingMessage, claims?: readonly Claim[]): void {
    this.#outputs.push({ type: 'send', to, message, claims });
  }

  #sendGossip(recipients: readonly Peer[]): void {
    for (const peer of recipients) this.#send(peer.id, { kind: 'news' });
  }

  #take(): readonly DetectorOutput[] {
    if (this.#mustAnnounceDeath) {
      this.#mustAnnounceDeath = false;
      this.#sendGossip(this.#prober.pickRandom(DEATH_FANOUT));
    }
    const outputs = this.#outputs;
    if (outputs.length === 0) return nothing;
    this.#outputs = [];
    return outputs;
  }
}
