import { mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { pattern } from '../../compliance/probe.ts';
import { PiecePool } from '../buffers.ts';
import { BlockingIo } from './blocking-io.ts';
import { DirectWrites } from './direct-writes.ts';
import { writeFully } from './file-writes.ts';
import { closeFile } from './open-files.ts';

const BYTES = 2 ** 18;

test('a write that the file system refuses with EINVAL is repeated in the usual way', async ({ skip }) => {
  const directory = mkdtempSync('/var/tmp/skep-direct-');
  const path = join(directory, 'file');
  const file = { fd: openSync(path, 'w'), blocking: new BlockingIo() };
  onTestFinished(() => closeFile(file).then(() => rmSync(directory, { recursive: true })));
  const direct = new DirectWrites();
  const { bytes } = new PiecePool(BYTES).allocate(BYTES);
  bytes.set(pattern(BYTES));
  skip(!direct.accepts(file, bytes, 0), 'This system has no direct writes.');
  expect(direct.accepts(file, bytes, 1)).toBe(false);
  expect(direct.accepts(file, bytes.slice(), 0)).toBe(false);

  // An odd position provokes the error that a disk with larger sectors would return.
  vi.spyOn(direct, 'accepts').mockReturnValueOnce(true);
  await writeFully(file, bytes, 1, direct);
  expect(readFileSync(path).subarray(1).equals(bytes)).toBe(true);
});
