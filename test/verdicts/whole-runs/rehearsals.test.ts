/** Whole runs of scenarios with `update`, in simulated time. */
import type { RunRecord } from '@skep/contract';
import { expect, it } from 'vitest';
import { update, workload } from './scenarios.ts';
import type { Bug } from './scripted-store.ts';
import { simulatedRun } from './simulated-run.ts';

const rehearse = (fields: object, bug?: Bug) => simulatedRun({ workload, update, ...fields }, bug);
const resultsOf = ({ verdict, stages }: RunRecord) => [
  verdict,
  ...stages!.map(({ to, slots, outcome }) => `${slots.length} ${to} ${outcome}`),
];

it('goes there and back with one node, and then with all', async () => {
  const record = await rehearse({});
  expect(resultsOf(record)).toEqual([
    'passed',
    '1 new passed',
    '1 old passed',
    '4 new passed',
    '4 old passed',
  ]);
  expect(record.versionChanges!.map(({ slot, to }) => `${slot.at(-1)} ${to}`).join()).toBe(
    '4 new,4 old,4 new,3 new,2 new,1 new,4 old,3 old,2 old,1 old',
  );
  expect(record.warnings ?? []).toEqual([]);
});

it('says that the update has worked if only the way back fails', async () => {
  const record = await rehearse({}, 'cannot read the data once all are new');
  expect(resultsOf(record)).toEqual([
    'failed',
    '1 new passed',
    '1 old passed',
    '4 new passed',
    '4 old failed',
  ]);
  expect(record.stages![3]!.detail).toBe('programs failed on store-4, with the old version');
  expect(record.warnings).toEqual([expect.stringMatching(/^The update itself has worked, but its rollback/)]);
});

it.each([
  ['part-way', 'cannot read the data once all are new', ['1 new passed', '1 old passed', '4 new passed']],
  ['never', 'cannot read the new data', ['1 new passed', '3 new passed']],
] as const)('with `rollback: %s`, passes a program that %s', async (rollback, bug, stages) => {
  const record = await rehearse({ rollback }, bug);
  expect(resultsOf(record)).toEqual(['passed', ...stages]);
  expect(record.warnings).toEqual([expect.stringContaining('This run has not tried')]);
});

it('blames the stage that has lost a value, and leaves out the later ones', async () => {
  const record = await rehearse({}, 'loses values in its migration');
  expect(resultsOf(record)).toEqual([
    'failed',
    '1 new failed',
    '0 old not-judged',
    '0 new not-judged',
    '0 old not-judged',
  ]);
});

it('mixes no versions with maxUnavailable 100%', async () => {
  const store = { count: 4, command: 'store', ready: { log: 'listening' }, maxUnavailable: '100%' };
  const record = await rehearse({ cluster: { groups: { store } } });
  expect(resultsOf(record)).toEqual(['passed', '4 new passed', '4 old passed']);
});

it.each([
  { kind: 'crash', nodes: 'store-1', for: '2m' },
  { kind: 'pause', nodes: 'store-4', for: '2m' },
  { kind: 'partition', nodes: 'store-3', for: '2m' },
])('waits through a long $kind, and blames no program for that', async (fault) => {
  const record = await rehearse({ timeline: [{ at: '1s', fault }] });
  expect(resultsOf(record)).toEqual([
    'passed',
    '1 new passed',
    '1 old passed',
    '4 new passed',
    '4 old passed',
  ]);
});

it('ends an update although a fault without an end has taken a node', async () => {
  const timeline = [
    { at: '1s', fault: { kind: 'crash', nodes: 'store-2' } },
    { at: '2s', update: { to: 'new' } },
  ];
  expect(resultsOf(await rehearse({ timeline }))).toEqual(['passed', '4 new passed']);
});
