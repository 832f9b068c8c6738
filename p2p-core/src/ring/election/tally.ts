/** Tracks the responses and granted votes of one election round. */
import { majorityOf, type RingConfiguration } from '../configuration.ts';
import { formatMember, type MemberId } from '../member.ts';

export class Tally {
  #grants = new Set<string>();
  #answered = new Set<string>();

  /** Starts a round. `self` counts as having responded, so that it is not sent a request. */
  begin(self: MemberId): void {
    this.#grants = new Set();
    this.#answered = new Set([formatMember(self)]);
  }

  answered(voter: MemberId): void {
    this.#answered.add(formatMember(voter));
  }

  granted(voter: MemberId): void {
    this.#grants.add(formatMember(voter));
  }

  hasAnswered(voter: MemberId): boolean {
    return this.#answered.has(formatMember(voter));
  }

  /** Drops votes from former voters. Otherwise two generations of one slot could both be counted. */
  recount({ members }: RingConfiguration): void {
    const voters = members.filter(({ voter }) => voter).map(formatMember);
    this.#grants = new Set(voters.filter((voter) => this.#grants.has(voter)));
    this.#answered = new Set(voters.filter((voter) => this.#answered.has(voter)));
  }

  isMajority(configuration: RingConfiguration): boolean {
    return this.#grants.size >= majorityOf(configuration);
  }

  /** Whether the granted votes and the votes that are still possible add up to a majority. */
  canReachMajority(configuration: RingConfiguration, mayGrant: (voter: MemberId) => boolean): boolean {
    const possible = configuration.members.filter(
      (member) => member.voter && (this.#grants.has(formatMember(member)) || mayGrant(member)),
    );
    return possible.length >= majorityOf(configuration);
  }
}
