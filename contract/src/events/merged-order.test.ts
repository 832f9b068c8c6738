import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { ClusterEvent } from './events.ts';
import { Causes, causesOf, mergedOrder, originOf } from './merged-order.ts';

interface EventInput {
  readonly at?: string;
  readonly kind: ClusterEvent['kind'];
  readonly lamport: number;
  readonly data?: object;
}

let sequence = 0;

/** `at` names the event's machine as slot@generation. */
function event({ at, kind, lamport, data = {} }: EventInput): ClusterEvent {
  sequence += 1;
  const [slot, generation] = at?.split('@') ?? [];
  return {
    sequence,
    cluster: 'bees',
    atMs: 0,
    kind,
    lamport,
    data,
    ...(slot === undefined ? {} : { slot, generation: Number(generation) }),
  } as ClusterEvent;
}

const A = 'bootstrap-1@1';
const B = 'bootstrap-2@1';
const C = 'bootstrap-3@1';

/** The events that follow a leader's death. */
function healing(): ClusterEvent[] {
  const inputs: EventInput[] = [
    { kind: 'node-joined', at: A, lamport: 1 },
    { kind: 'node-joined', at: B, lamport: 2 },
    { kind: 'node-dead', at: C, lamport: 10, data: { evidence: 'exited with status 137' } },
    {
      kind: 'member-dead',
      at: A,
      lamport: 12,
      data: { member: C, cause: 'evidence', detail: 'exited with status 137' },
    },
    { kind: 'member-dead', at: B, lamport: 12, data: { member: C, cause: 'evidence' } },
    { kind: 'election-started', at: A, lamport: 20, data: { term: 5, phase: 'pre-vote' } },
    { kind: 'election-started', at: A, lamport: 24, data: { term: 5, phase: 'vote' } },
    { kind: 'vote-granted', at: B, lamport: 27, data: { term: 5, candidate: A } },
    { kind: 'leader-changed', at: A, lamport: 30, data: { term: 5, leader: A } },
    { kind: 'elected', at: A, lamport: 31, data: { term: 5 } },
    { kind: 'lease-granted', at: A, lamport: 35, data: { term: 5 } },
    { kind: 'leader-changed', at: B, lamport: 34, data: { term: 5, leader: A } },
    { kind: 'agent-lease-granted', at: A, lamport: 38, data: { term: 5, durationMs: 5_000 } },
    { kind: 'redeployment-asked', at: A, lamport: 39, data: { slot: 'bootstrap-3', generation: 1, term: 5 } },
    {
      kind: 'redeployment-accepted',
      at: 'bootstrap-3@2',
      lamport: 42,
      data: { from: 1, term: 5, by: A },
    },
    // A retry after a late response. It is not the cause of any event.
    { kind: 'redeployment-asked', at: A, lamport: 43, data: { slot: 'bootstrap-3', generation: 1, term: 5 } },
    {
      kind: 'configuration-adopted',
      at: B,
      lamport: 46,
      data: { version: 2, added: 'bootstrap-3@2', removed: C },
    },
    { kind: 'generation-over', at: C, lamport: 50, data: { member: C, newGeneration: 2 } },
    { kind: 'ring-changed', at: 'bootstrap-4@1', lamport: 60, data: { change: 'promoted', version: 3 } },
    { kind: 'configuration-adopted', at: B, lamport: 62, data: { version: 3 } },
  ];
  return inputs.map(event);
}

/** `effect < cause` for each pair, by kind and origin. */
function described(ordered: readonly ClusterEvent[]): string[] {
  const name = (place: number) => `${ordered[place]!.kind} ${originOf(ordered[place]!)}`;
  return causesOf(ordered).map(({ from, to }) => `${name(to)} < ${name(from)}`);
}

describe('the merged order', () => {
  it('sorts by timestamp, then origin, then sequence', () => {
    const events = [
      event({ kind: 'elected', at: B, lamport: 7 }),
      event({ kind: 'node-joined', at: B, lamport: 7 }),
      event({ kind: 'elected', at: A, lamport: 7 }),
      event({ kind: 'lease-lost', at: A, lamport: 7 }),
      event({ kind: 'elected', at: B, lamport: 3 }),
    ];
    expect(mergedOrder(events).map((each) => [each.lamport, originOf(each), each.kind])).toEqual([
      [3, B, 'elected'],
      [7, A, 'elected'],
      [7, A, 'lease-lost'],
      [7, B, 'elected'],
      [7, 'control-api', 'node-joined'],
    ]);
  });

  it('does not depend on the input order', () => {
    const events = healing();
    const expected = mergedOrder(events);
    fc.assert(
      fc.property(fc.shuffledSubarray(events, { minLength: events.length }), (shuffled) => {
        expect(mergedOrder(shuffled)).toEqual(expected);
      }),
    );
  });
});

describe('causes', () => {
  it('are found only when an effect identifies its cause', () => {
    expect(described(mergedOrder(healing()))).toEqual([
      `member-dead ${A} < node-joined control-api`,
      `member-dead ${A} < node-dead control-api`,
      // This event has no `detail`, so it cannot be linked to node-dead.
      `member-dead ${B} < node-joined control-api`,
      `vote-granted ${B} < election-started ${A}`,
      `elected ${A} < election-started ${A}`,
      `leader-changed ${B} < elected ${A}`,
      'lease-granted control-api < elected bootstrap-1@1',
      `agent-lease-granted ${A} < lease-granted control-api`,
      `redeployment-accepted control-api < redeployment-asked ${A}`,
      `configuration-adopted ${B} < redeployment-accepted control-api`,
      `generation-over ${C} < redeployment-accepted control-api`,
      `configuration-adopted ${B} < ring-changed control-api`,
    ]);
  });

  it('include a leader transfer if the election had no pre-vote', () => {
    const transfer = event({ kind: 'leader-transfer', at: A, lamport: 5, data: { term: 6, to: B } });
    const candidacy = (lamport: number, phase: string) =>
      event({ kind: 'election-started', at: B, lamport, data: { term: 6, phase } });
    expect(described([transfer, candidacy(8, 'vote')])).toEqual([
      `election-started ${B} < leader-transfer ${A}`,
    ]);
    expect(described([transfer, candidacy(3, 'pre-vote'), candidacy(8, 'vote')])).toEqual([]);
  });

  it('do not depend on how events from different origins are interleaved', () => {
    const events = healing();
    const origins = [...new Set(events.map(originOf))];
    const pairsOf = (inputs: readonly ClusterEvent[]) => {
      const causes = new Causes<ClusterEvent>();
      return inputs
        .flatMap((one) => causes.add(one))
        .map(({ cause, effect }) => `${cause.sequence} ${effect.sequence}`)
        .sort();
    };
    // Events from one origin must stay in order.
    const inOrder = mergedOrder(events);
    const expected = pairsOf(inOrder);
    expect(expected.length).toBe(12);
    const turns = fc.array(fc.nat(origins.length - 1), { minLength: 200, maxLength: 200 });
    fc.assert(
      fc.property(turns, (order) => {
        const queues = origins.map((origin) => inOrder.filter((one) => originOf(one) === origin));
        const inputs = [...order, ...origins.flatMap((_, index) => Array(20).fill(index))].flatMap(
          (index) => {
            const next = queues[index as number]!.shift();
            return next === undefined ? [] : [next];
          },
        );
        expect(inputs.length).toBe(events.length);
        expect(pairsOf(inputs)).toEqual(expected);
      }),
      { numRuns: 50 },
    );
  });
});
