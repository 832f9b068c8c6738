import type { StoryEvent } from '@skep/contract/events/story';
import { expect, it } from 'vitest';
import { momentOf } from '../../model/moment.ts';
import { Recording } from '../../model/recording.ts';
import { wordsOf } from './model.ts';

it('shows the counts of a workload at the playhead, and records none of its raw events', () => {
  const recording = new Recording({ name: 'lab', startMs: 0 });
  recording.addEvent({ atMs: 1, kind: 'workload-history', slot: 'app-1', data: { text: '' } } as StoryEvent);
  recording.workload.add('app-1', 1_000, { acknowledged: 5, unknown: 0, reads: 2 });
  recording.workload.add('app-2', 1_000, { acknowledged: 1, unknown: 3, reads: 2 });
  recording.workload.add('app-1', 3_000, { acknowledged: 9, unknown: 0, reads: 3 });
  const words = wordsOf(momentOf(recording, 2_000, 3_000), recording).join(' ');
  expect(words).toMatch(/Workload: 6\sadds acknowledged, 3 unknown, 4\sreads\./);
  expect(recording.events).toEqual([]);
});
