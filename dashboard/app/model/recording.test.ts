import { expect, it } from 'vitest';
import { Recording } from './recording.ts';

it('keeps a bounded number of points when 1,000 nodes download for an hour', { tags: ['slow'] }, () => {
  const recording = new Recording({ name: 'hive', startMs: 0 });
  const slots = Array.from({ length: 1_000 }, (_, place) => `peer-${place + 1}`);
  for (let atMs = 1_000; atMs <= 3_600_000; atMs += 1_000)
    for (const slot of slots)
      recording.addSample({
        slot,
        infoHash: 'a',
        sinceMs: atMs - 1_000,
        atMs,
        haveBytes: atMs,
        downloadedBytes: atMs,
        uploadedBytes: 0,
      });
  const all = [...recording.series.get('a')!.values()];
  // A point takes about 150 bytes.
  expect(all.reduce((sum, { points }) => sum + points.length, 0)).toBeLessThanOrEqual(200_000);
  expect(all[0]!.at('haveBytes', 1_800_000)).toBeCloseTo(1_800_000);
  expect(all[0]!.points.filter(({ atMs }) => atMs < 1_800_000).length).toBeGreaterThan(20);
});

it('still knows the leader after it has dropped old events', () => {
  const recording = new Recording({ name: 'hive', startMs: 0 });
  recording.addEvent({
    atMs: 0,
    kind: 'lease-granted',
    slot: 'bootstrap-2',
    generation: 1,
    data: { term: 3 },
  });
  for (let atMs = 1; atMs < 50_000; atMs++)
    recording.addEvent({ atMs, kind: 'peers-added', data: { count: 1 } });
  expect(recording.gapsMs).not.toEqual([]);
  expect(recording.story.leaderships.at(-1)).toMatchObject({ leader: 'bootstrap-2', term: 3 });
});

it('keeps old details while a paused simulation repeats its last one', () => {
  const recording = new Recording({ name: 'hive', startMs: 0 });
  const links = Array.from({ length: 500 }, () => ({ to: 'peer-1', bytesPerSecond: 1 }));
  for (let count = 0; count < 1_000; count++)
    recording.addDetail({ atMs: count && 1_000, infoHash: 'a', pieces: [], links });
  expect(recording.detailAt('a', 0)).toBeDefined();
});

it('lists the request, the votes and the new leader in this order, even if their times disagree', () => {
  const recording = new Recording({ name: 'hive', startMs: 0 });
  const vote = { kind: 'vote-granted', slot: 'bootstrap-2', data: { term: 2, candidate: 'bootstrap-1@1' } };
  const request = { kind: 'election-started', slot: 'bootstrap-1', data: { term: 2, phase: 'vote' } };
  const lease = { kind: 'lease-granted', slot: 'bootstrap-1', data: { term: 2 } };
  recording.addEvent({ ...lease, generation: 1, atMs: 990, lamport: 12 } as never);
  recording.addEvent({ ...vote, generation: 1, atMs: 1_000, lamport: 8 } as never);
  recording.addEvent({ ...request, generation: 1, atMs: 1_020, lamport: 6 } as never);
  expect(recording.lines.map(({ text }) => text)).toEqual([
    'bootstrap-1 asks the others for their votes.',
    'bootstrap-2 votes for bootstrap-1 in term 2.',
    'bootstrap-1 leads now, in term 2.',
  ]);
});

it.each([
  ['the page of a run hides', true, 9_000, 0],
  ['its own page keeps', false, 0, 1],
])('%s the past of a lasting cluster', (_, followsRun, startMs, lines) => {
  const recording = new Recording({ name: 'lab', startMs: 0 });
  recording.followsRun = followsRun;
  recording.addEvent({ kind: 'node-killed', slot: 'db-1', generation: 1, atMs: 1_000, data: {} });
  recording.addEvent({ kind: 'timeline-started', atMs: 9_000, data: { zeroMs: 9_000, runKey: '0123abcd' } });
  expect([recording.startMs, recording.lines.filter(({ isDetail }) => !isDetail).length]).toEqual([
    startMs,
    lines,
  ]);
});
