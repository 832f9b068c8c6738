/** Helpers for vectored file reads. */
import { readv } from 'node:fs';
import { HostError } from '../host.ts';
import { hostErrorFrom } from './errors.ts';
import type { OpenFile } from './open-files.ts';
import { PADDING_FD } from './payload-worker.ts';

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
  readv(file.fd, views as Uint8Array[], position, (error, got) => {
    if (error !== null) done(hostErrorFrom(error, action));
    else if (got === length) done();
    else
      done(new HostError('not-found', `${action}: the file is shorter than expected; verify the download`));
  });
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
