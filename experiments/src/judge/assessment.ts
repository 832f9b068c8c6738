import type { ExpectationOutcome } from '@skep/contract';

/** The outcome that one check would have if the run were complete now. */
export interface Assessment extends Omit<ExpectationOutcome, 'outcome'> {
  /** `undecided` keeps the run going. If the run reaches its limit first, only a certain failure counts. */
  readonly outcome: ExpectationOutcome['outcome'] | 'undecided';
  /** True if nothing later could change the outcome. Only then does it count in a run that ends early. */
  readonly isCertain?: boolean;
  /** For a failure. Its time is by default that of the violation, or else the end of the evidence. */
  readonly miss?: Partial<Miss>;
  /** True for a failure after which the run should not go on. */
  readonly endsRun?: boolean;
}

/** The facts that show whether something other than the program can explain a failure. */
export interface Miss {
  /** The time by which the failure was decided. */
  readonly atMs: number;
  /** For a time that was too long: by how much. */
  readonly byMs?: number | undefined;
  /** The time that the program may take. A disturbance that ended this long before the failure is no excuse. */
  readonly allowedMs?: number | undefined;
  /** For a percentile of times: this share of the time since `fromMs` is enough to decide it. */
  readonly tail?: { readonly fromMs: number; readonly share: number } | undefined;
  /** Whether the expectation has a fixed time, and a late action is enough to explain its failure. */
  readonly isOfLateAction?: boolean;
  /** Whether the expectation may ask for the effect of a fault, such as a number of reconnections. */
  readonly mayNeedFault?: boolean;
}
