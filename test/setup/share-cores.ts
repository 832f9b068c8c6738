/** Lets each test file wait until the processor has room for it, and measures its cost for `record-reporter.ts`. */
import { relative } from 'node:path';
import { afterAll, expect } from 'vitest';
import { root } from '../../tools/current-build.ts';
import { joinQueue, leaveQueue, runningFiles } from './core-queue.ts';
import { measureProcessorTime } from './processor-time.ts';
import { readRecord } from './record.ts';

const path = relative(root, expect.getState().testPath!);
// Unit tests are short, so they do not wait in the queue.
const isQueued = process.env.SKEP_TEST_QUEUE === '1';
const usesContainers = isQueued && /^(test\/(aws|containers|kubernetes)|tools\/aws-local)\//.test(path);

/** A file without a record counts as one busy core. */
function recordedLoad(): number {
  const cost = readRecord().get(path);
  return cost?.wallSeconds ? cost.processorSeconds / cost.wallSeconds : 1;
}

function shareOfContainers(): number {
  if (!usesContainers) return 0;
  return 1 / Math.max(1, runningFiles().filter((file) => file.usesContainers).length);
}

if (isQueued) {
  await joinQueue({ load: recordedLoad(), usesContainers });
  afterAll(leaveQueue);
}

const testsCgroup = process.env.SKEP_TEST_CGROUP;
if (testsCgroup !== undefined) {
  const startMs = performance.now();
  const endMeasurement = measureProcessorTime(testsCgroup, shareOfContainers);
  // biome-ignore lint/correctness/noEmptyPattern: vitest reads the fixtures of a hook from this pattern.
  afterAll(({}, file) => {
    file.meta.cost = { processorSeconds: endMeasurement(), wallSeconds: (performance.now() - startMs) / 1e3 };
  });
}
