import { openSync } from 'node:fs';
import { expect, test } from 'vitest';
import { BlockingIo } from './blocking-io.ts';
import { OpenFiles } from './open-files.ts';

test.each([
  { place: 'a local disk', blocking: new BlockingIo(), kept: 280 },
  { place: 'another disk', blocking: undefined, kept: 256 },
])('keeps $kept files on $place open', async ({ blocking, kept }) => {
  const files = new OpenFiles(280);
  const keys = Array.from({ length: 300 }, (_, index) => String(index));
  const open = async () => ({ fd: openSync(import.meta.filename, 'r'), blocking });
  for (const key of keys) files.release(await files.acquire(key, open));
  expect(keys.filter((key) => files.isOpen(key))).toEqual(keys.slice(-kept));
  for (const key of keys) await files.closed(key);
});
