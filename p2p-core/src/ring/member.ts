/**
 * Member identities, and the rule that decides between two claims about a member.
 *
 * Claims are totally ordered, by incarnation and then by severity. Merging is therefore commutative,
 * associative and idempotent, and gossip may be reordered or duplicated. An incarnation is a counter that
 * only the member itself raises, to refute a false claim (SWIM, section 4.2).
 */

/** Identifies a machine. The generations of a slot are numbered from 1. */
export interface MemberId {
  readonly slot: string;
  readonly generation: number;
}

export type MemberState = 'alive' | 'suspect' | 'dead' | 'left';

/** How a death was detected. Evidence counts immediately, and silence only after the grace period. */
export type DeathCause = 'evidence' | 'silence';

/**
 * Member states in order of severity. `silent` means dead by silence, and `dead` means dead by evidence. The
 * wire format uses the index.
 */
export const standings = ['alive', 'suspect', 'silent', 'dead', 'left'] as const;
export type Standing = (typeof standings)[number];

/** A gossiped statement about a member's state. */
export interface Claim {
  readonly member: MemberId;
  readonly incarnation: number;
  readonly standing: Standing;
  /** For `suspect` and `silent`: the member that reports the silence. */
  readonly accuser?: MemberId;
  /** For `suspect` and `silent`: the time since the last known contact with the member. */
  readonly silentMs?: number;
}

/** Whether `claim` overrides `held`, the stored claim about the same member. */
export function outranks(
  claim: Pick<Claim, 'incarnation' | 'standing'>,
  held: Pick<Claim, 'incarnation' | 'standing'>,
): boolean {
  if (claim.incarnation !== held.incarnation) return claim.incarnation > held.incarnation;
  return standings.indexOf(claim.standing) > standings.indexOf(held.standing);
}

export function stateOf(standing: Standing): MemberState {
  return standing === 'silent' ? 'dead' : standing;
}

/** Whether the member is dead, by evidence or by silence. */
export function isDead(standing: Standing): boolean {
  return standing === 'dead' || standing === 'silent';
}

/** Returns `slot@generation`, for use as a map key and in messages. */
export function formatMember(member: MemberId): string {
  return `${member.slot}@${member.generation}`;
}

export function sameMember(a: MemberId | undefined, b: MemberId | undefined): boolean {
  return a !== undefined && b !== undefined && a.slot === b.slot && a.generation === b.generation;
}
