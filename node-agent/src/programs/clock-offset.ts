/**
 * Turns a node's monotonic time into the control API's time, so that the operations of all nodes can be compared.
 * It uses Cristian's algorithm: the control API read its clock at some time between our request and its answer.
 */

/** Two clocks may drift apart by this share of the time. Ordinary ones stay within 100 parts per million. */
const MAX_DRIFT = 1e-4;
/** Both the control API's time and ours are rounded to milliseconds. */
const ROUNDING_MS = 1;

export class ClockOffset {
  #best: { offsetMs: number; errorMs: number; atMs: number } | undefined;

  get isKnown(): boolean {
    return this.#best !== undefined;
  }

  /** Takes the local times of a request and its answer, and the control API's time in that answer. */
  measure(sentMs: number, answeredMs: number, remoteMs: number): void {
    const errorMs = (answeredMs - sentMs) / 2 + ROUNDING_MS;
    const offsetMs = remoteMs - (sentMs + answeredMs) / 2;
    if (this.#best === undefined || errorMs < this.errorAt(answeredMs))
      this.#best = { offsetMs, errorMs, atMs: answeredMs };
  }

  convert(localMs: number): number {
    return Math.round(localMs + this.#best!.offsetMs);
  }

  /** The most by which `convert` can be wrong about this time. */
  errorAt(localMs: number): number {
    const { errorMs, atMs } = this.#best!;
    return errorMs + MAX_DRIFT * Math.abs(localMs - atMs);
  }
}
