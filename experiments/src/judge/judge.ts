/**
 * A judge is a pure function of the evidence that a run has recorded so far. The model is Jepsen's checker.clj. A run asks
 * all judges after each sample, and once more however it ends.
 */
import type {
  Condition,
  DownloadSummary,
  RunnerName,
  RunRecord,
  ScenarioPlan,
  TimeWindow,
} from '@skep/contract';
import type { DeliveryEvidence } from '../evidence/ledger.ts';
import type { Sample } from '../evidence/nodes.ts';
import type { ProgramEvidence } from '../evidence/programs.ts';
import type { WorkloadEvidence } from '../evidence/workload/evidence.ts';
import type { Assessment } from './assessment.ts';
import type { MetricHistory } from './metrics/history.ts';
import type { MetricEvidence } from './metrics/metrics.ts';

/** The downloads of one file. `DownloadTracker` explains the fields. */
interface Downloads {
  readonly leeches: readonly {
    slot: string;
    sinceMs: number;
    finished?: { tookMs: number } | undefined;
    isCorrupt: boolean;
  }[];
  readonly isComplete: boolean;
  summary(): DownloadSummary;
}

/** How far the timeline has come. */
export interface TimelineEvidence {
  /** The outcomes of the scripts and the checks that have ended. */
  readonly scripts: readonly Assessment[];
  /** The titles of the checks that have not ended. */
  readonly openChecks: readonly string[];
  /** Set if no fault has happened: the reason for one of them. */
  readonly withoutEffect: string | undefined;
  /** The conditions that have not held yet. */
  readonly awaited: readonly Condition[];
  /** Whether an action has yet to begin or to end. */
  readonly isBusy: boolean;
}

/** The state of a run at its latest sample. */
export interface RunEvidence extends MetricEvidence, Pick<Sample, 'readingsOf'> {
  readonly plan: ScenarioPlan;
  readonly runner: RunnerName;
  /** Absent while the run goes on. It is `early` after a failure that ends it, or after a problem of the platform. */
  readonly ending?: 'complete' | 'early' | undefined;
  /** One for each entry of `expect.metrics`. */
  readonly histories: readonly MetricHistory[];
  readonly messages?: DeliveryEvidence | undefined;
  readonly workload?: WorkloadEvidence | undefined;
  readonly programs?: ProgramEvidence | undefined;
  readonly timeline: TimelineEvidence;
  readonly downloads: readonly Downloads[];
  /** The nodes of `waitFor` whose programs have not ended yet. */
  readonly unfinished: readonly string[];
  readonly healing: MetricEvidence['healing'] & { healedAfterMs(nowMs: number): number | undefined };
  /** The reason why the cluster is unhealthy, or undefined if it is healthy. */
  readonly unhealthyReason: string | undefined;
  /** See `RunRecord.starved`. */
  readonly starved: readonly TimeWindow[];
  /** The times in which the control API was overloaded. */
  readonly overloaded?: readonly TimeWindow[];
  readonly violations: Readonly<RunRecord['violations']>;
}

/** A judge whose work is slow may return nothing until the run ends. Its recorder then keeps the run going. */
export type Judge = (evidence: RunEvidence) => Assessment[];
