import type { StoryEvent } from '@skep/contract/events/story';
import { expect, it } from 'vitest';
import { changeAt, changesOf } from './changes.ts';

const event = (seconds: number, kind: string, data: object, slot?: string) =>
  ({ atMs: 1_000 * seconds, kind, data, slot }) as StoryEvent;

const changes = changesOf([
  event(10, 'update-started', { update: 1, machines: 3 }),
  event(20, 'update-ended', { update: 1, state: 'failed', message: 'It keeps failing.' }),
  event(100, 'update-started', { update: 2, machines: 3 }),
  event(110, 'update-started', { update: 3, machines: 1 }),
  event(115, 'member-joined', { members: 'db-1,db-4' }, 'db-4'),
  event(120, 'update-ended', { update: 3, state: 'complete' }),
  event(200, 'member-left', { members: 'db-1' }, 'db-4'),
  event(300, 'member-left', { member: 'bootstrap-2@1' }, 'bootstrap-1'),
]);

it.each([
  [5, undefined],
  [15, 'Rolling update 1 is running.'],
  [90, 'Rolling update 1 has failed.'],
  [116, 'Rolling update 3 is running.'],
  [121, 'Rolling update 3 is complete.'],
  [150, undefined],
  [201, 'db-4 has left.'],
  [301, undefined],
])('at %d s, the news is: %s', (seconds, text) => {
  expect(changeAt(changes, 1_000 * seconds)?.text).toBe(text);
});

it('ends an update when another one takes over', () => {
  expect(changes[1]).toMatchObject({ update: 2, untilMs: 110_000, outcome: 'was replaced' });
});
