import { expect, test, vi } from 'vitest';
import type { Context } from '../../basics/context.ts';
import { watchDisk } from './slow-disk.ts';

test.each<[string, (host: Context['host'], path: string) => Promise<unknown>]>([
  ['a file call', async (host, path) => void host.files.stat(path)],
  [
    'hashing',
    async (host, root) => void (await host.payload.openContent({ root, files: [] })).hashRange(0, 1, 'sha1'),
  ],
])('names the first path at which %s hangs', async (_, begin) => {
  const timers = new Set<() => void>();
  const setTimer = (_: number, run: () => void) => {
    timers.add(run);
    return { cancel: () => timers.delete(run) };
  };
  const files = { freeBytes: async () => 5, stat: () => new Promise(() => {}) };
  const payload = { openContent: async () => ({ hashRange: files.stat }) };
  const note = vi.fn();
  const { host } = watchDisk({
    host: { clock: { setTimer }, files, payload },
    output: { note },
  } as unknown as Context);
  expect(await host.files.freeBytes('/fast')).toBe(5);
  for (const path of ['/frozen/a', '/frozen/b']) await begin(host, path);
  for (const run of timers) run();
  expect(note.mock.calls).toEqual([[expect.stringContaining('/frozen/a has not responded')]]);
});
