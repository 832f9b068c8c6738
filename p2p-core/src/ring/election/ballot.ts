/**
 * This node's current term and vote. Other members must not learn of a vote before it is on disk, so outputs
 * are held back between `persist` and `persisted`.
 *
 * A term in which this node has not voted is not saved. Forgetting it can cost an election round, but cannot
 * cause a second vote.
 */
import { type MemberId, sameMember } from '../member.ts';

/** The most recent vote, as stored on disk. */
export interface VoteRecord {
  readonly term: number;
  readonly votedFor: MemberId | undefined;
}

/**
 * A request to save a vote. The caller reports each result, in order, with `persisted` or `persistFailed`.
 */
export interface PersistOutput {
  readonly type: 'persist';
  readonly seq: number;
  readonly record: VoteRecord;
}

export class Ballot<Output> {
  #term: number;
  #votedFor: MemberId | undefined;
  #durable: VoteRecord;
  #seq = 0;
  readonly #persisting = new Map<number, VoteRecord>();
  #held: { readonly seq: number; readonly output: Output }[] = [];

  /** Starts at the saved term or at `minTerm`, whichever is higher. */
  constructor(durable: VoteRecord, minTerm: number) {
    this.#durable = durable;
    this.#term = Math.max(durable.term, minTerm);
    if (durable.term === this.#term) this.#votedFor = durable.votedFor;
  }

  get term(): number {
    return this.#term;
  }

  get votedFor(): MemberId | undefined {
    return this.#votedFor;
  }

  /** Whether the current vote is on disk or is being written. */
  get isSaved(): boolean {
    if (this.#persisting.size > 0) return true;
    return this.#durable.term === this.#term && sameMember(this.#durable.votedFor, this.#votedFor);
  }

  /** Moves to a higher term and clears the vote. */
  enter(term: number): void {
    this.#term = term;
    this.#votedFor = undefined;
  }

  vote(votedFor: MemberId): PersistOutput {
    this.#votedFor = votedFor;
    return this.persist();
  }

  persist(): PersistOutput {
    this.#seq += 1;
    const record = { term: this.#term, votedFor: this.#votedFor };
    this.#persisting.set(this.#seq, record);
    return { type: 'persist', seq: this.#seq, record };
  }

  /** Queues `output` and returns true if a write is in progress. `persisted` releases it. */
  defer(output: Output): boolean {
    if (this.#persisting.size === 0) return false;
    this.#held.push({ seq: this.#seq, output });
    return true;
  }

  /** Completes a write. Returns the saved record and the outputs that were waiting for it. */
  persisted(seq: number): { record: VoteRecord; ready: Output[] } | undefined {
    const record = this.#persisting.get(seq);
    if (record === undefined) return undefined;
    this.#persisting.delete(seq);
    this.#durable = record;
    const ready = this.#held.filter((held) => held.seq <= seq).map(({ output }) => output);
    this.#held = this.#held.filter((held) => held.seq > seq);
    return { record, ready };
  }

  /**
   * Drops the outputs that were waiting for a failed write, and returns its record. The vote stays in memory,
   * because the write may still have reached the disk.
   */
  persistFailed(seq: number): VoteRecord | undefined {
    const record = this.#persisting.get(seq);
    if (record === undefined) return undefined;
    this.#persisting.delete(seq);
    this.#held = this.#held.filter((held) => held.seq > seq);
    return record;
  }
}
