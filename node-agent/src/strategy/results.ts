/** Checks what a strategy reads and returns, because the engine trusts its policies. Each check returns a safe copy. */
import {
  type ChokePeer,
  type ChokeRound,
  type PlaceReason,
  placeReasons,
  type UploadPlan,
} from '@skep/p2p-core';
import type { Rating } from '@skep/p2p-core/reputation';

/** Throws an error with this message unless the rule holds. */
export function demand(holds: unknown, message: string): asserts holds {
  if (!holds) throw new Error(message);
}

/** Formats any value for a message. */
export function show(value: unknown): string {
  return typeof value === 'object' ? String(JSON.stringify(value)) : String(value);
}

const guards = new WeakMap<object, object>();

/**
 * Returns a read-only view that throws for an unknown field, always the same one for an object. Nothing checks a
 * strategy's types, so a misspelled field would otherwise give wrong results that look right.
 */
export function guard<T extends object>(value: T): T {
  const view =
    guards.get(value) ??
    new Proxy(value, {
      get(target, key) {
        if (typeof key === 'symbol' || key in target || key === 'toJSON') return Reflect.get(target, key);
        throw new Error(`There is no field ${key}. Use one of: ${Object.keys(target).join(', ')}.`);
      },
      set(_, key) {
        throw new Error(`Cannot set ${String(key)}. Keep your own data in a variable or a Map.`);
      },
    });
  guards.set(value, view);
  return view as T;
}

export function checkPiece(index: number | undefined, candidates: readonly number[]): number | undefined {
  if (index === undefined || candidates.includes(index)) return index;
  demand(typeof index !== 'function', 'pickPiece returned a function. Call it, as in rarest().');
  throw new Error(
    `pickPiece returned ${show(index).slice(0, 60)}. Return one of candidates(), or undefined.`,
  );
}

/** The plan names the guarded views of the round's peers. The copy names the peers. */
export function checkPlan(plan: UploadPlan, round: ChokeRound): UploadPlan {
  demand(Array.isArray(plan?.queue), 'choosePeers returned no queue. Return { queue: [...] }.');
  const unknown = Object.keys(plan).find(
    (key) => !['queue', 'slots', 'limits', 'roundMs', 'isStrict', 'reasons'].includes(key),
  );
  demand(
    unknown === undefined,
    `choosePeers returned ${unknown}. Return only queue, slots, limits, roundMs, isStrict and reasons.`,
  );
  const [queue, { slots, roundMs, isStrict }] = [[...plan.queue], plan];
  demand(
    roundMs === undefined || (typeof roundMs === 'number' && roundMs >= 1_000),
    `choosePeers returned a round of ${show(roundMs)} ms. Return at least 1000.`,
  );
  demand(
    typeof (isStrict ?? false) === 'boolean',
    'choosePeers returned an invalid isStrict. Return true or false.',
  );
  const peers = new Map(round.peers.map((peer) => [guard(peer), peer]));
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
  const limits = new Map<ChokePeer, number>();
  for (const [peer, rate] of plan.limits ?? []) {
    demand(peers.has(peer) && typeof rate === 'number' && rate > 0, advice);
    limits.set(peers.get(peer)!, rate);
  }
  const reasons = checkReasons(plan.reasons ?? new Map(), peers);
  return { queue: queue.map((peer) => peers.get(peer)!), slots, limits, roundMs, isStrict, reasons };
}

/** `peers` maps each guarded view to its peer. */
function checkReasons(
  reasons: ReadonlyMap<ChokePeer, PlaceReason>,
  peers: ReadonlyMap<ChokePeer, ChokePeer>,
): Map<ChokePeer, PlaceReason> {
  const advice = `choosePeers returned invalid reasons. Return a Map from objects of round.peers to one of: ${placeReasons.join(', ')}.`;
  demand(Symbol.iterator in Object(reasons), advice);
  const copy = new Map<ChokePeer, PlaceReason>();
  for (const [peer, reason] of reasons) {
    demand(peers.has(peer) && placeReasons.includes(reason), advice);
    copy.set(peers.get(peer)!, reason);
  }
  return copy;
}

/** Returns the position of the request, or -1 for undefined. */
export function checkRequest(request: unknown, requests: readonly unknown[]): number {
  const isValid = request === undefined || requests.includes(request);
  demand(
    isValid,
    'pickRequest returned an invalid request. Return an object from choice.requests, or undefined.',
  );
  return requests.indexOf(request);
}

export function checkSuggestions(pieces: readonly number[], pieceCount: number): number[] {
  demand(
    Array.isArray(pieces) &&
      pieces.every((index) => Number.isInteger(index) && index >= 0 && index < pieceCount),
    'suggestPieces returned invalid pieces. Return a list of whole numbers below pieceCount.',
  );
  return [...pieces];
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
