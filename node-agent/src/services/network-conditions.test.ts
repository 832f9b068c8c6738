import type { SetConditions } from '@skep/contract';
import type { Clock, Conditions } from '@skep/host';
import { expect, test } from 'vitest';
import { NetworkConditionsService } from './network-conditions.ts';

/** Creates the service with a manual clock and records each change of conditions. */
function world() {
  let nowMs = 1_000;
  let timers: { atMs: number; callback: () => void }[] = [];
  const clock: Clock = {
    now: () => nowMs,
    wallTime: () => 0,
    setTimer: (delayMs, callback) => {
      const timer = { atMs: nowMs + delayMs, callback };
      timers.push(timer);
      return {
        cancel: () => {
          timers = timers.filter((other) => other !== timer);
        },
      };
    },
  };
  const advanceTo = (ms: number): void => {
    for (;;) {
      const [next] = timers.filter(({ atMs }) => atMs <= ms).sort((a, b) => a.atMs - b.atMs);
      if (next === undefined) break;
      timers = timers.filter((other) => other !== next);
      nowMs = next.atMs;
      next.callback();
    }
    nowMs = ms;
  };
  const set: [number, Conditions][] = [];
  const controlPaths: Conditions['paths'][] = [];
  const service = new NetworkConditionsService({
    clock,
    target: {
      setConditions: (conditions, paths) => {
        set.push([nowMs, conditions]);
        controlPaths.push(paths);
      },
    },
  });
  return {
    service,
    advanceTo,
    set,
    controlPaths,
    current: () => set.at(-1)?.[1],
    timers: () => timers.length,
  };
}

const cut: Conditions = { paths: [{ with: 'any', cut: 'both' }] };
const slow: Conditions = { link: { upBytesPerSecond: 1_000 } };
const fault = (id: string, conditions: Conditions, forMs: number, ageMs = 0) => ({
  id,
  conditions,
  forMs,
  ageMs,
});
const conditionsCommand = (faults: SetConditions['faults'], base: Conditions = {}): SetConditions => ({
  kind: 'set-conditions',
  base,
  faults,
});

test('expires faults without a command and keeps the base conditions', () => {
  const { service, advanceTo, set } = world();
  service.apply([conditionsCommand([fault('1', cut, 500), fault('2', { clock: { skewMs: 5 } }, 200)], slow)]);
  advanceTo(5_000);
  expect(set).toEqual([
    [1_000, { ...slow, ...cut, clock: { skewMs: 5 } }],
    [1_200, { ...slow, ...cut }],
    [1_500, slow],
  ]);
});

test('applies only the remaining time of a fault that started earlier', () => {
  const { service, advanceTo, set } = world();
  service.apply([conditionsCommand([fault('1', cut, 500, 400)])]);
  advanceTo(5_000);
  expect(set.at(-1)).toEqual([1_100, {}]);
});

test('does not extend or restart a fault that is sent again', () => {
  const { service, advanceTo, set, current } = world();
  service.apply([conditionsCommand([fault('1', cut, 500)])]);
  advanceTo(1_400);
  service.apply([conditionsCommand([fault('1', cut, 500)])]);
  advanceTo(1_500);
  expect(set.at(-1)).toEqual([1_500, {}]);
  service.apply([conditionsCommand([fault('1', cut, 500), fault('2', slow, 100)])]);
  expect(current()).toEqual(slow);
});

test('removes withdrawn faults immediately and leaves no timers', () => {
  const { service, current, timers } = world();
  service.apply([conditionsCommand([fault('1', cut, 500)], slow)]);
  service.apply([conditionsCommand([], slow)]);
  expect([current(), timers()]).toEqual([slow, 0]);
  service.apply([conditionsCommand([fault('2', cut, 500)], slow)]);
  service.apply([]);
  expect([current(), timers()]).toEqual([{}, 0]);
  service.apply([conditionsCommand([fault('3', cut, 500)])]);
  service.close();
  expect(timers()).toBe(0);
});

test('a fault can cut the control link, but a topology cannot', () => {
  const { service, controlPaths } = world();
  void service.apply([conditionsCommand([], cut)]);
  void service.apply([conditionsCommand([fault('1', cut, 1_000)], cut)]);
  expect(controlPaths).toEqual([undefined, cut.paths]);
});
