import { expect, it } from 'vitest';
import type { FaultKind } from '../faults/kinds.ts';
import { inOrderOfTime, redeploymentsOf, type StoryEvent, storyOf } from './story.ts';

const machine = (slot: string, generation = 1) => ({ slot, generation });

function fault(atMs: number, kind: FaultKind, nodes: string, forMs = 0): StoryEvent {
  return { atMs, kind: 'fault-injected', data: { fault: '1', kind, nodes, forMs } };
}

function lease(atMs: number, slot: string, term: number): StoryEvent {
  return { atMs, kind: 'lease-granted', ...machine(slot), data: { term } };
}

function verdict(atMs: number, reporter: string, member: string): StoryEvent {
  return { atMs, kind: 'member-dead', ...machine(reporter), data: { member, cause: 'silence' } };
}

/** The new machine joins after 300 ms and serves after 400 ms. */
function replacement(atMs: number, slot: string, generation: number): StoryEvent[] {
  const next = machine(slot, generation);
  const data = { from: generation - 1, term: 2, by: 'watchdog', cause: 'silence', reason: '', heard: false };
  return [
    { atMs, kind: 'redeployment-accepted', ...next, data },
    { atMs: atMs + 300, kind: 'node-joined', ...next, data: { attempt: 1 } },
    { atMs: atMs + 400, kind: 'node-serving', ...next, data: {} },
  ];
}

it('counts the wait for an election in the replacement of a follower that died with the leader', () => {
  const story = storyOf([
    lease(0, 'bootstrap-1', 1),
    fault(1_000, 'crash', 'bootstrap-1, bootstrap-2'),
    verdict(1_020, 'bootstrap-3', 'bootstrap-2@1'),
    lease(1_150, 'bootstrap-3', 2),
    ...replacement(1_200, 'bootstrap-2', 2),
  ]);
  expect(redeploymentsOf(story)).toEqual([
    { ...machine('bootstrap-2', 2), atMs: 1_000, detectMs: 20, electMs: 130, replaceMs: 350, joinMs: 100 },
  ]);
});

it('names the first node that noticed a death, even if its report came last', () => {
  const { healings } = storyOf(
    inOrderOfTime([
      { atMs: 30, kind: 'node-dead', ...machine('bootstrap-2'), data: { evidence: 'SIGKILL' } },
      { ...verdict(900, 'bootstrap-3', 'bootstrap-2@1'), happenedAtMs: 20 },
    ]),
  );
  expect(healings).toMatchObject([{ noticedBy: 'bootstrap-3', steps: { noticed: 20 } }]);
});

it('times each machine that a long fault silences from its own birth', () => {
  const story = storyOf([
    fault(1_000, 'partition', 'bootstrap-2', 60_000),
    ...replacement(8_000, 'bootstrap-2', 2),
    ...replacement(20_000, 'bootstrap-2', 3),
  ]);
  expect(redeploymentsOf(story).map(({ atMs }) => atMs)).toEqual([1_000, 8_000]);
});

it('finds the nodes of a fault in groups whose names have digits', () => {
  const data = {
    fault: '1',
    kind: 'partition',
    nodes: 'libp2p-1, v2-10, control-api',
    forMs: 1_000,
  } as const;
  const { faults } = storyOf([{ atMs: 0, kind: 'fault-injected', data }]);
  expect(faults[0]!.slots).toEqual(['libp2p-1', 'v2-10', 'control-api']);
});
