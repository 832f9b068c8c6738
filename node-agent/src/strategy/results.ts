/** Checks what a strategy returns, because the engine trusts its policies. Each check returns a safe copy. */
import type { ChokeRound, UploadPlan } from '@skep/p2p-core';
import type { Rating } from '@skep/p2p-core/reputation';

/** Throws an error with this message unless the rule holds. */
export function demand(holds: unknown, message: string): asserts holds {
  if (!holds) throw new Error(message);
}

/** Formats any value for a message. */
export function show(value: unknown): string {
  return typeof value === 'object' ? String(JSON.stringify(value)) : String(value);
}

export function checkPiece(index: number | undefined, candidates: readonly number[]): number | undefined {
  if (index === undefined || candidates.includes(index)) return index;
  throw new Error(
    `pickPiece returned ${show(index).slice(0, 60)}. Return one of candidates(), or undefined.`,
  );
}

export function checkPlan(plan: UploadPlan, round: ChokeRound): UploadPlan {
  demand(Array.isArray(plan?.queue), 'choosePeers returned no queue. Return { queue: [...] }.');
  const [queue, slots, peers] = [[...plan.queue], plan.slots, new Set(round.peers)];
  demand(
    queue.every((peer) => peers.has(peer)) && new Set(queue).size === queue.length,
    'choosePeers returned an invalid queue. List only objects from round.peers, each at most once.',
  );
  demand(
    slots === undefined || (Number.isInteger(slots) && slots >= 0),
    `choosePeers returned ${show(slots)} slots. Return a whole number, at least 0.`,
  );
  const advice =
    'choosePeers returned invalid limits. Return a Map from objects of round.peers to rates above 0.';
  demand(plan.limits === undefined || Symbol.iterator in Object(plan.limits), advice);
  const limits = plan.limits && new Map(plan.limits);
  for (const [peer, rate] of limits ?? [])
    demand(peers.has(peer) && typeof rate === 'number' && rate > 0, advice);
  return { queue, slots, limits };
}

export function checkRating(rating: Rating): Rating {
  const isCredit = (value: number) => Number.isFinite(value) && value >= 0;
  demand(
    isCredit(rating?.direct) &&
      Array.isArray(rating.witnesses) &&
      rating.witnesses.every((each) => typeof each?.witness === 'string' && isCredit(each.credit)),
    'rate returned an invalid rating. Return { direct, witnesses: [...] } with finite numbers, at least 0.',
  );
  return {
    direct: rating.direct,
    witnesses: rating.witnesses.map(({ witness, credit }) => ({ witness, credit })),
  };
}
