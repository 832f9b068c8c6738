/** The interface of a reputation policy. To add one, write a file in `policies/` and list it in its index. */
import type { Account } from './ledger.ts';
import type { PeerName } from './peer-name.ts';
import type { Shares } from './witnesses.ts';

/** Everything that one node knows about its peers. */
export interface Evidence {
  /** Milliseconds since the Unix epoch. */
  readonly nowMs: number;
  /** Whether the priority is for a torrent that the node seeds. */
  readonly isSeeding: boolean;
  /** The node's own measurements. */
  accountOf(peer: PeerName): Account;
  /** The number of witnesses in the address group of a witness, including itself. */
  groupSizeOf(witness: PeerName): number;
  /** The claims of each witness, which may be lies. A witness never names itself. */
  readonly reports: ReadonlyMap<PeerName, Shares>;
}

/** One witness's part of a priority. */
export interface Testimony {
  readonly witness: PeerName;
  readonly credit: number;
}

/** A peer's priority is `direct` plus the credit from all witnesses. All numbers are finite and at least 0. */
export interface Rating {
  readonly direct: number;
  readonly witnesses: readonly Testimony[];
}

export interface ReputationPolicy {
  readonly name: string;
  /** Whether the node exchanges shares with its peers (`sk_credit`). */
  readonly usesShares: boolean;
  /** Whether the peers of one subnet count as one when they compete for connections and optimistic slots. */
  readonly usesGroups: boolean;
  /** Called for each connected peer in each round of the choker. Must not throw. */
  rate(peer: PeerName, evidence: Evidence): Rating;
  /** Receives each accepted report. Only a policy with its own state needs this. */
  onReport?(witness: PeerName, shares: Shares): void;
}

/** Lists the witnesses that name `peer`, each with the credit that `creditOf` gives to its claim. */
export function testimonies(
  peer: PeerName,
  reports: Evidence['reports'],
  creditOf: (witness: PeerName, share: number) => number,
): Testimony[] {
  const found: Testimony[] = [];
  for (const [witness, shares] of reports) {
    const share = shares.get(peer);
    const credit = share === undefined ? 0 : creditOf(witness, share);
    if (credit > 0) found.push({ witness, credit });
  }
  return found;
}
