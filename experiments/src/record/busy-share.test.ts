import { expect, it } from 'vitest';
import { BusyShare } from './busy-share.ts';

function shareOf(...samples: [progress: number, sentBytes: number, takenBytes: number][]) {
  const share = new BusyShare();
  for (const [progress, sentBytes, takenBytes] of samples) share.update({ progress, sentBytes, takenBytes });
  return share.value;
}

it('ignores the first and last third', () => {
  expect(shareOf([0, 50, 50], [0.3, 100, 90])).toBeUndefined();
  expect(shareOf([1 / 3, 100, 90], [2 / 3, 200, 100], [1, 300, 190], [1, 400, 290])).toBeCloseTo(0.1);
});

it('counts a part of an interval that crosses a border', () => {
  expect(shareOf([1 / 2, 300, 300], [2 / 3, 400, 300])).toBeCloseTo(0.5);
});

it('counts a stall, in which attackers get everything', () => {
  expect(shareOf([1 / 2, 300, 0], [1 / 2, 600, 300])).toBeCloseTo(0.75);
});
