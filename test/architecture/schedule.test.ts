import { expect, it } from 'vitest';
import { admitted } from '../setup/core-queue.ts';

const loadsOfAdmitted = (loads: number[], cores: number) => {
  const queue = loads.map((load, sinceMs) => ({ sinceMs, load, usesContainers: false }));
  return admitted(queue.toReversed(), cores).map(({ load }) => load);
};

it('starts test files in their order, as long as their loads fit', () => {
  expect(loadsOfAdmitted([0.4, 0.4, 0.4, 0.4, 0.4], 2)).toEqual([0.4, 0.4, 0.4, 0.4]);
  expect(loadsOfAdmitted([1, 1, 1], 2)).toEqual([1, 1]);
});

it('lets no light file overtake a heavy one, which could then wait forever', () => {
  expect(loadsOfAdmitted([1, 1.8, 0.1], 2)).toEqual([1]);
});

it('starts a file that needs more than all cores, when it is the first', () => {
  expect(loadsOfAdmitted([4, 0.1], 1)).toEqual([4]);
});
