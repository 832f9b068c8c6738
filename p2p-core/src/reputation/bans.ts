/** A node's bans. Each repeated ban lasts twice as long. After a ban, the peer is on parole for a week. */

import { backoffMs } from '@skep/host/timing';
import type { PeerName } from './peer-name.ts';

const FIRST_BAN_MS = 3_600_000;
export const MAX_BAN_MS = 7 * 24 * 3_600_000;
const PAROLE_MS = MAX_BAN_MS;
/** A ban that ends early still lasts 2 s the first time, then 8 s, and from then on 15 s. */
const minBanMs = [2_000, 8_000, 15_000];
export const MAX_BANS = 10_000;

export interface Ban {
  readonly peer: PeerName;
  readonly reason: string;
  /** 1 for the first ban. Starts again after a parole without a ban. */
  readonly count: number;
  /** Start and end, in milliseconds since the Unix epoch. */
  readonly sinceMs: number;
  readonly untilMs: number;
}

export class Bans {
  /** The last ban of each peer, oldest first. */
  readonly #last = new Map<PeerName, Ban>();

  /** Returns the new ban, or undefined if the peer is banned already. */
  add(peer: PeerName, reason: string, nowMs: number): Ban | undefined {
    if (this.isBanned(peer, nowMs)) return undefined;
    const count = this.hasRecord(peer, nowMs) ? this.#last.get(peer)!.count + 1 : 1;
    const lengthMs = backoffMs({ firstMs: FIRST_BAN_MS, maxMs: MAX_BAN_MS }, count - 1);
    const ban = { peer, reason, count, sinceMs: nowMs, untilMs: nowMs + lengthMs };
    this.put(ban);
    return ban;
  }

  /** Stores a ban as it is. */
  put(ban: Ban): void {
    this.#last.delete(ban.peer);
    this.#last.set(ban.peer, ban);
    if (this.#last.size > MAX_BANS) this.#last.delete(this.#last.keys().next().value!);
  }

  /** Ends a ban now, if it has lasted its minimum time. */
  endEarly(peer: PeerName, nowMs: number): void {
    if (!this.isBanned(peer, nowMs)) return;
    const ban = this.#last.get(peer)!;
    const minMs = minBanMs[ban.count - 1] ?? minBanMs.at(-1)!;
    if (nowMs - ban.sinceMs >= minMs) this.put({ ...ban, untilMs: nowMs });
  }

  isBanned(peer: PeerName, nowMs: number): boolean {
    return nowMs < (this.#last.get(peer)?.untilMs ?? -Infinity);
  }

  /** Whether the peer is banned or on parole. */
  hasRecord(peer: PeerName, nowMs: number): boolean {
    return this.isBanned(peer, nowMs - PAROLE_MS);
  }

  /** The last bans of the peers that are banned or on parole, oldest first. */
  records(nowMs: number): Ban[] {
    return [...this.#last.values()].filter(({ peer }) => this.hasRecord(peer, nowMs));
  }
}
