/**
 * The phases of a run as a pure state machine. Each phase ends by what has really happened, and none comes back.
 *
 *     start ──▶ faults ──▶ recovery ──▶ final-reads ──▶ checks ──▶ done
 *                  └──────────┴──▶ cut-short, if the limit comes before the program has had its time
 *
 * The judges need the phase, and the last phases need their answers. So each sample gives two inputs: `sampled` before the run
 * asks the judges, and `judged` after that. See docs/reference/verdicts.md#the-phases-of-a-run.
 */
import { hasPrograms, isCheck, recoveryOf, type ScenarioPlan } from '@skep/contract';

export type Phase = 'start' | 'faults' | 'recovery' | 'final-reads' | 'checks' | 'done' | 'cut-short';

interface Sampled {
  readonly kind: 'sampled';
  /** Whether all actions had ended before the sample. Checks are no actions. */
  readonly isTimelineDone: boolean;
  /** Whether an action has yet to begin or to end. One that waits for its condition does not count. */
  readonly isTimelineBusy: boolean;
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
  /** Since when no action and no fault has been under way. Unlike the recovery, this does not wait for a condition. */
  #calmSinceMs = Infinity;
  #hasHadFault = false;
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

  /** Says what the limit has interrupted. Only for the phase `cut-short`. */
  get limitProblem(): string {
    const what = this.#calmSinceMs === Infinity ? 'its actions and faults were' : 'its recovery was';
    return `The run reached its limit before ${what} over. Increase limit.`;
  }

  /** Handles one input, and returns the phase after it. `nowMs` counts from the start of the timeline. */
  step(nowMs: number, input: PhaseInput): Phase {
    if (input.kind === 'nodes-ready') this.#phase = 'faults';
    else if (input.kind === 'sampled') this.#followCluster(nowMs, input);
    else if (nowMs >= this.#plan.limitMs) this.#phase = this.#hasHadTime(nowMs) ? 'done' : 'cut-short';
    else this.#followJudges(nowMs, input);
    return this.#phase;
  }

  /** After that time, only the program can have kept the run from its end. */
  #hasHadTime(nowMs: number): boolean {
    if (this.#phase !== 'faults' && this.#phase !== 'recovery') return true;
    const neededMs = recoveryOf(this.#plan) ?? (this.#hasHadFault ? this.#plan.cluster.graceMs : 0);
    return nowMs >= this.#calmSinceMs + neededMs;
  }

  #followCluster(nowMs: number, sampled: Sampled): void {
    const { forMs, workload } = this.#plan;
    const recoveryMs = recoveryOf(this.#plan);
    // A quiet recovery has no adds. Without a fault, the run would otherwise have none at all.
    const { lastFaultEndMs = workload?.quietRecovery ? Math.max(forMs, recoveryMs!) : 0 } = sampled;
    const areFaultsOver = nowMs >= lastFaultEndMs && sampled.areNodesBack;
    this.#hasHadFault = sampled.lastFaultEndMs !== undefined;
    if (this.#phase === 'faults')
      this.#calmSinceMs =
        areFaultsOver && !sampled.isTimelineBusy ? Math.min(this.#calmSinceMs, nowMs) : Infinity;
    if (this.#phase === 'faults' && sampled.isTimelineDone && areFaultsOver) {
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

/** A program can crash at any time. Only a run of Skep's own nodes may end as soon as its expectations are decided. */
function needsEveryPhase(plan: ScenarioPlan): boolean {
  if (hasPrograms(plan.cluster) || plan.timeline.some(isCheck)) return true;
  return (plan.measure ?? plan.expect.variants ?? recoveryOf(plan)) !== undefined;
}
