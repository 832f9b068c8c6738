/** Tells the user when a disk does not respond, such as a frozen drive or a lost network mount. */
import type { Context } from '../context.ts';
import { printable } from '../terminal/format.ts';

const PATIENCE_S = 15;

/** Returns a context whose Host prints a note about the first `files` call that takes very long. */
export function watchDisk<T extends Pick<Context, 'host' | 'output'>>(context: T): T {
  const { host, output } = context;
  let hasWarned = false;
  const warn = (path: string): void => {
    if (hasWarned) return;
    hasWarned = true;
    output.note(
      `skep: The disk of ${printable(path)} has not responded for ${PATIENCE_S} s. Wait, or check the disk.`,
    );
  };
  // Every method of `Files` takes a path first and returns a promise.
  const files = new Proxy(host.files, {
    get:
      (target, method) =>
      (path: string, ...rest: unknown[]) => {
        const timer = host.clock.setTimer(PATIENCE_S * 1000, () => warn(path));
        return Reflect.get(target, method)
          .call(target, path, ...rest)
          .finally(() => timer.cancel());
      },
  });
  return { ...context, host: { ...host, files } };
}
