import { expect, test } from 'vitest';
import { RequestPipeline } from './request-pipeline.ts';

/** A peer that needs `blockMs` for each block, one after the other. */
function link(blockMs: number) {
  const pipeline = new RequestPipeline();
  const arrivalsMs: number[] = [];
  let nowMs = 0;
  /** Downloads for 30 s, and returns the final depth. */
  return (roundTripMs: number) => {
    for (const endMs = nowMs + 30_000; nowMs < endMs; pipeline.blockArrived(nowMs)) {
      while (arrivalsMs.length < pipeline.depth) {
        arrivalsMs.push(Math.max(nowMs + roundTripMs, arrivalsMs.at(-1) ?? 0) + blockMs);
        pipeline.asked(1, arrivalsMs.length, nowMs);
      }
      nowMs = arrivalsMs.shift()!;
    }
    return pipeline.depth;
  };
}

test('fills a fast, long link, but keeps the queue of a slow peer short', () => {
  expect(link(2)(100)).toBeGreaterThan(100 / 2);
  expect(link(500)(100)).toBeLessThanOrEqual(3);
});

test('fills the link again after its delay has risen', () => {
  const download = link(5);
  download(10);
  expect(download(400)).toBeGreaterThan(400 / 5);
});

test('keeps half of its peak while other connections delay the responses', () => {
  const pipeline = new RequestPipeline();
  let nowMs = 0;
  const respondAfter = (tookMs: number) => {
    const { depth } = pipeline;
    pipeline.asked(depth, depth, nowMs);
    nowMs += tookMs;
    for (let block = 0; block < depth; block++) pipeline.blockArrived(nowMs);
  };
  while (pipeline.depth < 64) respondAfter(10);
  const peak = pipeline.depth;
  for (let round = 0; round < 10; round++) respondAfter(300);
  expect(pipeline.depth).toBe(Math.floor(peak / 2));
});
