/**
 * Turns a node's monotonic time into the control API's time, so that the operations of all nodes can be compared.
 * It uses Cristian's algorithm: the control API read its clock at some time between our request and its answer.
 */
import { sleep } from '@skep/host/timing';
import type { MachineContext } from '../ports/service.ts';

const CHECK_MS = 5_000;
const firstChecks = { count: 5, everyMs: 500 };
/** Two clocks may drift apart by this share of the time. Ordinary ones stay within 100 parts per million. */
const MAX_DRIFT = 1e-4;
/** Both the control API's time and ours are rounded to milliseconds. */
const ROUNDING_MS = 1;

export class ClockOffset {
  #best: { offsetMs: number; errorMs: number; atMs: number } | undefined;

  get isKnown(): boolean {
    return this.#best !== undefined;
  }

  /** Measures the offset again and again. Resolves when `signal` aborts. */
  async follow({ host: { clock }, controlTime }: MachineContext, signal: AbortSignal): Promise<void> {
    let checks = 0;
    while (!signal.aborted) {
      const sentMs = clock.now();
      const remoteMs = await controlTime({ timeoutMs: CHECK_MS, signal }).catch(() => undefined);
      if (remoteMs !== undefined) {
        this.measure(sentMs, clock.now(), remoteMs);
        checks += 1;
      }
      await sleep(clock, checks < firstChecks.count ? firstChecks.everyMs : CHECK_MS, signal).catch(
        () => undefined,
      );
    }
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

  /**
   * Moves the node's wall time only as far as the measurements prove it wrong. Most clocks are far better than a
   * measurement on a busy computer, so `convert` would spoil them. `errorMs` is the most by which the result can be wrong.
   */
  correct(localMs: number, wallMs: number): { timeMs: number; errorMs: number } {
    const estimateMs = this.convert(localMs);
    const marginMs = Math.ceil(this.errorAt(localMs));
    const timeMs = Math.min(Math.max(wallMs, estimateMs - marginMs), estimateMs + marginMs);
    return { timeMs, errorMs: marginMs + Math.abs(timeMs - estimateMs) };
  }

  /** The most by which `convert` can be wrong about this time. */
  errorAt(localMs: number): number {
    const { errorMs, atMs } = this.#best!;
    return errorMs + MAX_DRIFT * Math.abs(localMs - atMs);
  }
}
