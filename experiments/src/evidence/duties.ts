/** What a node owes in each stage of its life in a run. See docs/reference/verdicts.md#who-owes-evidence. */

interface Duties {
  /** It must answer the final reads of the workload, and pass the checks at the end. */
  readonly answers: boolean;
  /** It must pass the scripts of the timeline. The user has timed those with the faults, but cannot time them with an update. */
  readonly passesScripts: boolean;
  /** Its program must not fail, and must be ready at the end. */
  readonly staysHealthy: boolean;
}

export const duties = {
  /** It runs, or has finished. That includes a node that an update has added, once it is ready. */
  present: { answers: true, passesScripts: true, staysHealthy: true },
  /** A fault has crashed, stopped or paused it. */
  down: { answers: false, passesScripts: true, staysHealthy: true },
  /** An update adds, restarts or replaces it, and its new program has not been ready yet. */
  updating: { answers: false, passesScripts: false, staysHealthy: true },
  /** The timeline has told it to leave. */
  left: { answers: false, passesScripts: false, staysHealthy: true },
  /** An update removes it. An operator may take it out of the program's membership first, even before that update begins. */
  removed: { answers: false, passesScripts: false, staysHealthy: false },
} as const satisfies Record<string, Duties>;

export type Stage = keyof typeof duties;
