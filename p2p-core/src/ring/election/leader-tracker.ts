/**
 * Tracks which member this node considers the leader. The node starts no election and grants no vote while it
 * receives messages from the leader or while the leader's lease is valid. It learns about the lease from the
 * leader or from other members. A relayed report of a grant that it already knows does not extend the lease.
 */
import { type MemberId, sameMember } from '../member.ts';
import type { LeaderInfo } from '../messages.ts';

export class LeaderTracker {
  #leader: MemberId | undefined;
  #heardMs = Number.NEGATIVE_INFINITY;
  #leaseUntilMs = Number.NEGATIVE_INFINITY;
  #term = 0;
  #grant = 0;
  #former: MemberId | undefined;
  /** Relayed reports of a leader in this term or an earlier one are out of date. */
  #vacatedTerm = -1;

  get leader(): MemberId | undefined {
    return this.#leader;
  }

  /** The term of the latest leader that this node has followed. Its own term may be higher. */
  get term(): number {
    return this.#term;
  }

  /** The leader at the last call to `end`. */
  get former(): MemberId | undefined {
    return this.#former;
  }

  /** Expiry time of the most recently reported lease. */
  get leaseUntilMs(): number {
    return this.#leaseUntilMs;
  }

  /** Returns true if the leader changed. */
  setLeader(leader: MemberId | undefined): boolean {
    if (leader === this.#leader || sameMember(leader, this.#leader)) return false;
    this.#leader = leader;
    return true;
  }

  /** Records a leader's lease. `direct` is true if the report came from the leader itself. */
  recordLease(now: number, { leaseMs, grant, term }: LeaderInfo, direct: boolean): void {
    if (direct) this.#heardMs = now;
    this.#leaseUntilMs = now + leaseMs;
    this.#term = term;
    this.#grant = grant;
  }

  /** Whether a relayed report of a leader is newer than the one that this node has. */
  isNewer({ term, grant, leaseMs }: LeaderInfo): boolean {
    if (leaseMs <= 0 || term <= this.#vacatedTerm) return false;
    return term > this.#term || this.#leader === undefined || grant > this.#grant;
  }

  /** Records that `term` no longer has a leader. `leader` keeps its value until `setLeader` is called. */
  end(term: number): void {
    this.#former = this.#leader;
    this.#vacatedTerm = term;
    this.#leaseUntilMs = Number.NEGATIVE_INFINITY;
    this.#heardMs = Number.NEGATIVE_INFINITY;
  }

  /** Whether the lease is still valid, or the leader sent a message within the last `timeoutMs`. */
  isActive(now: number, timeoutMs: number): boolean {
    return now < this.#leaseUntilMs || (this.#leader !== undefined && now - this.#heardMs < timeoutMs);
  }

  /** The leader information to relay to other members. Undefined once the lease has expired. */
  toRelay(now: number): LeaderInfo | undefined {
    if (this.#leader === undefined || now >= this.#leaseUntilMs) return undefined;
    return { member: this.#leader, term: this.#term, grant: this.#grant, leaseMs: this.#leaseUntilMs - now };
  }
}
