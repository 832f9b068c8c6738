/**
 * Rule 2: an old value is no evidence. A program that hangs or gives up keeps its last values, and they usually look
 * good. So a pass needs values that the program has printed recently, and after the last fault.
 */
import { isOwnMetric, isTrafficMetric, isUsageMetric, type MetricExpectation } from '@skep/contract';
import { isPresent, partsOf, type Reading, type Sample, usesObservations } from '../evidence/readings.ts';
import { failure } from '../judge/moment.ts';
import { doubt, type Judgement } from '../judge/reasons.ts';

/** How long a value counts as current. */
export const maxAgeMs = (reportIntervalMs: number) => Math.max(5_000, 3 * reportIntervalMs);

/** The end of the last fault that was over at `atMs`, or -Infinity. A fault without an end counts from its start. */
export function faultEndBefore(faults: Sample['faults'], atMs: number): number {
  const ends = faults.map((fault) => fault.atMs + fault.forMs);
  return Math.max(...ends.filter((endMs) => endMs <= atMs));
}

/** A time without new values that is longer than the max age. `untilMs` is the last report that showed it. */
interface Silence {
  readonly fromMs: number;
  untilMs: number;
}

export class Expiry {
  readonly #plan: MetricExpectation;
  readonly #maxAgeMs: number;
  readonly #nodes = new Map<string, { latest: Reading; readonly silences: Silence[] }>();
  #faults: Sample['faults'] = [];

  constructor(plan: MetricExpectation, reportIntervalMs: number) {
    this.#plan = plan;
    this.#maxAgeMs = maxAgeMs(reportIntervalMs);
  }

  /** Call this for each sample. */
  add(readings: readonly Reading[], faults: Sample['faults']): void {
    this.#faults = faults;
    for (const reading of readings) {
      const { slot, atMs, printedAtMs = Infinity } = reading;
      const silences = this.#nodes.get(slot)?.silences ?? [];
      this.#nodes.set(slot, { latest: reading, silences });
      if (atMs - printedAtMs <= this.#maxAgeMs) continue;
      const last = silences.at(-1);
      if (last !== undefined && printedAtMs < last.untilMs) last.untilMs = atMs;
      else silences.push({ fromMs: printedAtMs, untilMs: atMs });
    }
  }

  /** Whether the node's values are from before the end of the last fault, as seen from `atMs`. */
  predatesFault(reading: Reading, atMs: number): boolean {
    return this.#printedAtMs(reading) < faultEndBefore(this.#faults, atMs);
  }

  /**
   * Judges the age of the values at `atMs`. `readings` are the nodes at that time. Returns undefined if all values are
   * current, and an undecided failure while a node still has time for its first print after the fault.
   */
  judge(readings: readonly Reading[], atMs: number): Judgement | undefined {
    const found = readings.filter(isPresent).flatMap((each) => this.#judgeNode(each, atMs) ?? []);
    return found.find(({ outcome }) => outcome === 'failed') ?? found[0];
  }

  #judgeNode(reading: Reading, atMs: number): Judgement | undefined {
    if (this.#printedAtMs(reading) === Infinity) return undefined;
    const { slot } = reading;
    const { latest, silences } = this.#nodes.get(slot)!;
    const faultEndMs = faultEndBefore(this.#faults, atMs);
    const expired = (printedAtMs: number, hasFinished = false) => {
      const fault = printedAtMs < faultEndMs && { faultEndMs };
      return failure({ kind: 'old-value', slot, atMs, printedAtMs, hasFinished, ...fault }, slot);
    };
    const isOld = this.predatesFault(latest, atMs);
    if (latest.life === 'finished' && isOld) return expired(this.#printedAtMs(latest), true);
    if (reading.life === 'finished') return undefined;
    // The latest report is a little older than the end of the run. That must not count against the program.
    const seenAtMs = Math.min(atMs, latest.atMs);
    const silence = silences.find(({ fromMs, untilMs }) => fromMs <= seenAtMs && seenAtMs <= untilMs);
    if (silence !== undefined) {
      const { fromMs, untilMs } = silence;
      // A fault may block the program. Its time to print then counts from the end of the fault.
      const quietMs = fromMs < faultEndMs ? untilMs - faultEndMs : seenAtMs - fromMs;
      if (quietMs > this.#maxAgeMs) return expired(fromMs);
    }
    if (!isOld) return undefined;
    // A later fault has taken the node away before it had the time to print.
    if (latest.life !== 'running') return doubt('near-deadline');
    return { ...expired(this.#printedAtMs(latest)), outcome: 'undecided' };
  }

  /** Infinity for a value that cannot expire. */
  #printedAtMs(reading: Reading): number {
    const { life, printedAtMs, metricsAtMs } = reading;
    const { metric, missing } = this.#plan;
    const { name } = partsOf(metric);
    const isObserved = usesObservations(metric, reading);
    const isMeasuredBySkep = isTrafficMetric(name) || (isUsageMetric(name) && !isObserved);
    if (!isOwnMetric(metric) || isMeasuredBySkep || missing === 'ignore') return Infinity;
    // A program that has finished must have printed its final metrics. Observations do not count for that.
    return (life === 'finished' && !isObserved ? metricsAtMs : printedAtMs) ?? Infinity;
  }
}
