/** The choice of the peers to upload to. See docs/explanation/engine.md#the-scheduler. */

/** A peer that wants our data. The object stays the same for a whole connection, so it can be the key of a map. */
export interface ChokePeer {
  /** The peer's subnet. Identities are free, but subnets are not. */
  readonly subnet: string;
  readonly connectedMs: number;
  /** The peer's credit according to the node's reputation policy. 0 for an unknown peer. */
  readonly priority: number;
  /** The peer's priority, added up over the rounds since it last had a slot. */
  readonly points: number;
  /** The time of the last round that found the peer in a slot, or -1. */
  readonly lastServedMs: number;
  /** Whether we let the peer download now. */
  readonly isUnchoked: boolean;
  /** Whether the peer lets us download now. */
  readonly isUnchokingUs: boolean;
  /** The peer has not answered our requests for a long time. */
  readonly isSnubbed: boolean;
  /** Payload from the peer, in bytes per second, averaged over about 5 s. */
  readonly downloadRate: number;
  /** Payload to the peer, in bytes per second, averaged over about 5 s. */
  readonly uploadRate: number;
  /** Payload from the peer since it connected. */
  readonly downloadedBytes: number;
  /** Payload to the peer since it connected. */
  readonly uploadedBytes: number;
}

/** What a node knows about one torrent at the start of a round. */
export interface ChokeRound {
  readonly nowMs: number;
  /** Returns a number in [0, 1). It repeats with the seed of a simulated run. */
  readonly random: () => number;
  readonly isSeeding: boolean;
  /** The upload limit in bytes per second. Without a limit, the highest rate that this torrent has reached. */
  readonly capacity: number;
  /** The number of slots that Skep would use, including the optimistic one. */
  readonly slots: number;
  readonly peers: readonly ChokePeer[];
  /** One of `peers`, drawn at random every 30 s (BEP 3, "optimistic unchoking"). */
  readonly optimistic: ChokePeer | undefined;
}

/** The reasons that a policy can give for a peer's place. contract/src/cluster/swarm-detail.ts describes each. */
export const placeReasons = [
  'rate',
  'optimistic',
  'turn',
  'reputation',
  'no-data',
  'snubbed',
  'subnet',
] as const;

/** Why a `ChokePolicy` has given a peer its place in the order of uploads. */
export type PlaceReason = (typeof placeReasons)[number];

/** Who may download until the next round. */
export interface UploadPlan {
  /**
   * Peers of the round, best first. The first ones get the slots. When one of them has nothing to ask for, the next
   * one takes its slot. Peers that become interested during the round join the end. A peer that is left out is choked.
   */
  readonly queue: readonly ChokePeer[];
  /** How many peers may download at once. @default round.slots */
  readonly slots?: number;
  /** Upload limits for single peers, in bytes per second and above 0. @default none */
  readonly limits?: ReadonlyMap<ChokePeer, number>;
  /** The time until the next round, at least 1 s. @default 3 s, or 10 s if the node has no upload limit */
  readonly roundMs?: number;
  /**
   * Slots as in BEP 3. An interested peer keeps its slot even while it asks for nothing, and a choked peer may not
   * finish its piece. @default false
   */
  readonly isStrict?: boolean;
  /** Why each peer has its place. The dashboard shows this, and the clustering metric reads it. @default none */
  readonly reasons?: ReadonlyMap<ChokePeer, PlaceReason>;
}

/** Decides to which peers a node uploads (BEP 3, "choking"). */
export interface ChokePolicy {
  /** Called for each torrent at the start of each round. */
  choosePeers(round: ChokeRound): UploadPlan;
}

/** A connection's rate counts in full from this age on. A short burst would otherwise look like a high rate. */
const PROVEN_RATE_MS = 5_000;

/**
 * A leech prefers the peers that send it the most (tit-for-tat), because nobody can forge that. Priority breaks
 * ties. A seed prefers the peers with the most points, like eMule's queue, and then those that have waited
 * longest. The last slot goes to the optimistic peer.
 */
export const defaultChokePolicy: ChokePolicy = {
  choosePeers(round) {
    const { slots, optimistic } = round;
    const { queue } = rank(round);
    const place = optimistic === undefined ? -1 : queue.indexOf(optimistic);
    if (place >= slots) queue.splice(slots - 1, 0, ...queue.splice(place, 1));
    return { queue };
  },
};

/** The default policy's queue, before the optimistic peer moves up. */
function rank({ nowMs, isSeeding, peers }: Omit<ChokeRound, 'random'>) {
  const rateOf = ({ downloadRate, connectedMs, isSnubbed }: ChokePeer) =>
    isSeeding || isSnubbed ? 0 : downloadRate * Math.min(1, (nowMs - connectedMs) / PROVEN_RATE_MS);
  const ranked = isSeeding
    ? peers.toSorted(byPoints)
    : peers.toSorted(
        (a, b) => +a.isSnubbed - +b.isSnubbed || rateOf(b) - rateOf(a) || b.priority - a.priority,
      );
  const isSending = (peer: ChokePeer) => rateOf(peer) > 0;
  // Reports and order of arrival are easy to forge, so one subnet must not win all slots with them.
  return { queue: alternateSubnets(ranked, isSending), isSending };
}

/**
 * Returns the rule of the default policy that decided for each peer of a round.
 * contract/src/cluster/swarm-detail.ts describes each reason.
 */
export function defaultReasons(round: Omit<ChokeRound, 'random'>) {
  const { queue, isSending } = rank(round);
  const subnets = new Set<string>();
  function reasonOf(peer: ChokePeer, place: number) {
    const hasNeighbourAhead = subnets.has(peer.subnet);
    subnets.add(peer.subnet);
    if (peer.isUnchoked && peer === round.optimistic && place >= round.slots) return 'optimistic';
    if (isSending(peer)) return 'rate';
    if (!peer.isUnchoked && hasNeighbourAhead) return 'subnet';
    if (round.isSeeding) return 'turn';
    if (!peer.isUnchoked) return peer.isSnubbed ? 'snubbed' : 'no-data';
    return peer.priority > 0 ? 'reputation' : 'spare';
  }
  return new Map(queue.map((peer, place) => [peer, reasonOf(peer, place)] as const));
}

/**
 * Returns the reason that a plan gives for a peer. Slots change hands during a round, so a reason to wait can belong
 * to a peer that is served, and the other way round.
 */
export function plannedReason({ reasons }: Pick<UploadPlan, 'reasons'>, peer: ChokePeer) {
  const reason = reasons?.get(peer);
  if (reason === undefined) return 'strategy';
  if (reason === 'rate' || reason === 'turn') return reason;
  const isReasonToServe = reason === 'optimistic' || reason === 'reputation';
  if (peer.isUnchoked) return isReasonToServe ? reason : 'spare';
  return isReasonToServe ? 'strategy' : reason;
}

/** Sorts by points, and then by the time of waiting. */
export const byPoints = (a: ChokePeer, b: ChokePeer): number =>
  b.points - a.points || a.lastServedMs - b.lastServedMs;

/** Moves each subnet's second peer behind the first peers of all subnets, and so on. Exempt peers stay. */
export function alternateSubnets<P extends ChokePeer>(
  peers: readonly P[],
  isExempt = (_peer: P) => false,
): P[] {
  const counts = new Map<string, number>();
  return peers
    .map((peer) => {
      const place = counts.get(peer.subnet) ?? 0;
      counts.set(peer.subnet, place + 1);
      return { peer, place: isExempt(peer) ? 0 : place };
    })
    .sort((a, b) => a.place - b.place)
    .map(({ peer }) => peer);
}
