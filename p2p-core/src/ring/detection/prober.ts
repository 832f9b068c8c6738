/**
 * Schedules probes and detects timeouts. In each interval, a node pings its successor in the ring, the next
 * member of a shuffled list (SWIM, section 4.3), and unresponsive members. After a timeout, it retries both
 * directly and through random other members before the probe fails.
 *
 * The prober also keeps a health penalty (Lifeguard's local health multiplier). If no probe gets a response,
 * this node itself may be faulty, so the penalty rises and lengthens its timeouts.
 */
import { type Random, randomInt, shuffle } from '@skep/host';
import { formatMember, type MemberId } from '../member.ts';
import type { RingMessage } from '../messages.ts';
import type { RingTiming } from '../timing.ts';
import { isUnresponsive, isUp, type Peer } from './peer.ts';
import { RoundTrips } from './round-trips.ts';

export interface ProbeListener {
  send(to: MemberId, message: RingMessage): void;
  /** A ping to `peer` timed out and will be retried. */
  unanswered(now: number, peer: Peer, sinceMs: number): void;
  /** All direct and indirect pings of a probe timed out. */
  failed(now: number, peer: Peer): void;
}

export const MAX_HEALTH_PENALTY = 4;
/** Number of members to ask for an indirect probe. */
const RELAYS = 3;
/** Maximum number of unresponsive members to ping per interval, in addition to the two regular targets. */
const MAX_SUSPECTS = 8;
/** Maximum number of pending probes on behalf of other members. */
const MAX_RELAYED = 256;
/** A probe fails after this many ping timeouts, but lasts at least one probe interval. */
const WAITS = 3;

interface Probe {
  readonly peer: Peer;
  readonly sentMs: number;
  readonly failMs: number;
  /** Time of the next retry. The wait doubles each time. */
  nextMs: number;
  waitMs: number;
}

/**
 * One attempt of a probe. Each has its own sequence number, so that a response matches exactly one attempt.
 */
interface Ping {
  readonly probe: Probe;
  readonly sentMs: number;
}

interface RelayedProbe {
  readonly origin: MemberId;
  readonly originSeq: number;
  readonly untilMs: number;
}

export class Prober {
  readonly roundTrips: RoundTrips;
  readonly #random: Random;
  readonly #listener: ProbeListener;
  readonly #timing: RingTiming;
  /** In ring order. */
  #peers: readonly Peer[] = [];
  #order: Peer[] = [];
  /** Pending probes. */
  readonly #probes = new Set<Probe>();
  /**
   * Keyed by sequence number. Kept until the probe's deadline, because a late response is still a round-trip
   * sample.
   */
  readonly #pings = new Map<number, Ping>();
  readonly #relayed = new Map<number, RelayedProbe>();
  #seq = 0;
  #healthPenalty = 0;
  #roundStartMs = Number.NEGATIVE_INFINITY;
  /** The members that were pinged in this round and should respond. */
  #expected: Peer[] = [];

  constructor(components: { random: Random; listener: ProbeListener }, timing: RingTiming) {
    this.#random = components.random;
    this.#listener = components.listener;
    this.#timing = timing;
    this.roundTrips = new RoundTrips(timing.probeTimeoutMs);
  }

  /** From 0 (healthy) to MAX_HEALTH_PENALTY. */
  get healthPenalty(): number {
    return this.#healthPenalty;
  }

  /** `peers` are all other members in ring order. */
  configure(peers: readonly Peer[]): void {
    this.#peers = peers;
    const present = new Set(peers);
    this.#order = this.#order.filter((peer) => present.has(peer));
    for (const probe of this.#probes) if (!present.has(probe.peer)) this.#probes.delete(probe);
    for (const [seq, { probe }] of this.#pings) if (!present.has(probe.peer)) this.#pings.delete(seq);
    const keys = new Set(peers.map((peer) => peer.key));
    for (const [seq, relay] of this.#relayed) {
      if (!keys.has(formatMember(relay.origin))) this.#relayed.delete(seq);
    }
    this.roundTrips.keep(keys);
  }

  nextDueMs(): number {
    let dueMs = this.#roundStartMs + this.#timing.probeIntervalMs;
    for (const probe of this.#probes) dueMs = Math.min(dueMs, probe.nextMs, probe.failMs);
    return dueMs;
  }

  wake(now: number): void {
    this.#checkTimeouts(now);
    if (now >= this.#roundStartMs + this.#timing.probeIntervalMs) this.#startRound(now);
  }

  /** Handles a pause of this node, so that it does not count against other members. */
  handlePause(now: number, pausedMs: number): void {
    const missedRounds = Math.ceil(pausedMs / this.#timing.probeIntervalMs);
    this.#healthPenalty = Math.min(MAX_HEALTH_PENALTY, this.#healthPenalty + missedRounds);
    // Drop pending probes, because this node could not receive their responses while it was paused.
    this.#probes.clear();
    this.#pings.clear();
    this.#expected = [];
    this.#roundStartMs = Math.min(now, this.#roundStartMs + pausedMs);
  }

  acknowledged(now: number, peer: Peer, seq: number): void {
    const relay = this.#relayed.get(seq);
    if (relay !== undefined) {
      this.#relayed.delete(seq);
      this.#listener.send(relay.origin, { kind: 'vouch', seq: relay.originSeq, member: peer.id });
      return;
    }
    const ping = this.#pings.get(seq);
    if (ping?.probe.peer !== peer) return;
    this.#pings.delete(seq);
    this.#probes.delete(ping.probe);
    this.roundTrips.sample(peer.id, now - ping.sentMs);
  }

  /** Handles the response to an indirect probe. Returns true if it completed a pending probe. */
  vouched(peer: Peer, seq: number): boolean {
    const ping = this.#pings.get(seq);
    return ping?.probe.peer === peer && this.#probes.delete(ping.probe);
  }

  /** Probes `target` on behalf of `origin`. */
  relay(now: number, origin: MemberId, originSeq: number, target: Peer): void {
    if (this.#relayed.size >= MAX_RELAYED) return;
    this.#seq += 1;
    this.#relayed.set(this.#seq, { origin, originSeq, untilMs: now + 2 * this.#timing.probeIntervalMs });
    this.#listener.send(target.id, { kind: 'ping', seq: this.#seq });
  }

  /** Starts a probe, with retries and a deadline. */
  probe(now: number, peer: Peer): void {
    const multiplier = 1 + this.#healthPenalty;
    const waitMs = this.roundTrips.timeoutMs(peer.id) * multiplier;
    const failMs = now + Math.max(this.#timing.probeIntervalMs * multiplier, WAITS * waitMs);
    const probe = { peer, sentMs: now, failMs, nextMs: now + waitMs, waitMs };
    this.#probes.add(probe);
    this.#ping(now, probe);
  }

  /** Sends a single ping, without retries or a deadline. */
  pingOnce(peer: Peer): void {
    this.#seq += 1;
    this.#listener.send(peer.id, { kind: 'ping', seq: this.#seq });
  }

  /** Picks up to `count` random members that have started and are alive. */
  pickRandom(count: number, except?: Peer): Peer[] {
    const eligible = this.#peers.filter((peer) => peer !== except && peer.known && peer.standing === 'alive');
    for (let index = 0; index < Math.min(count, eligible.length); index += 1) {
      const other = index + randomInt(this.#random, eligible.length - index);
      [eligible[index], eligible[other]] = [eligible[other]!, eligible[index]!];
    }
    return eligible.slice(0, count);
  }

  #checkTimeouts(now: number): void {
    for (const probe of this.#probes) {
      const { peer } = probe;
      if (peer.lastHeardMs > probe.sentMs) this.#probes.delete(probe);
      else if (now >= probe.failMs) {
        this.#probes.delete(probe);
        this.#listener.failed(now, peer);
      } else if (now >= probe.nextMs) this.#tryAgain(now, probe);
    }
  }

  #tryAgain(now: number, probe: Probe): void {
    const { peer } = probe;
    probe.waitMs *= 2;
    probe.nextMs += probe.waitMs;
    if (!peer.known || !isUp(peer)) return;
    this.#listener.unanswered(now, peer, probe.sentMs);
    const seq = this.#ping(now, probe);
    // Many members already ping a suspect directly, so indirect probes would add nothing.
    if (peer.standing !== 'alive') return;
    for (const relay of this.pickRandom(RELAYS, peer)) {
      this.#listener.send(relay.id, { kind: 'ping-request', seq, member: peer.id });
    }
  }

  #ping(now: number, probe: Probe): number {
    this.#seq += 1;
    this.#pings.set(this.#seq, { probe, sentMs: now });
    this.#listener.send(probe.peer.id, { kind: 'ping', seq: this.#seq });
    return this.#seq;
  }

  #startRound(now: number): void {
    const { probeIntervalMs } = this.#timing;
    if (this.#expected.length > 0) {
      const answered = this.#expected.some((peer) => peer.lastHeardMs >= this.#roundStartMs);
      this.#healthPenalty = Math.min(
        MAX_HEALTH_PENALTY,
        Math.max(0, this.#healthPenalty + (answered ? -1 : 1)),
      );
    }
    for (const [seq, relay] of this.#relayed) if (now >= relay.untilMs) this.#relayed.delete(seq);
    for (const [seq, { probe }] of this.#pings) if (now >= probe.failMs) this.#pings.delete(seq);
    const lateMs = now - this.#roundStartMs - probeIntervalMs;
    this.#roundStartMs = lateMs < probeIntervalMs ? this.#roundStartMs + probeIntervalMs : now;
    const successor = this.#peers.find(isUp);
    const targets = successor === undefined ? [] : [successor];
    const next = this.#next();
    if (next !== undefined && next !== successor) targets.push(next);
    // An unresponsive suspect must not raise this node's health penalty.
    this.#expected = targets.filter((peer) => peer.known && peer.standing === 'alive');
    const maxTargets = targets.length + MAX_SUSPECTS;
    for (const peer of this.#peers) {
      if (targets.length >= maxTargets) break;
      if (isUnresponsive(peer) && peer !== successor && peer !== next) targets.push(peer);
    }
    for (const peer of targets) this.probe(now, peer);
  }

  /**
   * Returns the next probe target. Includes dead members, which may have restarted or been declared dead by
   * mistake.
   */
  #next(): Peer | undefined {
    if (this.#order.length === 0) this.#order = shuffle(this.#random, [...this.#peers]);
    return this.#order.pop();
  }
}
