import { expect, it } from 'vitest';
import { nodeRowsOf } from '../events/node-rows.ts';
import { faultEventOf, type StoryEvent, storyOf } from '../events/story.ts';
import { Fault } from './fault.ts';
import { type FaultKind, faultWords, stateDuring } from './kinds.ts';

const nodes = ['app-1', 'app-2'];
const forMs = 1_000;
const table: Record<FaultKind, [fields: object, words: string, state?: string][]> = {
  crash: [
    [{}, 'killed', 'down'],
    [{ power: true }, 'killed by a power cut', 'down'],
    [{ forMs, disk: 'lose' }, 'killed with disk loss', 'down'],
  ],
  stop: [[{}, 'stopped', 'down']],
  restart: [
    [{ disk: 'keep' }, 'restarted'],
    [{ disk: 'lose', power: true }, 'restarted by a power cut with disk loss'],
  ],
  pause: [[{ forMs }, 'paused', 'paused']],
  partition: [
    [{ forMs }, 'cut off', 'cut off'],
    [{ forMs, way: 'in' }, 'cut off (incoming only)', 'cut off'],
    [{ forMs, way: 'out' }, 'cut off (outgoing only)', 'cut off'],
    [{ forMs, ports: [80, 443] }, 'cut off at ports 80, 443', 'cut off'],
  ],
  degrade: [
    [{ forMs, delayMs: 50, lossRate: 0 }, 'slowed down', 'slowed down'],
    [{ forMs, lossRate: 0.07 }, 'slowed down by 7 % packet loss', 'slowed down'],
    [{ forMs, lossRate: 0.999 }, 'slowed down by 99.9 % packet loss', 'slowed down'],
    [{ forMs, lossRate: 1 }, 'cut off', 'cut off'],
    [{ forMs, lossRate: 1, with: ['app-3'] }, 'cut off', 'cut off'],
    [{ forMs, lossRate: 1, with: nodes }, 'cut off from each other', 'cut off'],
  ],
  clock: [[{ skewMs: 5 }, 'given a wrong clock']],
  disk: [
    [{ forMs, full: true }, 'given a full disk'],
    [{ forMs, delayMs: 5 }, 'given a bad disk'],
  ],
  move: [[{}, 'given a new address']],
  reset: [[{}, 'disconnected by a TCP reset']],
  custom: [[{ name: 'compaction', start: 'true' }, 'hit by compaction']],
};
const cases = Object.entries(table).flatMap(([kind, rows]) =>
  rows.map(([fields, words, state]) => ({ fault: Fault.parse({ kind, nodes, ...fields }), words, state })),
);

function injected(kind: FaultKind, atMs: number): StoryEvent {
  return {
    atMs,
    kind: 'fault-injected',
    data: { fault: String(atMs), kind, nodes: nodes.join(', '), forMs },
  };
}

it.each(cases)('$fault.kind: the nodes were $words', ({ fault, words, state }) => {
  expect([faultWords(fault), stateDuring(fault)]).toEqual([words, state]);
});

it.each([-3, 3])('the story has the same words if the journal is %i ms later than the run', (offsetMs) => {
  const events = cases.flatMap(({ fault }, place) => [
    { ...faultEventOf(fault), atMs: 10 * place },
    injected(fault.kind, 10 * place + offsetMs),
  ]);
  // An update restarts nodes without a `fault` event.
  events.push(injected('restart', -100));
  const { faults } = storyOf(events.sort((one, other) => one.atMs - other.atMs));
  expect(faults.map(faultWords)).toEqual(['restarted', ...cases.map(({ words }) => words)]);
});

it('the row of a node shows a loss of 100 % as a cut', () => {
  const [row] = nodeRowsOf([
    { atMs: 0, kind: 'node-added', slot: 'app-1', generation: 1, data: {} } as StoryEvent,
    { ...faultEventOf({ kind: 'degrade', nodes, with: nodes, lossRate: 1, forMs }), atMs: 1 },
    injected('degrade', 2),
  ]);
  expect(row!.outages.at(-2)).toMatchObject({ label: 'cut', words: 'cut off from each other' });
});

it('marks a custom fault in the rows of the nodes on which it has happened', () => {
  const onNode = (slot: string, atMs: number, kind: string, data: object) =>
    ({ atMs, kind, slot, generation: 1, data }) as StoryEvent;
  const rows = nodeRowsOf([
    ...nodes.map((slot) => onNode(slot, 0, 'node-added', {})),
    { ...faultEventOf({ kind: 'custom', name: 'compaction', nodes, start: 'true' }), atMs: 1 },
    injected('custom', 2),
    onNode('app-1', 3, 'fault-started', { fault: '2' }),
    onNode('app-2', 3, 'fault-started', { fault: '2', problem: 'It failed.' }),
  ]);
  expect(rows.map(({ events }) => events)).toEqual([[{ atMs: 3, text: 'hit by compaction' }], []]);
});
