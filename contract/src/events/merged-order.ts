/**
 * Merges the events of all nodes into one log and finds causal links between them.
 *
 * The journal stores events in the order in which reports arrived. Sorting by Lamport timestamp puts every
 * cause before its effects (Communications of the ACM 21(7), 1978). Events with equal timestamps are
 * concurrent, and their origin breaks the tie.
 */

import { CONTROL_API_NODE } from '../faults/fault.ts';
import { type ClusterEvent, type JournalEvent, reporterOf } from './events.ts';

/** The fields that determine an event's order and causes. */
export type StampedEvent = JournalEvent & { readonly lamport: number };

/** A cause and its effect, as indexes into a list of events. */
export interface Causation {
  readonly from: number;
  readonly to: number;
}

/** The source of an event's timestamp: `control-api` or a machine such as `bootstrap-2@1`. */
export function originOf(event: JournalEvent): string {
  return reporterOf(event) === 'control-api' ? CONTROL_API_NODE : `${event.slot}@${event.generation}`;
}

/** Sorts events by Lamport timestamp, then origin, then journal sequence. */
export function mergedOrder(events: readonly ClusterEvent[]): ClusterEvent[] {
  return [...events].sort(
    (one, other) =>
      one.lamport - other.lamport || compare(originOf(one), originOf(other)) || one.sequence - other.sequence,
  );
}

/** Finds the causal links among events in merged order. The result is sorted by effect. */
export function causesOf(ordered: readonly StampedEvent[]): readonly Causation[] {
  const causes = new Causes();
  const places = new Map(ordered.map((event, place) => [event, place]));
  return ordered
    .flatMap((event) => causes.add(event))
    .map(({ cause, effect }) => ({ from: places.get(cause)!, to: places.get(effect)! }))
    .sort((one, other) => one.to - other.to || one.from - other.from);
}

/**
 * Pairs causes with effects. Events from one origin must be added in order; origins may be interleaved.
 *
 * A pair is reported only if the effect identifies its cause uniquely. For example, a vote identifies a
 * candidacy by term and candidate. If a cause repeats, as a retried request does, the first one counts.
 */
export class Causes<E extends StampedEvent = StampedEvent> {
  readonly #known = new Map<string, E>();
  /** Effects whose cause has not been added yet. */
  readonly #waiting = new Map<string, E[]>();
  /** Keyed by term and candidate. */
  readonly #preVotes = new Set<string>();
  readonly #begun = new Set<string>();

  /** Adds an event and returns the new pairs. */
  add(event: E): { readonly cause: E; readonly effect: E }[] {
    const origin = originOf(event);
    const pairs: { cause: E; effect: E }[] = [];
    for (const name of this.#causesNamed(event, origin)) {
      const cause = this.#known.get(name);
      if (cause !== undefined) pairs.push({ cause, effect: event });
      else this.#waiting.set(name, [...(this.#waiting.get(name) ?? []), event]);
    }
    const name = nameOf(event, origin);
    if (name !== undefined && !this.#known.has(name)) {
      this.#known.set(name, event);
      for (const effect of this.#waiting.get(name) ?? []) pairs.push({ cause: event, effect });
      this.#waiting.delete(name);
    }
    return pairs;
  }

  #causesNamed(event: E, origin: string): string[] {
    const names = causeNames(event, origin);
    if (event.kind === 'election-started') {
      const { term, phase } = event.data;
      // A candidate skips the pre-vote only after a leader transfer, so the transfer is then the cause.
      if (phase === 'vote' && !this.#preVotes.has(`${term} ${origin}`))
        names.push(`transfer ${term} ${origin}`);
      if (phase === 'pre-vote') this.#preVotes.add(`${term} ${origin}`);
    }
    // A machine's first event always follows its join.
    if (origin !== CONTROL_API_NODE && !this.#begun.has(origin)) names.push(`joined ${origin}`);
    this.#begun.add(origin);
    return names;
  }
}

/** The key by which effects refer to this event. */
function nameOf({ kind, slot, generation, data }: StampedEvent, origin: string): string | undefined {
  switch (kind) {
    case 'election-started':
      return data.phase === 'vote' ? `candidacy ${data.term} ${origin}` : undefined;
    case 'elected':
      return `elected ${data.term} ${origin}`;
    case 'leader-transfer':
      return `transfer ${data.term} ${data.to}`;
    case 'lease-granted':
      return `lease ${data.term}`;
    case 'node-dead':
      return `death ${slot}@${generation} ${data.evidence.slice(0, MAX_TEXT_LENGTH)}`;
    case 'redeployment-asked':
      return `asked ${data.term} ${data.slot}@${data.generation} ${origin}`;
    case 'redeployment-accepted':
    case 'node-added':
      return `admitted ${slot}@${generation}`;
    case 'ring-changed':
      return `ring ${data.version}`;
    case 'node-joined':
      return `joined ${slot}@${generation}`;
    case 'node-serving':
      return `serving ${slot}@${generation}`;
    default:
      return undefined;
  }
}

/** The keys of this event's causes. */
function causeNames({ kind, slot, generation, data }: StampedEvent, origin: string): string[] {
  switch (kind) {
    case 'vote-granted':
      return [`candidacy ${data.term} ${data.candidate}`];
    case 'elected':
      return [`candidacy ${data.term} ${origin}`];
    case 'lease-granted':
      return [`elected ${data.term} ${slot}@${generation}`];
    case 'agent-lease-granted':
      return [`lease ${data.term}`];
    case 'leader-changed':
      // A new leader emits leader-changed before elected, so elected is not the cause here.
      return data.leader === undefined || data.leader === origin
        ? []
        : [`elected ${data.term} ${data.leader}`];
    case 'member-dead':
      // Without `detail`, the node learned of the death by gossip or detected it itself. The control API's
      // `node-dead` event is then not the cause.
      return data.detail === undefined ? [] : [`death ${data.member} ${data.detail}`];
    case 'redeployment-accepted':
      return [`asked ${data.term} ${slot}@${data.from} ${data.by}`];
    case 'configuration-adopted':
      return [`ring ${data.version}`, ...(data.added?.split(' ') ?? []).map((name) => `admitted ${name}`)];
    case 'generation-over':
      return [`admitted ${slot}@${data.newGeneration}`];
    case 'node-launched':
    case 'node-joined':
      return [`admitted ${slot}@${generation}`];
    case 'node-serving':
      return [`joined ${slot}@${generation}`];
    case 'redeployment-complete':
      return [`serving ${slot}@${generation}`];
    default:
      return [];
  }
}

/** Agents truncate event text to this length. */
const MAX_TEXT_LENGTH = 400;

function compare(one: string, other: string): number {
  return one < other ? -1 : Number(one > other);
}
