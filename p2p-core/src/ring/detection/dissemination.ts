/**
 * The gossip queue (SWIM, section 4.1). Each claim is attached to O(log N) outgoing messages, which reaches
 * all members with high probability. Claims that have been sent least often go first.
 */
import { type Claim, formatMember, type MemberId, sameMember } from '../member.ts';
import { claimBytes } from '../messages.ts';

interface Entry {
  readonly claim: Claim;
  readonly putMs: number;
  /** True if the claim was replaced or forgotten. */
  stale: boolean;
}

export class Dissemination {
  readonly #copies: () => number;
  /** Queued claims, indexed by how often they have been sent. */
  readonly #levels: Entry[][] = [];
  /** Queued claims by member, then by accuser. Claims without an accuser use the empty string. */
  readonly #byMember = new Map<string, Map<string, Entry>>();

  /** `copies` returns how many times to send each claim. */
  constructor({ copies }: { readonly copies: () => number }) {
    this.#copies = copies;
  }

  get isEmpty(): boolean {
    return this.#byMember.size === 0;
  }

  /**
   * Queues a claim and replaces older ones about the member. One suspicion can have a claim for each accuser.
   */
  put(now: number, claim: Claim): void {
    const key = formatMember(claim.member);
    let held = this.#byMember.get(key);
    const [one] = held?.values() ?? [];
    const sameState = one?.claim.standing === claim.standing && one.claim.incarnation === claim.incarnation;
    if (held === undefined || !sameState) {
      this.forget(claim.member);
      held = new Map();
      this.#byMember.set(key, held);
    }
    const accuser = claim.accuser === undefined ? '' : formatMember(claim.accuser);
    const before = held.get(accuser);
    if (before !== undefined) before.stale = true;
    const entry = { claim, putMs: now, stale: false };
    held.set(accuser, entry);
    this.#level(0).push(entry);
  }

  forget(member: MemberId): void {
    const key = formatMember(member);
    for (const entry of this.#byMember.get(key)?.values() ?? []) entry.stale = true;
    this.#byMember.delete(key);
  }

  /** Returns up to `roomBytes` of claims for a message to `to`, with `silentMs` brought up to date. */
  take(now: number, to: MemberId, roomBytes: number): Claim[] {
    if (this.isEmpty) return [];
    const claims: Claim[] = [];
    const copies = this.#copies();
    let room = roomBytes;
    // Move claims to the next level only after the loop, so that none is picked twice.
    const picked: { entry: Entry; sendCount: number }[] = [];
    for (let sendCount = 0; sendCount < this.#levels.length && room > 0; sendCount += 1) {
      const kept: Entry[] = [];
      for (const entry of this.#levels[sendCount]!) {
        if (entry.stale) continue;
        const claim = aged(entry.claim, now - entry.putMs);
        const bytes = claimBytes(claim);
        if (bytes > room || sameMember(claim.member, to)) {
          if (bytes > room) room = 0;
          kept.push(entry);
          continue;
        }
        room -= bytes;
        claims.push(claim);
        picked.push({ entry, sendCount });
      }
      this.#levels[sendCount] = kept;
    }
    for (const { entry, sendCount } of picked) {
      if (sendCount + 1 < copies) this.#level(sendCount + 1).push(entry);
      else this.#drop(entry);
    }
    return claims;
  }

  #level(sendCount: number): Entry[] {
    while (this.#levels.length <= sendCount) this.#levels.push([]);
    return this.#levels[sendCount]!;
  }

  #drop(entry: Entry): void {
    const key = formatMember(entry.claim.member);
    const held = this.#byMember.get(key);
    if (held === undefined) return;
    for (const [accuser, other] of held) if (other === entry) held.delete(accuser);
    if (held.size === 0) this.#byMember.delete(key);
  }
}

function aged(claim: Claim, ms: number): Claim {
  return claim.silentMs === undefined ? claim : { ...claim, silentMs: claim.silentMs + ms };
}
