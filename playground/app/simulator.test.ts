import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { Report } from '../worker/protocol.ts';
import { scenarios } from './scenarios.ts';

const clock = { nowMs: 1_000, startWallTimeMs: 0, traceHash: '' };

beforeEach(
  () => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] }),
);
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

/** Orders one second of a cluster with a strategy. The test sends the worker's messages. */
async function startStep() {
  const worker = { postMessage() {}, terminate() {}, onmessage(_: { data: Report }) {} };
  vi.stubGlobal('SKEP_WORKER', '');
  vi.stubGlobal('Worker', new Proxy(Object, { construct: () => worker }));
  const { Simulator } = await import('./simulator.ts');
  const simulator = new Simulator();
  const send = (data: Report) => worker.onmessage({ data });
  void simulator.run({ kind: 'open', setup: scenarios.strategy!.setup, seed: '1', changes: [], pageUrl: '' });
  send([1, { kind: 'clock', clock }]);
  return { send, step: simulator.run({ kind: 'advance', toMs: 1_000 }) };
}

it('does not blame a strategy for the time that the simulation takes', async () => {
  const { send, step } = await startStep();
  for (let calls = 0; calls < 3; calls++) {
    send('strategy-called');
    vi.advanceTimersByTime(6_000);
    send('strategy-returned');
    vi.advanceTimersByTime(60_000);
  }
  send([2, { kind: 'clock', clock }]);
  expect(await step).toEqual(clock);
});

it('stops a strategy that does not return within 10 s', async () => {
  const { send, step } = await startStep();
  send('strategy-called');
  vi.advanceTimersByTime(10_000);
  await expect(step).rejects.toThrow('Look for an endless loop');
});
