import type { ExpectationOutcome } from '@skep/contract';

/** The outcome that one check would have if the run were complete now. */
export interface Assessment extends Omit<ExpectationOutcome, 'outcome'> {
  /** `undecided` keeps the run going. It becomes a failure if the run reaches its limit first. */
  readonly outcome: ExpectationOutcome['outcome'] | 'undecided';
  /** True if nothing later could change the outcome. Only then does it count in a run that ends early. */
  readonly isCertain?: boolean;
  /** The time by which a failure was decided. By default, that of its violation, or else the end of the run. */
  readonly failedAtMs?: number | undefined;
  /** The time that the program may take, if Skep has tried again until `failedAtMs`. */
  readonly allowedMs?: number | undefined;
  /** True for a failure after which the run should not go on. */
  readonly endsRun?: boolean;
}
