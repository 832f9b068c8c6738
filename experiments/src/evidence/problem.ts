/** A reason why a run was not performed as its scenario says. Such a run cannot pass. */
export interface RunProblem {
  /** Whole sentences. */
  readonly message: string;
  /** Set if the run was as planned until this time. A failure from before it still counts. */
  readonly sinceMs?: number | undefined;
}
