/** Tells the user about an upload or a download that takes long. A quick one prints nothing. */
import type { Clock } from '@skep/host';
import { formatBytes } from '../basics/terminal/format.ts';

const EVERY_MS = 5_000;

/** Returns a listener for `onProgress`. `title` is such as "Downloading x.csv". Only an upload has `totalBytes`. */
export function transferNotes(
  clock: Clock,
  note: (text: string) => void,
  title: string,
  totalBytes?: number,
) {
  let notedAtMs = clock.now();
  return ({ sent, received }: { sent: number; received: number }): void => {
    if (clock.now() - notedAtMs < EVERY_MS) return;
    notedAtMs = clock.now();
    const amount =
      totalBytes === undefined
        ? `${formatBytes(received)} so far`
        : `${formatBytes(sent)} of ${formatBytes(totalBytes)}`;
    note(`${title}: ${amount}.`);
  };
}
