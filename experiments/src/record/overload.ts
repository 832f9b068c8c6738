/** Notes when the control API was overloaded, and so has made the reports and the commands of the peers late. */
import type { ClusterView, TimeWindow } from '@skep/contract';
import { describeSpan, joinTimes } from '../evidence/disturbances.ts';

export class OverloadWatch {
  /** In order. */
  times: TimeWindow[] = [];
  #longestMs = 0;

  /** Call this with each view of the cluster. */
  update({ reportDelayMs }: ClusterView, nowMs: number): void {
    if (reportDelayMs === undefined) return;
    this.#longestMs = Math.max(this.#longestMs, reportDelayMs);
    const fromMs = Math.max(0, Math.round(nowMs - reportDelayMs));
    this.times = joinTimes([...this.times, { fromMs, untilMs: Math.round(nowMs) }]);
  }

  /** A whole sentence, or undefined if there was no overload. */
  get warning(): string | undefined {
    if (this.times.length === 0) return undefined;
    return (
      `The control API was overloaded ${describeSpan(this.times)}, so samples and faults came up to ${this.#longestMs / 1_000} s late. ` +
      'Use fewer nodes, or a faster computer for it.'
    );
  }
}
