/** The counters of one torrent on one node, over time. */
import type { Sample } from '@skep/contract';

export interface Counters {
  readonly haveBytes: number;
  /** Totals over all machines of the slot, so they never fall. */
  readonly downloadedBytes: number;
  readonly uploadedBytes: number;
}

type Point = Counters & Pick<Sample, 'sinceMs' | 'atMs'>;

const nothing: Counters = { haveBytes: 0, downloadedBytes: 0, uploadedBytes: 0 };

/** Returns the number of items at the start of a sorted list for which `isEarlier` holds. */
export function countWhile<T>(items: readonly T[], isEarlier: (item: T) => boolean): number {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isEarlier(items[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low;
}

export class Series {
  points: Point[] = [];
  #reported = nothing;

  /** Samples must arrive in order of time. */
  add(sample: Sample): void {
    const last = this.points.at(-1) ?? nothing;
    // A counter that falls belongs to a new machine, which has counted from 0 or from its saved state.
    const total = (name: keyof Counters) => last[name] + Math.max(0, sample[name] - this.#reported[name]);
    const { sinceMs, atMs, haveBytes } = sample;
    const [downloadedBytes, uploadedBytes] = [total('downloadedBytes'), total('uploadedBytes')];
    this.points.push({ sinceMs, atMs, haveBytes, downloadedBytes, uploadedBytes });
    this.#reported = sample;
  }

  /** Interpolates between samples. Undefined before the node had the torrent. */
  at(timeMs: number): Counters | undefined {
    const count = countWhile(this.points, ({ atMs }) => atMs <= timeMs);
    const [before, after] = [this.points[count - 1], this.points[count]];
    if (after === undefined || timeMs <= after.sinceMs) return before;
    const part = (timeMs - after.sinceMs) / (after.atMs - after.sinceMs);
    const from = before ?? nothing;
    const between = (name: keyof Counters) => from[name] + part * (after[name] - from[name]);
    return {
      haveBytes: between('haveBytes'),
      downloadedBytes: between('downloadedBytes'),
      uploadedBytes: between('uploadedBytes'),
    };
  }

  /** Bytes per second between two times. */
  rate(name: 'downloadedBytes' | 'uploadedBytes', fromMs: number, toMs: number): number {
    const first = this.points[0]!;
    // Without an earlier report, nobody knows when the first sample's bytes moved.
    const base = first.sinceMs >= first.atMs - 1 ? first : nothing;
    const valueAt = (timeMs: number) => (this.at(timeMs) ?? base)[name];
    return (1_000 * (valueAt(toMs) - valueAt(fromMs))) / (toMs - fromMs);
  }

  /** The time of the last sample up to `timeMs` that brought data, or of the first sample. */
  lastReceivedMs(timeMs: number): number {
    const { downloadedBytes } = this.at(timeMs) ?? nothing;
    return this.points[countWhile(this.points, (point) => point.downloadedBytes < downloadedBytes)]!.atMs;
  }

  /** Merges every second point of the older three quarters into its successor. */
  thin(): void {
    const isDropped = (place: number) => place % 2 === 1 && place < 0.75 * this.points.length - 1;
    this.points = this.points.flatMap((point, place) => {
      if (isDropped(place)) return [];
      return isDropped(place - 1) ? { ...point, sinceMs: this.points[place - 1]!.sinceMs } : point;
    });
  }
}
