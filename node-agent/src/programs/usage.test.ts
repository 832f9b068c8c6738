import { expect, it } from 'vitest';
import { UsageMeter } from './usage.ts';

/** Each list has processes as `PID PARENT OWN CHILDREN [START]`. */
it.each([
  ['a running process', ['1 0 10 0', '1 0 30 0'], 30],
  ['a child that was never seen', ['1 0 10 0', '1 0 10 50'], 60],
  ['a child that was seen', ['1 0 10 0, 2 1 40 0', '1 0 10 50'], 60],
  ['a child that is a zombie for a while', ['1 0 10 0, 2 1 40 0', '1 0 10 0', '1 0 10 50'], 60],
  ['a grandchild', ['1 0 10 0, 2 1 10 0, 3 2 30 0', '1 0 10 50'], 60],
  ['a daemon that has ended', ['1 0 10 0, 2 0 40 0', '1 0 20 5'], 65],
  ['a restart with the same ID', ['1 0 50 0', '1 0 20 0 7'], 70],
])('counts the time of %s once', (_, lists, cpuMs) => {
  const meter = new UsageMeter();
  for (const list of lists) {
    const processes = list.split(', ').map((text) => {
      const [pid = 0, parent = 0, ownMs = 0, childrenMs = 0, startTime = 0] = text.split(' ').map(Number);
      return { pid, parent, ownMs, childrenMs, startTime };
    });
    meter.add(processes);
    meter.add([]);
  }
  expect(meter.cpuMs).toBe(cpuMs);
});
