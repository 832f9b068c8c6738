/** Tells the user when a disk does not respond, such as a frozen drive or a lost network mount. */
import type { Context } from '../../basics/context.ts';
import { printable } from '../../basics/terminal/format.ts';

const PATIENCE_S = 15;

/** Returns a context whose Host prints a note about the first file call or hash that takes very long. */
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
  const watch = <R>(path: string, work: Promise<R>): Promise<R> => {
    const timer = host.clock.setTimer(PATIENCE_S * 1000, () => warn(path));
    return work.finally(() => timer.cancel());
  };
  // Every method of `Files` takes a path first and returns a promise.
  const files = new Proxy(host.files, {
    get:
      (target, method) =>
      (path: string, ...rest: unknown[]) =>
        watch(path, Reflect.get(target, method).call(target, path, ...rest)),
  });
  const openContent: typeof host.payload.openContent = async (layout) => {
    // Keep the object, because the Host's sockets accept only its own Content.
    const content = await host.payload.openContent(layout);
    const hashRange = content.hashRange.bind(content);
    content.hashRange = (...range) => watch(layout.root, hashRange(...range));
    return content;
  };
  return { ...context, host: { ...host, files, payload: { ...host.payload, openContent } } };
}
