/** The counters of one torrent on one node, over time. */

import type { Sample } from '@skep/contract';
import { countWhile } from '@skep/contract/study/readings';

export interface Counters {
  readonly haveBytes: number;
  /** Totals over all machines of the slot, so they never fall. */
  readonly downloadedBytes: number;
  readonly uploadedBytes: number;
}

type Point = Counters & Pick<Sample, 'sinceMs' | 'atMs'>;

const nothing: Counters = { haveBytes: 0, downloadedBytes: 0, uploadedBytes: 0 };

export class Series {
  points: Point[] = [];
  /** The times at which the node dropped the torrent or took it up again, in turn. */
  readonly #switchesMs: number[] = [];
  #reported = nothing;
  /** Where the last search ended. The next one is usually close by. */
  #lastCount = 0;

  /** Samples must arrive in order of time. */
  add(sample: Sample): void {
    const last = this.points.at(-1) ?? nothing;
    // A counter that falls belongs to a new machine, which has counted from 0 or from its saved state.
    const total = (name: keyof Counters) => last[name] + Math.max(0, sample[name] - this.#reported[name]);
    const { sinceMs, atMs, haveBytes } = sample;
    const [downloadedBytes, uploadedBytes] = [total('downloadedBytes'), total('uploadedBytes')];
    this.points.push({ sinceMs, atMs, haveBytes, downloadedBytes, uploadedBytes });
    this.#reported = sample;
    if (this.isHeldAt(atMs) === (sample.dropped === true)) this.#switchesMs.push(atMs);
  }

  /** False while the node has dropped the torrent. */
  isHeldAt(timeMs: number): boolean {
    return this.#switchesMs.length === 0 || countWhile(this.#switchesMs, (atMs) => atMs <= timeMs) % 2 === 0;
  }

  /**
   * Interpolates between samples. Undefined before the node had the torrent. The page calls this thousands of times
   * per frame, so it allocates nothing.
   */
  at(name: keyof Counters, timeMs: number): number | undefined {
    const { points } = this;
    let count = Math.min(this.#lastCount, points.length);
    while (count > 0 && points[count - 1]!.atMs > timeMs) count--;
    while (count < points.length && points[count]!.atMs <= timeMs) count++;
    this.#lastCount = count;
    const before = count === 0 ? undefined : points[count - 1]![name];
    if (count === points.length) return before;
    const after = points[count]!;
    if (timeMs <= after.sinceMs) return before;
    const from = before ?? 0;
    return from + ((after[name] - from) * (timeMs - after.sinceMs)) / (after.atMs - after.sinceMs);
  }

  /** Bytes per second between two times. */
  rate(name: 'downloadedBytes' | 'uploadedBytes', fromMs: number, toMs: number): number {
    const first = this.points[0]!;
    // Without an earlier report, nobody knows when the first sample's bytes moved.
    const base = first.sinceMs >= first.atMs - 1 ? first[name] : 0;
    const from = this.at(name, fromMs) ?? base;
    return (1_000 * ((this.at(name, toMs) ?? base) - from)) / (toMs - fromMs);
  }

  /** The time of the last sample up to `timeMs` that brought data, or of the first sample. */
  lastReceivedMs(timeMs: number): number {
    const bytes = this.at('downloadedBytes', timeMs) ?? 0;
    return this.points[countWhile(this.points, ({ downloadedBytes }) => downloadedBytes < bytes)]!.atMs;
  }

  /** Drops up to half of the points: those that are closest to their neighbours, relative to their age. */
  thin(): void {
    const { points } = this;
    if (points.length < 4) return;
    const newestMs = points.at(-1)!.atMs;
    // The root lets old times keep a useful number of points.
    const worths = points.map(({ atMs }, place) =>
      place === 0 || place === points.length - 1
        ? Infinity
        : (points[place + 1]!.atMs - points[place - 1]!.atMs) / Math.sqrt(newestMs - atMs + 1),
    );
    const limit = worths.toSorted((a, b) => a - b)[points.length >> 1]!;
    let dropped: Point | undefined;
    this.points = points.flatMap((point, place) => {
      const kept = dropped ? { ...point, sinceMs: dropped.sinceMs } : point;
      dropped = dropped === undefined && worths[place]! < limit ? point : undefined;
      return dropped ? [] : kept;
    });
  }
}
