import type { RecordedLookup } from '@skep/contract/cluster/lookups';
import { expect, it } from 'vitest';
import { chooseLookup, resultOf, rowsAt, sentencesOf, sharedBits } from './model.ts';

const id = (start: string) => start.padEnd(40, '0');
const answer = (atMs: number, peers = 0) => ({ atMs, nodes: 8, peers });
const lookup: RecordedLookup = {
  number: 2,
  slot: 'peer-1',
  ownId: id('00'),
  key: id('ff'),
  isAnnounce: false,
  startMs: 100,
  endMs: 300,
  peers: 2,
  asked: [
    {
      slot: 'peer-2',
      id: id('e0'),
      namedBy: undefined,
      askedMs: 100,
      answer: answer(200, 2),
      isNearest: true,
    },
    { slot: 'peer-3', id: id('80'), namedBy: undefined, askedMs: 100 },
    { slot: undefined, id: id('ff01'), namedBy: 0, askedMs: 200, answer: answer(300), isNearest: true },
  ],
};

it('counts the leading bits that an id shares with the key', () => {
  const ids = [id('7f'), id('fe'), `${id('ff').slice(0, -1)}1`, id('ff')];
  expect(ids.map((each) => sharedBits(id('ff'), each))).toEqual([0, 7, 159, 160]);
});

it('shows only what has happened by the playhead', () => {
  const at = (timeMs: number) =>
    rowsAt(lookup, timeMs).map((row) => `${row.hop} ${row.bits} ${resultOf(row)}`);
  expect(at(150)).toEqual(['1 1 waiting…', '1 3 waiting…']);
  expect(at(260)).toEqual(['1 1 waiting…', '1 3 2 peers', '2 15 waiting…']);
  expect(at(300)).toEqual(['1 1 no answer', '1 3 2 peers', '2 15 8 nodes']);
  expect(sentencesOf(lookup, 260)[0]).toBe('peer-1 closes in: hop 2.');
  expect(sentencesOf(lookup, 300)).toEqual([
    'peer-1 found 2 peers in 2 hops.',
    '1 of the 2 nodes nearest to the file’s key is a fake.',
  ]);
});

it('chooses the wanted lookup of the selected node, or else the first with the most hops', () => {
  const short = { ...lookup, number: 1, slot: 'peer-2', startMs: 0, asked: lookup.asked.slice(0, 1) };
  const all = [short, lookup, { ...lookup, number: 3 }];
  const chosen = (timeMs: number, route = {}) => chooseLookup(all, timeMs, route)?.number;
  expect([chosen(-1), chosen(50), chosen(500)]).toEqual([undefined, 1, 2]);
  expect([chosen(500, { lookup: '3' }), chosen(500, { lookup: '3', node: 'peer-2' })]).toEqual([3, 1]);
});
