/**
 * The agent's commands work in a kernel that has netem. A slow computer can only make a packet later, so these tests
 * check only that none is early. `npm run bench -- netem` checks the exact figures.
 */
import { beforeAll, expect, it } from 'vitest';
import { measureNetem } from './netem-steps.ts';

let found: Awaited<ReturnType<typeof measureNetem>>;
beforeAll(async () => {
  found = await measureNetem();
}, 600_000);

it.each([
  ['delay', 10, 50],
  ['byHost', 10, 70.5],
  ['jitter', 200, 10],
] as const)('delivers in the step %s all %d packets, and none before %d ms', (step, count, ms) => {
  const times = found.roundTripsMs(step);
  expect(times).toHaveLength(count);
  expect(times[0]).toBeGreaterThanOrEqual(ms);
});

it('adds jitter on top of the delay', () => {
  expect(found.roundTripsMs('jitter')[196]).toBeGreaterThan(27);
});

it('does not delay the packets of the control API', () => {
  expect(found.roundTripsMs('api')).toHaveLength(10);
});

it('sends no packet through the device for delays after they have ended', () => {
  const [before, after] = found.numbers('ended', /(\d+) pkt/g);
  expect(before).toBeGreaterThan(0);
  expect(after).toBe(before);
  expect(found.roundTripsMs('ended')).toHaveLength(10);
});

it('cuts a delayed path only at its receiver', () => {
  expect(found.roundTripsMs('cutIn')).toHaveLength(0);
  expect(found.roundTripsMs('cutOut')).toHaveLength(10);
});

it('keeps the order of packets under jitter', () => {
  expect(found.numbers('order', /seq=(\d+)/g)).toEqual([...Array(200).keys()]);
});

it('loses a fifth of the packets in each direction', () => {
  // 640 are expected, with a standard deviation of 15.
  expect(found.roundTripsMs('loss').length).toSatisfy((count: number) => count > 565 && count < 715);
});

it.each([
  ['up', 1e6],
  ['down', 2e6],
] as const)('limits the rate %s behind a delay', (step, bytesPerSecond) => {
  expect(found.bytesPerSecond(step)).toBeLessThan(bytesPerSecond);
});
