/**
 * The phases of a run as a pure state machine. Each phase ends by what has really happened, and none comes back.
 *
 *     start ──▶ faults ──▶ recovery ──▶ final-reads ──▶ checks ──▶ done
 *
 * The judges need the phase, and the last phases need their answers. So each sample gives two inputs: `sampled` before the run
 * asks the judges, and `judged` after that. See "The phases of a run" in docs/reference/verdicts.md.
 */
import { isCheck, recoveryOf, type ScenarioPlan } from '@skep/contract';

export type Phase = 'start' | 'faults' | 'recovery' | 'final-reads' | 'checks' | 'done';

interface Sampled {
  readonly kind: 'sampled';
  /** Whether all actions had ended before the sample. Checks are no actions. */
  readonly isTimelineDone: boolean;
  /** The real end of the last fault. Undefined if there was none. */
  readonly lastFaultEndMs: number | undefined;
  /** Whether the nodes have confirmed each fault, and no program has yet to start or to resume. */
  readonly areNodesBack: boolean;
  /** Whether the cluster has healed, and its downloads have ended. */
  readonly isAtRest: boolean;
  /** Whether a program of `waitFor` still runs. */
  readonly awaitsPrograms: boolean;
}

interface Judged {
  readonly kind: 'judged';
  /** Whether no action, no judge and no recorder needs more time. */
  readonly isDecided: boolean;
  readonly hasOpenChecks: boolean;
  /** All nodes that can report have done so after this time. */
  readonly reportedUntilMs: number;
}

export type PhaseInput = { readonly kind: 'nodes-ready' } | Sampled | Judged;

export class RunPhases {
  readonly #plan: ScenarioPlan;
  #phase: Phase = 'start';
  #recoverySinceMs = Infinity;
  /** Since when the phase has only waited for the next reports. */
  #finishedSinceMs = Infinity;

  constructor(plan: ScenarioPlan) {
    this.#plan = plan;
  }

  get phase(): Phase {
    return this.#phase;
  }

  /** When the recovery began. Infinity until then. */
  get recoverySinceMs(): number {
    return this.#recoverySinceMs;
  }

  /** Handles one input, and returns the phase after it. `nowMs` counts from the start of the timeline. */
  step(nowMs: number, input: PhaseInput): Phase {
    if (input.kind === 'nodes-ready') this.#phase = 'faults';
    else if (input.kind === 'sampled') this.#followCluster(nowMs, input);
    else if (nowMs >= this.#plan.limitMs) this.#phase = 'done';
    else this.#followJudges(nowMs, input);
    return this.#phase;
  }

  #followCluster(nowMs: number, sampled: Sampled): void {
    const { forMs, workload } = this.#plan;
    const recoveryMs = recoveryOf(this.#plan);
    // A quiet recovery has no adds. Without a fault, the run would otherwise have none at all.
    const { lastFaultEndMs = workload?.quietRecovery ? Math.max(forMs, recoveryMs!) : 0 } = sampled;
    if (
      this.#phase === 'faults' &&
      sampled.isTimelineDone &&
      nowMs >= lastFaultEndMs &&
      sampled.areNodesBack
    ) {
      this.#phase = 'recovery';
      this.#recoverySinceMs = nowMs;
    }
    const hasRecovered =
      recoveryMs === undefined ? sampled.isAtRest : nowMs >= this.#recoverySinceMs + recoveryMs;
    if (this.#phase === 'recovery' && hasRecovered && nowMs >= forMs && !sampled.awaitsPrograms)
      this.#phase = 'final-reads';
  }

  #followJudges(nowMs: number, { isDecided, hasOpenChecks, reportedUntilMs }: Judged): void {
    const mayClose =
      this.#phase === 'final-reads' || (nowMs >= this.#plan.forMs && !needsEveryPhase(this.#plan));
    const isFinished = this.#phase === 'checks' ? !hasOpenChecks : mayClose && isDecided;
    this.#finishedSinceMs = isFinished ? Math.min(this.#finishedSinceMs, nowMs) : Infinity;
    // Without one more report from each node, the run would lack the last uploads, or a crash during the last check.
    if (reportedUntilMs <= this.#finishedSinceMs) return;
    this.#finishedSinceMs = Infinity;
    this.#phase = hasOpenChecks ? 'checks' : 'done';
  }
}

/** Any other run ends as soon as its expectations are decided. */
function needsEveryPhase(plan: ScenarioPlan): boolean {
  return (
    (plan.measure ?? plan.expect.variants ?? recoveryOf(plan)) !== undefined || plan.timeline.some(isCheck)
  );
}
