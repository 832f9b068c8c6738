/**
 * Anti-entropy (Demers et al. 1987). Two nodes compare digests of their member lists and exchange the lists
 * if the digests differ. This recovers updates that gossip lost, because gossip sends each update only a few
 * times.
 *
 * The digest treats `suspect` and `silent` as `alive`. Those states are temporary, and each node decides them
 * for itself.
 */
import type { Random } from '@skep/host';
import type { Claim, MemberId } from '../member.ts';
import { claimBytes, GOSSIP_BYTES, type RingMessage } from '../messages.ts';
import type { RingTiming } from '../timing.ts';

const MODULUS = 2 ** 48;

export interface AntiEntropyComponents {
  readonly random: Random;
  /** This node's claims about all members, including itself. */
  readonly claims: (now: number) => Iterable<Claim>;
  /** Picks a random live member, if there is one. */
  readonly partner: () => MemberId | undefined;
  /** Sends a message. If `claims` is set, it replaces the usual gossip. */
  readonly send: (to: MemberId, message: RingMessage, claims?: readonly Claim[]) => void;
}

/** Periodically starts an exchange with a random member, and responds to exchanges that others start. */
export class AntiEntropy {
  readonly #components: AntiEntropyComponents;
  readonly #intervalMs: number;
  #nextMs = Number.POSITIVE_INFINITY;

  constructor(components: AntiEntropyComponents, { syncIntervalMs }: RingTiming) {
    this.#components = components;
    this.#intervalMs = syncIntervalMs;
  }

  /** When to call `wake` next. Infinity until the first call to `begin`. */
  get nextDueMs(): number {
    return this.#nextMs;
  }

  wake(now: number): void {
    if (now < this.#nextMs) return;
    const partner = this.#components.partner();
    if (partner !== undefined) this.begin(now, partner);
    else this.#nextMs = now + this.#intervalMs;
  }

  begin(now: number, partner: MemberId): void {
    // Add jitter so that the nodes do not all sync at once.
    this.#nextMs = now + this.#intervalMs * (0.75 + this.#components.random.float() / 2);
    this.#components.send(partner, { kind: 'sync', digest: digestOf(this.#components.claims(now)) });
  }

  receive(now: number, from: MemberId, message: Extract<RingMessage, { kind: 'sync' | 'sync-page' }>): void {
    if (message.kind === 'sync-page') {
      if (message.wanted) this.#sendPages(now, from, false);
    } else if (message.digest !== digestOf(this.#components.claims(now))) this.#sendPages(now, from, true);
  }

  #sendPages(now: number, to: MemberId, wanted: boolean): void {
    const pages = pagesOf(this.#components.claims(now), GOSSIP_BYTES);
    pages.forEach((claims, index) => {
      this.#components.send(to, { kind: 'sync-page', wanted: wanted && index === pages.length - 1 }, claims);
    });
  }
}

/** An order-independent 48-bit digest of the claims that need syncing. */
export function digestOf(claims: Iterable<Claim>): number {
  let sum = 0;
  for (const claim of claims) if (needsSync(claim)) sum = (sum + hashOf(claim)) % MODULUS;
  return sum;
}

/**
 * Splits the claims that need syncing into pages of at most `roomBytes`. Returns at least one page, which may
 * be empty.
 */
export function pagesOf(claims: Iterable<Claim>, roomBytes: number): Claim[][] {
  const pages: Claim[][] = [[]];
  let room = roomBytes;
  for (const claim of claims) {
    if (!needsSync(claim)) continue;
    const bytes = claimBytes(claim);
    if (bytes > room) {
      pages.push([]);
      room = roomBytes;
    }
    room -= bytes;
    pages.at(-1)!.push(claim);
  }
  return pages;
}

/** Every node assumes that a member is alive at incarnation 0, so that state needs no syncing. */
function needsSync({ incarnation, standing }: Claim): boolean {
  return incarnation > 0 || standing === 'dead' || standing === 'left';
}

/** A 48-bit hash, built from two FNV-1a hashes with different initial values. */
function hashOf({ member, incarnation, standing }: Claim): number {
  const lasting = standing === 'dead' || standing === 'left' ? standing : '';
  const text = `${member.slot} ${member.generation} ${incarnation} ${lasting}`;
  let low = 0x811c9dc5;
  let high = 0x01000193;
  for (let index = 0; index < text.length; index += 1) {
    const unit = text.charCodeAt(index);
    low = Math.imul(low ^ unit, 0x01000193);
    high = Math.imul(high ^ unit, 0x01000193);
  }
  return (high & 0xffff) * 2 ** 32 + (low >>> 0);
}
