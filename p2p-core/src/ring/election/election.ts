/**
 * Elects the node that may request the lease. This is Raft's leader election without the log (Ongaro 2014,
 * sections 3, 4.2.3 and 9.6), as a pure state machine.
 *
 * - Each term has at most one winner, because a voter votes once per term and saves the vote before sending
 *   it.
 * - A pre-vote comes first, so that an isolated node cannot raise the term of the others.
 * - A voter rejects candidates while it receives messages from the leader or the leader's lease is valid,
 *   unless it has evidence that the leader is dead.
 * - A node campaigns only if it reached the control API recently, because a leader can do nothing without it.
 * - A candidate that timed out still counts late votes of its term, because slow disks can delay every vote.
 * - A departing leader chooses a successor, which campaigns immediately.
 */
import type { Random } from '@skep/host';
import { findMember, type RingConfiguration, type RingMember } from '../configuration.ts';
import type { RingFact } from '../events.ts';
import { isDead, type MemberId, type Standing, sameMember } from '../member.ts';
import type { Envelope, LeaderInfo, RingMessage } from '../messages.ts';
import type { RingTiming } from '../timing.ts';
import { Ballot, type PersistOutput, type VoteRecord } from './ballot.ts';
import { ElectionWaits } from './election-waits.ts';
import { LeaderTracker } from './leader-tracker.ts';
import { Tally } from './tally.ts';

export type ElectionRole = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

export type ElectionOutput =
  | PersistOutput
  | { readonly type: 'send'; readonly to: MemberId; readonly message: RingMessage }
  | { readonly type: 'elected'; readonly term: number }
  /** This node is no longer the leader. */
  | { readonly type: 'deposed'; readonly term: number }
  | { readonly type: 'event'; readonly event: RingFact };

export interface ElectionOptions {
  readonly self: MemberId;
  readonly configuration: RingConfiguration;
  /** This generation's saved vote. If it is `lost`, this generation never votes again. */
  readonly record: VoteRecord | undefined | 'lost';
  readonly timing: RingTiming;
}

export interface ElectionComponents {
  readonly random: Random;
  readonly standingOf: (member: MemberId) => Standing | undefined;
  /** The expected time for a majority to respond, or undefined if there are too few samples. */
  readonly quorumMs: () => number | undefined;
}

const noVote: VoteRecord = { term: 0, votedFor: undefined };
const nothing: readonly ElectionOutput[] = [];

export class Election {
  readonly #standingOf: (member: MemberId) => Standing | undefined;
  readonly #waits: ElectionWaits;
  readonly #self: MemberId;
  readonly #timing: RingTiming;
  #configuration: RingConfiguration;
  #me: RingMember | undefined;
  readonly #ballot: Ballot<ElectionOutput>;
  readonly #recordLost: boolean;
  #role: ElectionRole = 'follower';
  readonly #leaderTracker = new LeaderTracker();
  #resigned = false;
  #authorityReachedMs = Number.NEGATIVE_INFINITY;
  /** When a follower starts to campaign, or a candidate gives up. NaN until it is first set. */
  #deadlineMs = Number.NaN;
  #resendMs = 0;
  #tally = new Tally();
  /** The latest candidacy that ended without a result. See `#resumeCandidacy`. */
  #unfinished: { readonly term: number; readonly tally: Tally } | undefined;
  /** Elections lost since the last leader. Each loss increases the retry delay. */
  #losses = 0;
  /** Whether this node has yielded to another node's pre-vote since the last leader. */
  #yielded = false;
  #outputs: ElectionOutput[] = [];

  constructor(components: ElectionComponents, options: ElectionOptions) {
    this.#standingOf = components.standingOf;
    this.#waits = new ElectionWaits(components, options.timing);
    this.#self = options.self;
    this.#timing = options.timing;
    this.#configuration = options.configuration;
    this.#me = findMember(options.configuration, options.self);
    this.#recordLost = options.record === 'lost';
    const record = options.record === 'lost' ? undefined : options.record;
    this.#ballot = new Ballot(record ?? noVote, this.#me?.admittedAtTerm ?? 0);
  }

  get term(): number {
    return this.#ballot.term;
  }

  get role(): ElectionRole {
    return this.#role;
  }

  get leader(): MemberId | undefined {
    return this.#leaderTracker.leader;
  }

  /** The previous leader. Vote requests include its state, so that voters learn that it has died or left. */
  get formerLeader(): MemberId | undefined {
    return this.#leaderTracker.former;
  }

  /** The leader information that a follower relays while the lease is valid. */
  leaderInfo(now: number): LeaderInfo | undefined {
    return this.#role === 'leader' ? undefined : this.#leaderTracker.toRelay(now);
  }

  /** When to call `wake` next, unless another input arrives first. */
  nextDueMs(now: number): number {
    if (Number.isNaN(this.#deadlineMs)) return now;
    if (this.#role === 'leader') return Number.POSITIVE_INFINITY;
    if (this.#role !== 'follower') return Math.min(this.#deadlineMs, this.#resendMs);
    const dueMs = Math.max(this.#deadlineMs, this.#leaderTracker.leaseUntilMs);
    return this.#mayCampaign(Math.max(now, dueMs)) ? dueMs : Number.POSITIVE_INFINITY;
  }

  configure(now: number, configuration: RingConfiguration): readonly ElectionOutput[] {
    this.#configuration = configuration;
    this.#me = findMember(configuration, this.#self);
    const admittedAtTerm = this.#me?.admittedAtTerm ?? 0;
    if (admittedAtTerm > this.term) this.#adoptTerm(now, admittedAtTerm);
    if (this.#role !== 'follower' && !this.#isVoter) this.#follow(now);
    if (this.leader !== undefined && findMember(configuration, this.leader) === undefined) this.#vacate(now);
    this.#tally.recount(configuration);
    this.#concludeRound(now);
    return this.#take();
  }

  /** Records whether the latest request reached the control API. */
  setAuthorityReachable(now: number, reachable: boolean): void {
    this.#authorityReachedMs = reachable ? now : Number.NEGATIVE_INFINITY;
  }

  wake(now: number): readonly ElectionOutput[] {
    if (Number.isNaN(this.#deadlineMs)) this.#deadlineMs = now + this.#waits.timeoutMs();
    this.#noticeDeadLeader(now);
    switch (this.#role) {
      case 'follower':
        if (now >= this.#deadlineMs && now >= this.#leaderTracker.leaseUntilMs && this.#mayCampaign(now))
          this.#startPreVote(now);
        break;
      case 'pre-candidate':
      case 'candidate':
        if (now >= this.#deadlineMs || !this.#canStillWin()) this.#lose(now);
        else if (now >= this.#resendMs) this.#askForVotes(now);
        break;
    }
    return this.#take();
  }

  /** Handles the term and leader that every message carries. */
  observeLeader(
    now: number,
    from: MemberId,
    info: Pick<Envelope, 'term' | 'leader'>,
  ): readonly ElectionOutput[] {
    const { leader, term } = info;
    const direct = sameMember(leader?.member, from);
    if (!direct && term >= this.#leaderTracker.term && sameMember(from, this.leader)) this.#vacate(now);
    if (leader === undefined || this.#voter(leader.member) === undefined) return this.#take();
    // If a node starts a campaign just as another node wins, its term is higher than the leader's. It gets no votes
    // while the lease is valid. So it must follow that leader, or it would have none until the next election.
    const minTerm = direct && leader.leaseMs > 0 ? this.#leaderTracker.term : this.term;
    if (leader.term < minTerm) return this.#take();
    // Ignore reports that name a leader that has died or left, because they were sent before that. If the
    // leader is in fact alive, its reports count again once it has refuted its death.
    if (this.#isGone(leader.member)) return this.#take();
    const isOwn = sameMember(leader.member, this.#self);
    if (!direct && (isOwn || !this.#leaderTracker.isNewer(leader))) return this.#take();
    if (leader.term > this.term) this.#adoptTerm(now, leader.term);
    // A term cannot have two winners. If a bug causes that anyway, let the lease decide between them.
    if (this.#role !== 'leader') this.#followLeader(now, leader, direct);
    return this.#take();
  }

  receive(now: number, from: MemberId, message: RingMessage, sender: Pick<Envelope, 'term' | 'version'>) {
    this.#noticeDeadLeader(now);
    switch (message.kind) {
      case 'pre-vote': {
        this.#yieldTo(now, from, message.round);
        const granted =
          message.round > this.term && this.#wouldVote(now, from, message.round, sender.version);
        this.#answer(from, 'pre-vote-answer', message.round, granted);
        break;
      }
      case 'vote':
        this.#voteRequested(now, from, message.round, sender.version);
        break;
      case 'start-election':
        this.#acceptTransfer(now, from, message.round);
        break;
      case 'pre-vote-answer':
      case 'vote-answer':
        this.#answerReceived(now, from, message, sender.term);
        break;
    }
    return this.#take();
  }

  persisted(now: number, seq: number): readonly ElectionOutput[] {
    const persisted = this.#ballot.persisted(seq);
    if (persisted === undefined) return nothing;
    for (const output of persisted.ready) this.#outputs.push(output);
    this.#resumeCandidacy(now, persisted.record.term);
    if (this.#role === 'candidate' && persisted.record.term === this.term) this.#count(now, this.#self);
    return this.#take();
  }

  persistFailed(now: number, seq: number, detail: string): readonly ElectionOutput[] {
    const record = this.#ballot.persistFailed(seq);
    if (record === undefined) return nothing;
    this.#outputs.push({ type: 'event', event: { type: 'vote-not-saved', term: record.term, detail } });
    if (this.#role === 'candidate') this.#follow(now);
    return this.#take();
  }

  /** Becomes a follower. Adopts `term`, which comes from the control API, if it is higher. */
  stepDown(now: number, term = 0): readonly ElectionOutput[] {
    if (term > this.term) this.#adoptTerm(now, term);
    else this.#follow(now);
    return this.#take();
  }

  /** Steps down and never campaigns again. The node still votes. */
  resign(now: number): readonly ElectionOutput[] {
    this.#resigned = true;
    return this.stepDown(now);
  }

  get #isVoter(): boolean {
    return this.#me?.voter === true && !this.#recordLost;
  }

  #voter(member: MemberId): RingMember | undefined {
    const found = findMember(this.#configuration, member);
    return found?.voter ? found : undefined;
  }

  /** Stops waiting for a leader that is known to have died or left. */
  #noticeDeadLeader(now: number): void {
    if (this.#role === 'leader' || this.leader === undefined) return;
    if (this.#isGone(this.leader)) this.#vacate(now);
  }

  /** Whether `member` has left or is dead by evidence. Silence does not count. */
  #isGone(member: MemberId): boolean {
    const standing = this.#standingOf(member);
    return standing === 'dead' || standing === 'left';
  }

  #followLeader(now: number, info: LeaderInfo, direct: boolean): void {
    this.#role = 'follower';
    this.#setLeader(info.member, info.term);
    this.#leaderTracker.recordLease(now, info, direct);
    this.#deadlineMs = now + this.#waits.timeoutMs();
    this.#resetBackoff();
  }

  /** Forgets the leader and schedules an election. A short random delay avoids split votes. */
  #vacate(now: number): void {
    this.#leaderTracker.end(this.term);
    this.#setLeader(undefined);
    this.#resetBackoff();
    if (this.#role === 'follower') this.#deadlineMs = now + this.#waits.staggerMs();
  }

  /** Whether this node may campaign once its deadline has passed. */
  #mayCampaign(now: number): boolean {
    if (!this.#isVoter || this.#resigned) return false;
    if (now - this.#authorityReachedMs > this.#timing.authorityFreshMs) return false;
    return this.leader === undefined || this.#standingOf(this.leader) !== 'alive';
  }

  /** Handles a leadership transfer. No other node is campaigning yet, so the pre-vote is skipped. */
  #acceptTransfer(now: number, from: MemberId, round: number): void {
    if (!sameMember(from, this.leader) && !sameMember(from, this.formerLeader)) return;
    if (round <= this.term || this.#role === 'leader') return;
    if (this.leader !== undefined) this.#vacate(now);
    if (!this.#mayCampaign(now)) return;
    if (round > this.term + 1) this.#adoptTerm(now, round - 1);
    this.#campaign(now);
  }

  #startPreVote(now: number): void {
    this.#role = 'pre-candidate';
    this.#emitEvent({ type: 'election-started', term: this.term + 1, phase: 'pre-vote' });
    this.#startRound(now);
    this.#count(now, this.#self);
  }

  #campaign(now: number): void {
    this.#ballot.enter(this.term + 1);
    this.#role = 'candidate';
    this.#setLeader(undefined);
    this.#outputs.push(this.#ballot.vote(this.#self));
    this.#emitEvent({ type: 'election-started', term: this.term, phase: 'vote' });
    // The candidate's own vote also counts only once it is on disk. See `persisted`.
    this.#startRound(now);
  }

  #startRound(now: number): void {
    this.#tally.begin(this.#self);
    this.#deadlineMs = now + this.#waits.candidacyMs();
    this.#askForVotes(now);
  }

  #askForVotes(now: number): void {
    this.#resendMs = now + this.#waits.resendMs();
    const message: RingMessage =
      this.#role === 'candidate'
        ? { kind: 'vote', round: this.term }
        : { kind: 'pre-vote', round: this.term + 1 };
    for (const member of this.#configuration.members) {
      if (!member.voter || this.#tally.hasAnswered(member)) continue;
      const standing = this.#standingOf(member);
      if (standing !== undefined && !isDead(standing))
        this.#send({ slot: member.slot, generation: member.generation }, message);
    }
  }

  /** Whether this node may vote for `candidate`. The caller must compare `round` with the current term. */
  #wouldVote(now: number, candidate: MemberId, round: number, version: number): boolean {
    const me = this.#me;
    if (me === undefined || !this.#isVoter || round <= me.admittedAtTerm) return false;
    // A candidate with an older configuration might count voters that have been removed.
    if (this.#voter(candidate) === undefined || version < this.#configuration.version) return false;
    return this.#role !== 'leader' && !this.#leaderTracker.isActive(now, this.#timing.electionTimeoutMs[0]);
  }

  #voteRequested(now: number, candidate: MemberId, round: number, version: number): void {
    const unvoted = this.#ballot.votedFor === undefined && round === this.term;
    if ((round > this.term || unvoted) && this.#wouldVote(now, candidate, round, version)) {
      this.#adoptTerm(now, round);
      this.#deadlineMs = now + this.#waits.timeoutMs();
      this.#outputs.push(this.#ballot.vote(candidate));
      this.#emitEvent({ type: 'vote-granted', term: round, candidate });
      this.#answer(candidate, 'vote-answer', round, true);
      return;
    }
    // A candidate repeats its request if the response was lost. Grant the same vote again once it is on disk.
    const again =
      round === this.term && sameMember(candidate, this.#ballot.votedFor) && this.#role === 'follower';
    if (again && !this.#ballot.isSaved) this.#outputs.push(this.#ballot.persist());
    this.#answer(candidate, 'vote-answer', round, again);
  }

  #answerReceived(
    now: number,
    from: MemberId,
    answer: Extract<RingMessage, { granted: boolean }>,
    senderTerm: number,
  ): void {
    const preVote = answer.kind === 'pre-vote-answer';
    if (!preVote && answer.granted) this.#resumeCandidacy(now, answer.round);
    const expected: ElectionRole = preVote ? 'pre-candidate' : 'candidate';
    const round = preVote ? this.term + 1 : this.term;
    if (this.#role !== expected || answer.round !== round || this.#voter(from) === undefined) return;
    this.#tally.answered(from);
    if (answer.granted) this.#count(now, from);
    else if (senderTerm > this.term) this.#adoptTerm(now, senderTerm);
  }

  #canStillWin(): boolean {
    return this.#tally.canReachMajority(this.#configuration, (voter) => {
      // If this node's own vote is not counted yet, it is still being saved.
      if (sameMember(voter, this.#self)) return true;
      return !this.#tally.hasAnswered(voter) && !isDead(this.#standingOf(voter) ?? 'dead');
    });
  }

  /**
   * Avoids split votes. A follower that receives a pre-vote request delays its own campaign. Of two
   * pre-candidates in the same round, the one with the higher slot name withdraws. A node yields only once.
   * Otherwise a candidate that can send but not receive, and so never wins, would block every election.
   */
  #yieldTo(now: number, other: MemberId, round: number): void {
    if (this.#yielded || round !== this.term + 1 || this.#voter(other) === undefined) return;
    const withdraws = this.#role === 'pre-candidate' && other.slot < this.#self.slot;
    if (!withdraws && this.#role !== 'follower') return;
    this.#yielded = true;
    const deadlineMs = this.#deadlineMs;
    this.#follow(now, this.#waits.retryMs());
    if (!withdraws) this.#deadlineMs = Math.max(deadlineMs, this.#deadlineMs);
  }

  /** Backs off exponentially after a lost election, so that a ring without a majority sends few messages. */
  #lose(now: number): void {
    if (this.#role === 'candidate') {
      this.#unfinished = { term: this.term, tally: this.#tally };
      this.#tally = new Tally();
    }
    this.#losses += 1;
    this.#follow(now, this.#waits.retryMs(this.#losses - 1));
  }

  /** Called when a vote of `term` arrives. Becomes a candidate again if that term is current and has no leader. */
  #resumeCandidacy(now: number, term: number): void {
    if (this.#unfinished?.term !== term || term !== this.term) return;
    const { tally } = this.#unfinished;
    this.#unfinished = undefined;
    if (this.leader !== undefined || !this.#mayCampaign(now)) return;
    this.#role = 'candidate';
    this.#tally = tally;
    tally.recount(this.#configuration);
    this.#deadlineMs = now + this.#waits.candidacyMs();
  }

  #resetBackoff(): void {
    this.#losses = 0;
    this.#yielded = false;
  }

  #count(now: number, voter: MemberId): void {
    this.#tally.granted(voter);
    this.#concludeRound(now);
  }

  #concludeRound(now: number): void {
    if (!this.#tally.isMajority(this.#configuration)) return;
    if (this.#role === 'pre-candidate') this.#campaign(now);
    else if (this.#role === 'candidate') {
      this.#role = 'leader';
      this.#setLeader(this.#self);
      this.#emitEvent({ type: 'elected', term: this.term });
      this.#outputs.push({ type: 'elected', term: this.term });
    }
  }

  #adoptTerm(now: number, term: number): void {
    this.#follow(now, this.#waits.retryMs());
    this.#ballot.enter(term);
  }

  #follow(now: number, waitMs = this.#waits.timeoutMs()): void {
    if (this.#role === 'leader') {
      this.#outputs.push({ type: 'deposed', term: this.term });
      this.#setLeader(undefined);
    }
    this.#role = 'follower';
    this.#deadlineMs = now + waitMs;
  }

  #setLeader(leader: MemberId | undefined, term = this.term): void {
    if (this.#leaderTracker.setLeader(leader))
      this.#outputs.push({ type: 'event', event: { type: 'leader-changed', term, leader } });
  }

  #answer(to: MemberId, kind: 'pre-vote-answer' | 'vote-answer', round: number, granted: boolean): void {
    this.#send(to, { kind, round, granted });
  }

  #send(to: MemberId, message: RingMessage): void {
    this.#emit({ type: 'send', to, message });
  }

  #emitEvent(event: RingFact): void {
    this.#emit({ type: 'event', event });
  }

  /** Emits `output`, after any vote that is being written has reached the disk. */
  #emit(output: ElectionOutput): void {
    if (!this.#ballot.defer(output)) this.#outputs.push(output);
  }

  #take(): readonly ElectionOutput[] {
    const outputs = this.#outputs;
    if (outputs.length === 0) return nothing;
    this.#outputs = [];
    return outputs;
  }
}
