/**
 * LEDBAT congestion control (BEP 29, RFC 6817). It sizes the window so that packets wait about 100 ms in the path's
 * queues. TCP fills those queues further, so uTP yields to it.
 *
 * Two ideas come from LEDBAT++: the window shrinks in proportion to the excess delay, and the sender slows down
 * regularly to measure the empty path again.
 */
import { MAX_PAYLOAD_BYTES } from './packet.ts';

const TARGET_MS = 100;
/** Growth per round trip while the queue is empty. */
const GAIN_BYTES = 3_000;
const MIN_WINDOW_BYTES = MAX_PAYLOAD_BYTES;
const INITIAL_WINDOW_BYTES = 4 * MAX_PAYLOAD_BYTES;
const MINUTE_MS = 60_000;
const BASE_HISTORY_MINUTES = 10;
/** The current delay is the lowest of this many samples, which filters out noise. */
const CURRENT_SAMPLES = 3;
const INITIAL_TIMEOUT_MS = 1_000;
const MIN_TIMEOUT_MS = 500;

/** What one acknowledgement tells the sender. */
export interface Feedback {
  readonly ackedBytes: number;
  /** The packet's `timestampDifference`: the one-way delay plus the offset between the clocks, in microseconds. */
  readonly delaySample: number;
  /** Undefined if only resent packets were acknowledged, because their round trip is ambiguous. */
  readonly roundTripMs: number | undefined;
  /** Whether the window held data back. An unused window must not grow. */
  readonly isWindowFull: boolean;
}

export class Ledbat {
  /** The smoothed round-trip time. */
  roundTripMs = 0;
  minRoundTripMs = Infinity;
  #lastRoundTripMs = Infinity;
  #deviationMs = 0;
  #windowBytes = INITIAL_WINDOW_BYTES;
  /** Slow start doubles the window in each round trip, up to this size. */
  #thresholdBytes = Infinity;
  /** Delays are relative to the first sample, so that the wrap-around of timestamps does not affect them. */
  #firstSample: number | undefined;
  /** The lowest delay of each minute, newest last. */
  readonly #baseDelaysMs: number[] = [];
  readonly #currentDelaysMs: number[] = [];
  #minute: number | undefined;
  #slowUntilMs = 0;

  /** Max payload in flight. */
  get windowBytes(): number {
    return this.#windowBytes;
  }

  /** How long to wait for an acknowledgement, before back-off. */
  get timeoutMs(): number {
    if (this.minRoundTripMs === Infinity) return INITIAL_TIMEOUT_MS;
    return Math.max(this.roundTripMs + Math.max(4 * this.#deviationMs, TARGET_MS), MIN_TIMEOUT_MS);
  }

  onAck(nowMs: number, { ackedBytes, delaySample, roundTripMs, isWindowFull }: Feedback): void {
    if (roundTripMs !== undefined) this.#noteRoundTrip(roundTripMs);
    const minute = Math.floor(nowMs / MINUTE_MS);
    const isNewMinute = minute !== this.#minute;
    this.#minute = minute;
    if (isNewMinute && this.#baseDelaysMs.push(Infinity) > BASE_HISTORY_MINUTES) this.#baseDelaysMs.shift();
    const queueMs = this.#queueingDelayMs(delaySample);
    // Otherwise our own queue would become part of the base delay, and grow every ten minutes. All connections of
    // a node slow down at the same time, because they usually share the bottleneck.
    if (isNewMinute && queueMs > TARGET_MS / 10) {
      this.#slowUntilMs = nowMs + 2 * this.roundTripMs;
      this.#restart(this.#windowBytes, MIN_WINDOW_BYTES);
    }
    if (nowMs < this.#slowUntilMs) return;

    const window = this.#windowBytes;
    const offTarget = 1 - queueMs / TARGET_MS;
    if (offTarget < 0.5 && this.#thresholdBytes === Infinity) this.#thresholdBytes = window;
    if (offTarget < 0) this.#shrinkTo(window + ackedBytes * Math.max(offTarget, -0.5));
    else if (!isWindowFull) return;
    else if (window < this.#thresholdBytes)
      this.#windowBytes = Math.min(window + ackedBytes, this.#thresholdBytes);
    else this.#windowBytes += GAIN_BYTES * offTarget * Math.min(ackedBytes / window, 1);
  }

  /** Call this at most once per round trip. */
  onLoss(): void {
    this.#shrinkTo(this.#windowBytes / 2);
  }

  onTimeout(): void {
    this.#restart(this.#windowBytes / 2, MIN_WINDOW_BYTES);
  }

  /** Prevents a burst of a whole window after a pause. */
  onIdle(): void {
    if (this.#windowBytes > INITIAL_WINDOW_BYTES) this.#restart(this.#windowBytes, INITIAL_WINDOW_BYTES);
  }

  #restart(thresholdBytes: number, windowBytes: number): void {
    // A restart during slow start keeps that threshold, so that repeated restarts do not lower it.
    if (this.#windowBytes >= this.#thresholdBytes) this.#thresholdBytes = thresholdBytes;
    this.#windowBytes = windowBytes;
  }

  #shrinkTo(bytes: number): void {
    this.#windowBytes = Math.max(bytes, MIN_WINDOW_BYTES);
    this.#thresholdBytes = this.#windowBytes;
  }

  /** Smooths like TCP (RFC 6298). */
  #noteRoundTrip(sampleMs: number): void {
    if (this.minRoundTripMs === Infinity) [this.roundTripMs, this.#deviationMs] = [sampleMs, sampleMs / 2];
    this.#deviationMs += (Math.abs(sampleMs - this.roundTripMs) - this.#deviationMs) / 4;
    this.roundTripMs += (sampleMs - this.roundTripMs) / 8;
    this.minRoundTripMs = Math.min(this.minRoundTripMs, sampleMs);
    this.#lastRoundTripMs = sampleMs;
  }

  #queueingDelayMs(sample: number): number {
    // Drift between the two clocks looks like a growing queue. The round trip uses one clock, and bounds the error.
    const boundMs = this.minRoundTripMs === Infinity ? 0 : this.#lastRoundTripMs - this.minRoundTripMs;
    if (sample === 0) return boundMs;
    this.#firstSample ??= sample;
    const delayMs = ((sample - this.#firstSample) | 0) / 1000;
    const [base, current] = [this.#baseDelaysMs, this.#currentDelaysMs];
    base.push(Math.min(base.pop()!, delayMs));
    if (current.push(delayMs) > CURRENT_SAMPLES) current.shift();
    return Math.max(0, Math.min(Math.min(...current) - Math.min(...base), boundMs));
  }
}
