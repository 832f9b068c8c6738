/**
 * One ring node as a pure state machine. `step` takes the time and one input, and returns the actions to
 * perform. It does no I/O and is synchronous, so tests can run whole rings in virtual time.
 *
 * It connects four parts:
 * 1. The detector notices that the leader has died.
 * 2. The election chooses a new leader.
 * 3. The leadership acquires and renews the lease.
 * 4. The healer requests redeployments for as long as the lease is valid.
 */
import type { Random } from '@skep/host';
import { maxIncarnationAtAge, maxLamportTimeAtAge } from './age-limits.ts';
import {
  checkConfiguration,
  findMember,
  majorityOf,
  memberInSlot,
  type RingConfiguration,
  replacesConfiguration,
} from './configuration.ts';
import { DatagramFilter } from './datagram-filter.ts';
import { Deaths } from './deaths.ts';
import { Detector, type DetectorOutput, type StandingChange } from './detection/detector.ts';
import type { VoteRecord } from './election/ballot.ts';
import { Election, type ElectionOutput } from './election/election.ts';
import { Leadership, type LeadershipOutput } from './election/leadership.ts';
import { chooseSuccessor, Transfer } from './election/transfer.ts';
import { factOf, type RingFact } from './events.ts';
import { Healer, type RedeploymentAnswer } from './healer.ts';
import { LamportClock } from './lamport.ts';
import { type Claim, type MemberId, sameMember, stateOf } from './member.ts';
import type { Envelope, LeaderInfo, RingMessage } from './messages.ts';
import type { DropCause, RingInput, RingOutput, RingStatus } from './step.ts';
import type { RingTiming } from './timing.ts';

export interface RingMachineOptions {
  readonly self: MemberId;
  readonly configuration: RingConfiguration;
  /** This generation's saved vote. */
  readonly record: VoteRecord | undefined | 'lost';
  readonly timing: RingTiming;
  readonly connectForEvidence: boolean;
  /** How many times this generation has started, including this start. */
  readonly starts: number;
  /**
   * When the cluster was created, on the same clock as `now`. If unset, the limits in age-limits.ts do not
   * apply.
   */
  readonly createdMs?: number | undefined;
}

/** A wake-up that is late by this fraction of the probe interval means that the node was paused. */
const PAUSE_FRACTION = 1 / 2;
const MIN_SLEEP_MS = 1;
/** Sequence numbers reserved for each start. A process never sends this many datagrams. */
const DATAGRAMS_PER_START = 2 ** 32;
const nothing: readonly RingOutput[] = [];

export class RingMachine {
  readonly #self: MemberId;
  readonly #detector: Detector;
  readonly #election: Election;
  readonly #leadership: Leadership;
  readonly #healer: Healer;
  readonly #lamport: LamportClock;
  readonly #timing: RingTiming;
  readonly #filter: DatagramFilter;
  readonly #deaths: Deaths;
  readonly #createdMs: number | undefined;
  /** Sequence number of the last datagram sent. */
  #sequence: number;
  #configuration: RingConfiguration;
  #transfer: Transfer | undefined;
  #left = false;
  #dueMs = Number.POSITIVE_INFINITY;
  /** Datagrams that arrive just after a pause may have been queued for the whole pause. */
  #backlog = { waitedMs: 0, untilMs: Number.NEGATIVE_INFINITY };
  /** The generation that replaced this node, until the event for it is emitted. */
  #successorGeneration: number | undefined;
  #isMember = false;
  #replaced = false;
  #recordLossReported: boolean;
  #outputs: RingOutput[] = [];

  constructor(components: { random: Random; lamport?: LamportClock }, options: RingMachineOptions) {
    checkConfiguration(options.configuration);
    this.#lamport = components.lamport ?? new LamportClock();
    this.#self = options.self;
    this.#configuration = options.configuration;
    this.#updateMembership();
    this.#filter = new DatagramFilter(options.self, options.configuration);
    this.#deaths = new Deaths(options.configuration);
    this.#timing = options.timing;
    this.#createdMs = options.createdMs;
    this.#sequence = options.starts * DATAGRAMS_PER_START;
    this.#recordLossReported = options.record !== 'lost';
    this.#detector = new Detector(components, options);
    this.#leadership = new Leadership(options.timing);
    this.#healer = new Healer(
      options.timing,
      (slot) => memberInSlot(this.#configuration, slot) !== undefined,
    );
    const standingOf = (member: MemberId) => this.#detector.standingOf(member);
    const quorumMs = () => this.#quorumMs();
    this.#election = new Election({ random: components.random, standingOf, quorumMs }, options);
  }

  /**
   * When to send the next `wake` input. A late wake-up counts as a pause. Infinity after leaving the ring.
   */
  get nextDueMs(): number {
    return this.#dueMs;
  }

  /** Handles `input` and returns the actions to perform, in order. Only `configure` can throw RingError. */
  step(now: number, input: RingInput): readonly RingOutput[] {
    if (this.#successorGeneration !== undefined) this.#reportReplacement(now);
    const pausedMs = now - this.#dueMs;
    if (input.type === 'configure') this.#configure(now, input.configuration);
    if (this.#isActive) {
      if (pausedMs >= PAUSE_FRACTION * this.#timing.probeIntervalMs) {
        this.#backlog = { waitedMs: pausedMs, untilMs: now + PAUSE_FRACTION * this.#timing.probeIntervalMs };
        this.#doDetector(now, this.#detector.handlePause(now, pausedMs));
      }
      if (input.type !== 'configure') this.#handle(now, input);
      if (this.#isActive) this.#wake(now);
    }
    this.#dueMs = this.#isActive ? this.#nextDueMs(now) : Number.POSITIVE_INFINITY;
    const outputs = this.#outputs;
    if (outputs.length === 0) return nothing;
    this.#outputs = [];
    return outputs;
  }

  status(now: number): RingStatus {
    return {
      self: this.#self,
      term: this.#election.term,
      role: this.#election.role,
      leader: this.#election.leader,
      leading: this.#leadership.mayAct(now),
      configurationVersion: this.#configuration.version,
      members: this.#detector.members().map(({ member, incarnation, standing, lastAnswerMs }) => ({
        member,
        state: stateOf(standing),
        incarnation,
        lastAnswerMs,
      })),
      lamport: this.#lamport.time,
      dropped: this.#filter.dropped,
    };
  }

  countDrop(reason: DropCause): void {
    this.#filter.countDrop(reason);
  }

  #handle(now: number, input: Exclude<RingInput, { type: 'configure' }>): void {
    switch (input.type) {
      case 'wake':
        break;
      case 'received':
        this.#received(now, input.envelope);
        break;
      case 'persisted':
        this.#doElection(now, this.#election.persisted(now, input.seq));
        break;
      case 'persist-failed':
        this.#doElection(now, this.#election.persistFailed(now, input.seq, input.detail));
        break;
      case 'lease-answered':
        this.#election.setAuthorityReachable(now, input.answer !== undefined);
        this.#doLeadership(now, this.#leadership.answered(now, input.request, input.answer));
        break;
      case 'redeployment-answered':
        this.#redeploymentAnswered(now, input.request, input.answer);
        break;
      case 'connection-refused':
        this.#deathProven(now, input.member, 'its agent refused a connection', input.startedMs);
        break;
      case 'death-observed':
        this.#deathProven(now, input.member, input.evidence);
        break;
      case 'slot-deaths':
        // The control API reports only joined machines as silent, so these members must have started.
        for (const death of input.deaths) if (death.cause === 'silence') this.#detector.hasStarted(death);
        this.#deaths.reported(now, input.deaths);
        break;
      case 'authority-reachable':
        this.#election.setAuthorityReachable(now, input.reachable);
        break;
      case 'ping-all':
        this.#doDetector(now, this.#detector.pingAll());
        break;
      case 'leave':
        this.#leave(now);
        break;
    }
  }

  get #isActive(): boolean {
    return !this.#left && this.#isMember;
  }

  #nextDueMs(now: number): number {
    let dueMs = Math.min(
      this.#detector.nextDueMs(),
      this.#election.nextDueMs(now),
      this.#leadership.nextDueMs(),
    );
    if (this.#leadership.mayAct(now)) dueMs = Math.min(dueMs, this.#healer.nextDueMs());
    if (this.#transfer !== undefined) dueMs = Math.min(dueMs, this.#transfer.nextDueMs);
    // Sleep briefly in any case. Rounding can make finished work look due again, which would cause a busy
    // loop.
    return Math.max(dueMs, now + MIN_SLEEP_MS);
  }

  /** Runs all work that is due. Called after every input, because any input can move a deadline. */
  #wake(now: number): void {
    if (!this.#recordLossReported) {
      this.#recordLossReported = true;
      this.#emit(now, {
        type: 'vote-record-lost',
        detail:
          'This node has voted, but its vote record is missing or damaged. Redeploy its slot to restore voting.',
      });
    }
    this.#doLeadership(now, this.#leadership.wake(now));
    this.#doDetector(now, this.#detector.wake(now, this.#leadership.mayAct(now)));
    this.#doElection(now, this.#election.wake(now));
    if (this.#transfer !== undefined) this.#awaitSuccessor(now, this.#transfer);
    if (!this.#leadership.mayAct(now)) return;
    const hasLeft = (member: MemberId) => this.#detector.standingOf(member) === 'left';
    for (const output of this.#healer.wake(now, this.#deaths.all(now, this.#detector.deaths(now), hasLeft))) {
      const { slot, generation, term, reason, cause, silentMs } = output.redeployment;
      const silence = silentMs === undefined ? {} : { silentMs };
      this.#emit(now, { type: 'redeployment-asked', slot, generation, term, reason, cause, ...silence });
      this.#outputs.push(output);
    }
  }

  /** Leaves the ring. A leader first asks a successor to campaign, and stays to vote for it. */
  #leave(now: number): void {
    if (this.#transfer !== undefined) return;
    const leads = this.#election.role === 'leader';
    const to = leads ? this.#successor() : undefined;
    const round = this.#election.term + 1;
    this.#detector.leave();
    // For a leader, resigning also notifies all members.
    this.#doElection(now, this.#election.resign(now));
    if (!leads) this.#doDetector(now, this.#detector.broadcast());
    if (to === undefined) {
      this.#finishLeaving();
      return;
    }
    this.#emit(now, { type: 'leader-transfer', term: round, to });
    this.#transfer = new Transfer(now, { to, round, timeoutMs: this.#timing.transferMs });
  }

  #awaitSuccessor(now: number, transfer: Transfer): void {
    const { to, round } = transfer;
    if (transfer.hasTimedOut(now) || this.#election.leader !== undefined) this.#finishLeaving();
    else if (transfer.shouldSend(now, this.#detector.roundTrips.timeoutMs(to)) && this.#election.term < round)
      this.#send(now, to, { kind: 'start-election', round });
  }

  #finishLeaving(): void {
    this.#transfer = undefined;
    this.#left = true;
    this.#outputs.push({ type: 'gone' });
  }

  #successor(): MemberId | undefined {
    const detector = this.#detector;
    return chooseSuccessor(
      this.#configuration.members.filter((member) => {
        const canLead = member.voter && !sameMember(member, this.#self);
        return canLead && detector.knows(member) && detector.standingOf(member) === 'alive';
      }),
      (member) => this.#filter.versionOf(member.slot),
      (member) => detector.roundTrips.averageMs(member),
    );
  }

  /** The expected time for a majority to respond to this node. */
  #quorumMs(): number | undefined {
    const others = majorityOf(this.#configuration) - 1;
    if (others === 0) return undefined;
    const voters = this.#configuration.members.filter(
      (member) => member.voter && !sameMember(member, this.#self),
    );
    return this.#detector.roundTrips.quorumMs(voters, others);
  }

  /** `startedMs` is the start of the refused connection attempt. A member seen since then is not dead. */
  #deathProven(now: number, member: MemberId, evidence: string, startedMs?: number): void {
    const outputs = this.#detector.observeDeath(now, member, startedMs);
    if (outputs.length === 0) return;
    this.#deaths.proven(member, evidence);
    this.#doDetector(now, outputs);
  }

  #received(now: number, envelope: Envelope): void {
    const { from, message } = envelope;
    const ageMs = this.#createdMs === undefined ? undefined : now - this.#createdMs;
    const accepted = this.#filter.accept(envelope, ageMs);
    if (accepted === undefined) return;
    // Ignore a timestamp or incarnation that is too high, but accept the datagram. An honest sender may
    // overestimate the cluster's age, for example after the control API's wall clock was set forward.
    const assumedAgeMs = ageMs ?? Number.POSITIVE_INFINITY;
    this.#lamport.merge(envelope.lamport <= maxLamportTimeAtAge(assumedAgeMs) ? envelope.lamport : 0);
    const limit = maxIncarnationAtAge(assumedAgeMs);
    const claims = envelope.gossip.filter(({ incarnation }) => incarnation <= limit);
    this.#doDetector(now, this.#detector.receiveGossip(now, from, claims));
    // Use the leader information only from the sender's newest message. A reordered message is out of date.
    if (accepted.newest)
      this.#doElection(now, this.#election.observeLeader(now, from, this.#adjustLease(now, envelope)));
    this.#doDetector(now, this.#detector.receive(now, from, message));
    this.#doElection(now, this.#election.receive(now, from, message, envelope));
  }

  /**
   * Caps the reported lease at the maximum duration, and subtracts the time that the datagram may have been
   * queued.
   */
  #adjustLease(now: number, { term, leader }: Envelope): Pick<Envelope, 'term' | 'leader'> {
    const { waitedMs, untilMs } = this.#backlog;
    if (leader === undefined) return { term, leader };
    const leaseMs = Math.min(leader.leaseMs, this.#timing.leaseMs) - (now > untilMs ? 0 : waitedMs);
    return { term, leader: { ...leader, leaseMs: Math.max(0, leaseMs) } };
  }

  #redeploymentAnswered(now: number, request: number, answer: RedeploymentAnswer | undefined): void {
    const death = this.#healer.answered(now, request, answer);
    this.#election.setAuthorityReachable(now, answer !== undefined);
    if (death === undefined) return;
    const outcome = answer === undefined ? 'unreachable' : answer.accepted ? 'accepted' : 'refused';
    const code = answer?.code === undefined ? {} : { code: answer.code };
    const { slot, generation } = death;
    this.#emit(now, { type: 'redeployment-answered', slot, generation, outcome, ...code });
    if (answer?.accepted === false && (answer.term ?? 0) > this.#election.term) {
      this.#doElection(now, this.#election.stepDown(now, answer.term));
    }
  }

  #configure(now: number, next: RingConfiguration): void {
    if (!replacesConfiguration(this.#configuration, next)) return;
    this.#configuration = next;
    this.#filter.configure(next);
    this.#deaths.configure(next);
    this.#emit(now, { type: 'configuration-adopted', version: next.version });
    this.#detector.configure(next);
    this.#doElection(now, this.#election.configure(now, next));
    this.#updateMembership();
    if (!this.#isMember) this.#doElection(now, this.#election.stepDown(now));
    this.#reportReplacement(now);
  }

  #updateMembership(): void {
    const generation = memberInSlot(this.#configuration, this.#self.slot)?.generation ?? 0;
    this.#isMember = generation === this.#self.generation;
    if (generation > this.#self.generation && !this.#replaced) this.#successorGeneration = generation;
  }

  /** Emits `generation-over` once if a newer generation occupies this node's slot. */
  #reportReplacement(now: number): void {
    const newGeneration = this.#successorGeneration;
    if (newGeneration === undefined) return;
    this.#successorGeneration = undefined;
    this.#replaced = true;
    this.#emit(now, { type: 'generation-over', member: this.#self, newGeneration });
  }

  #doDetector(now: number, outputs: readonly DetectorOutput[]): void {
    for (const output of outputs) {
      if (output.type === 'send') this.#send(now, output.to, output.message, output.claims);
      else if (output.type === 'connect') this.#outputs.push(output);
      else this.#standingChanged(now, output);
    }
  }

  #standingChanged(now: number, change: StandingChange): void {
    const evidence = this.#deaths.evidenceOf(change.member);
    if (change.standing === 'alive') this.#deaths.refuted(change.member);
    this.#emit(now, factOf(change, evidence));
  }

  #doElection(now: number, outputs: readonly ElectionOutput[]): void {
    for (const output of outputs) {
      switch (output.type) {
        case 'send':
          this.#send(now, output.to, output.message);
          break;
        case 'persist':
          this.#outputs.push(output);
          break;
        case 'event':
          this.#emit(now, output.event);
          break;
        case 'elected':
          this.#doLeadership(now, this.#leadership.elected(now, output.term));
          this.#doDetector(now, this.#detector.broadcast());
          break;
        case 'deposed':
          this.#deposed(now, output.term);
          break;
      }
    }
  }

  /** Stops all leader work and notifies the other members immediately. */
  #deposed(now: number, term: number): void {
    if (this.#leadership.mayAct(now)) {
      const { term: higher } = this.#election;
      const reason = higher > term ? `a leader of term ${higher} is known` : 'this node stepped down';
      this.#emit(now, { type: 'lease-lost', term, reason });
    }
    this.#leadership.stop();
    this.#healer.stop();
    this.#doDetector(now, this.#detector.broadcast());
  }

  #doLeadership(now: number, outputs: readonly LeadershipOutput[]): void {
    for (const output of outputs) {
      switch (output.type) {
        case 'lease':
          this.#outputs.push(output);
          break;
        case 'granted':
          this.#emit(now, { type: 'lease-granted', term: output.term, durationMs: output.durationMs });
          this.#healer.lead(output.term);
          this.#doDetector(now, this.#detector.broadcast());
          break;
        case 'refused':
          this.#emit(now, { type: 'lease-refused', term: output.term, currentTerm: output.currentTerm });
          this.#doElection(now, this.#election.stepDown(now, output.currentTerm));
          break;
        case 'lost':
          this.#emit(now, { type: 'lease-lost', term: output.term, reason: output.reason });
          this.#election.setAuthorityReachable(now, false);
          this.#doElection(now, this.#election.stepDown(now));
          break;
      }
    }
  }

  #send(now: number, to: MemberId, message: RingMessage, claims?: readonly Claim[]): void {
    const member = findMember(this.#configuration, to);
    if (member?.address === undefined) return;
    // Attach the previous leader's state to vote requests, so that voters learn that it has died or left.
    const asks = message.kind === 'pre-vote' || message.kind === 'vote';
    const about = asks ? this.#election.formerLeader : undefined;
    this.#sequence += 1;
    const envelope: Envelope = {
      from: this.#self,
      to,
      sequence: this.#sequence,
      lamport: this.#lamport.tick(),
      version: this.#configuration.version,
      term: this.#election.term,
      leader: this.#leaderInfo(now),
      gossip: claims ?? this.#detector.gossip(now, to, about),
      message,
    };
    this.#outputs.push({ type: 'send', address: member.address, envelope });
  }

  #leaderInfo(now: number): LeaderInfo | undefined {
    if (this.#election.role !== 'leader') return this.#election.leaderInfo(now);
    const { grants } = this.#leadership;
    const leaseMs = this.#leadership.remainingMs(now);
    return { member: this.#self, term: this.#election.term, grant: grants, leaseMs };
  }

  #emit(now: number, fact: RingFact): void {
    this.#outputs.push({ type: 'event', event: { ...fact, lamport: this.#lamport.tick(), atMs: now } });
  }
}
