import type { FileStat } from '@skep/host';
import { expect, test } from 'vitest';
import {
  type FileEvent,
  type FileRecord,
  type FileState,
  nextState,
  own,
  recordToSave,
} from './file-state.ts';

const first: FileRecord = { kind: 'synced', identity: '7:first' };
const later: FileRecord = { kind: 'synced', identity: '7:later' };
const changed = (before: FileRecord): FileState => ({ kind: 'changed', before });
const foreign = (before?: FileRecord): FileState => ({ kind: 'foreign', before });

const events: FileEvent[] = [
  { kind: 'resumed', record: later },
  { kind: 'modified', record: later },
  { kind: 'removed' },
  { kind: 'differs' },
  { kind: 'cleared' },
];

test.each<[string, FileState, FileState[]]>([
  ['own', own, [changed(later), changed(later), own, foreign(), own]],
  ['changed', changed(first), [changed(later), changed(first), own, foreign(first), changed(first)]],
  ['foreign', foreign(), [foreign(later), foreign(later), foreign(), foreign(), own]],
  [
    'changed, then foreign',
    foreign(first),
    [foreign(later), foreign(first), foreign(), foreign(first), changed(first)],
  ],
])('a file that is %s has a next state for every event', (_, state, expected) => {
  expect(events.map((event) => nextState(state, event))).toEqual(expected);
});

const stat: FileStat = {
  kind: 'file',
  sizeBytes: 1,
  modifiedMs: 0,
  isExecutable: false,
  identity: '7:later',
};

test.each<[string, FileState, FileStat | undefined, boolean, FileRecord | undefined]>([
  ['the identity of an own file', own, stat, false, later],
  ['that an own file is missing', own, undefined, false, { kind: 'missing' }],
  ['the earlier identity of an incomplete changed file', changed(first), stat, false, first],
  ['the new identity of a complete changed file', changed(first), stat, true, later],
  ['nothing about a foreign file', foreign(first), stat, true, undefined],
])('the resume state records %s', (_, state, now, isComplete, expected) => {
  expect(recordToSave(state, now, isComplete)).toEqual(expected);
});
