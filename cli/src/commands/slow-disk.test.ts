import { expect, test, vi } from 'vitest';
import type { Context } from '../context.ts';
import { watchDisk } from './slow-disk.ts';

test('names the first path whose disk does not respond', async () => {
  const timers = new Set<() => void>();
  const setTimer = (_: number, run: () => void) => {
    timers.add(run);
    return { cancel: () => timers.delete(run) };
  };
  const files = { freeBytes: async () => 5, stat: () => new Promise(() => {}) };
  const note = vi.fn();
  const { host } = watchDisk({
    host: { clock: { setTimer }, files },
    output: { note },
  } as unknown as Context);
  expect(await host.files.freeBytes('/fast')).toBe(5);
  for (const path of ['/frozen/a', '/frozen/b']) void host.files.stat(path);
  for (const run of timers) run();
  expect(note.mock.calls).toEqual([[expect.stringContaining('/frozen/a has not responded')]]);
});
