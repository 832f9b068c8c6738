import { expect, test } from 'vitest';
import { Readings } from '../study/readings.ts';
import { drawRows, failuresOf, nodeRowsOf } from './node-rows.ts';
import type { StoryEvent } from './story.ts';

/** Draws 10 s on 1,000 pixels, with a failure at 5 s. */
function draw(readings: Readings, events: { atMs: number; text: string }[] = []): string {
  const h = (tag: string, attributes: object | null, ...children: string[]) =>
    `<${tag} ${JSON.stringify(attributes)}>${children.join('')}\n`;
  const [failure] = failuresOf([{ expectation: 'app.lost', outcome: 'failed', detail: '' }], 5_000);
  const rows = [{ slot: 'app-1', outages: [], events }];
  return drawRows(h, { rows, readings, failure, zeroMs: 0, fromMs: 0, toMs: 10_000, width: 1_000 });
}

test('each band has its own colour', () => {
  const readings = new Readings();
  readings.add('app-1', 0, { isLeader: 1, isSynced: 1 });
  expect(new Set(draw(readings).match(/fill:[^;"]+;opacity/g)).size).toBe(2);
});

test.each([
  [1_000, '10.00%'],
  [4_900, '50.00%'],
])('the red line does not cross the text of an event at %i ms', (atMs, x) => {
  expect(draw(new Readings(), [{ atMs, text: 'became leader' }])).toContain(`<text {"x":"${x}","y":31`);
});

test('draws a pause from the moment when it took effect', () => {
  const events = [
    { atMs: 0, kind: 'cluster-created', data: { bootstrap: 0, peers: 0, programs: 'app=1' } },
    {
      atMs: 1_000,
      kind: 'fault-injected',
      data: { fault: '1', kind: 'pause', nodes: 'app-1', forMs: 2_000 },
    },
    { atMs: 1_700, kind: 'program-paused', slot: 'app-1', data: {} },
    { atMs: 3_700, kind: 'program-resumed', slot: 'app-1', data: {} },
  ] as StoryEvent[];
  const pauses = nodeRowsOf(events)[0]!.outages.filter(({ label }) => label === 'paused');
  expect(pauses).toEqual([{ label: 'paused', fromMs: 1_700, untilMs: 3_700 }]);
});
