/** Reads byte ranges of open files. */
import { close, constants, open, read, readv, readvSync } from 'node:fs';
import { promisify } from 'node:util';
import { HostError } from '../../host.ts';
import { PAGE_BYTES } from '../buffers.ts';
import { hostErrorFrom } from '../errors.ts';
import type { OpenFile } from './open-files.ts';

/** Placeholder descriptor for padding, which reads as zeros and has no file. */
export const PADDING_FD = -1;

const ALIGNED_BYTES = 2 ** 20;
const KEPT_ALIGNED_BUFFERS = 8;
const alignedBuffers: Uint8Array[] = [];

const openFile = promisify(open);
const closeFile = promisify(close);
export const readAt = promisify(read);

/** Fills `views`, whose sizes must add up to `length`. `action` starts any error message. */
export function readFully(
  file: OpenFile,
  views: readonly Uint8Array[],
  position: number,
  length: number,
  action: string,
  done: (error?: HostError) => void,
): void {
  if (file.fd === PADDING_FD) {
    for (const view of views) view.fill(0);
    queueMicrotask(done);
    return;
  }
  const onRead = (error: unknown, got: number): void => {
    if (error !== null) done(hostErrorFrom(error, action));
    else if (got === length) done();
    // Some file systems return less than they have.
    else if (got > 0) readFully(file, splitViews(views, got)[1], position + got, length - got, action, done);
    else
      done(new HostError('not-found', `${action}: the file is shorter than expected; verify the download`));
  };
  if (!file.blocking?.allows(length)) return void readv(file.fd, views, position, onRead);
  try {
    const got = file.blocking.run(length, () => readvSync(file.fd, views, position));
    process.nextTick(onRead, null, got);
  } catch (error) {
    process.nextTick(onRead, error, 0);
  }
}

/**
 * Fills `target` from the disk itself, bypassing the page cache. Returns false if the file system cannot do that,
 * or if the file is too short. Rejects with the system's error.
 */
export async function readFromDisk({ fd }: OpenFile, target: Uint8Array, position: number): Promise<boolean> {
  if (fd === PADDING_FD || constants.O_DIRECT === undefined) return false;
  const flags = constants.O_RDONLY | constants.O_DIRECT;
  const direct = await openFile(`/proc/self/fd/${fd}`, flags).catch(() => undefined);
  if (direct === undefined) return false;
  // A resizable ArrayBuffer is page-aligned.
  const aligned =
    alignedBuffers.pop() ?? new Uint8Array(new ArrayBuffer(ALIGNED_BYTES, { maxByteLength: ALIGNED_BYTES }));
  try {
    for (let done = 0; done < target.length; ) {
      const skipped = (position + done) % PAGE_BYTES;
      const end = Math.min(ALIGNED_BYTES, skipped + target.length - done);
      const length = Math.ceil(end / PAGE_BYTES) * PAGE_BYTES;
      if ((await readAt(direct, aligned, 0, length, position + done - skipped)).bytesRead < end) return false;
      target.set(aligned.subarray(skipped, end), done);
      done += end - skipped;
    }
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EINVAL') return false;
    throw error;
  } finally {
    if (alignedBuffers.length < KEPT_ALIGNED_BUFFERS) alignedBuffers.push(aligned);
    await closeFile(direct);
  }
}

/** Splits `views` into the first `length` bytes and the rest. */
export function splitViews(views: readonly Uint8Array[], length: number): [Uint8Array[], Uint8Array[]] {
  const first: Uint8Array[] = [];
  let at = 0;
  let left = length;
  while (left > 0) {
    const view = views[at++]!;
    first.push(view.subarray(0, left));
    if (view.length > left) return [first, [view.subarray(left), ...views.slice(at)]];
    left -= view.length;
  }
  return [first, views.slice(at)];
}
