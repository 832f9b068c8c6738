/** The data that `skep run` and `skep hunt` send to their page. Both come from one build, so it needs no schema. */
import type { Session } from '../api/inspection-endpoints.ts';
import type { Verdict } from './bundle.ts';

/** `state` is a stream of server-sent events, each with a whole `CommandState`. `report` belongs to its outcome. */
export const commandPaths = { state: '/v1/command', report: '/v1/command/report' } as const;

/** Tells the page that a command serves it, instead of a control API. */
export type CommandSession = Session & { readonly isCommand: true };

export interface CommandRun {
  /** The run's name in `/v1/clusters/` while it runs, and in `/v1/runs/` when it has a bundle. */
  readonly id: string;
  readonly label: string;
  /** The faults that a hunt tries in this run. */
  readonly faults?: string;
  readonly state: 'running' | 'postponed' | 'cancelled' | Verdict;
  readonly reason?: string;
  readonly hasBundle?: boolean;
}

export interface CommandOutcome {
  readonly verdict: Verdict;
  readonly reason: string;
  /** The folder that has the report. */
  readonly folder?: string;
  /** The id of the run whose bundle is that folder. */
  readonly run?: string;
}

export interface CommandState {
  readonly kind: 'run' | 'study' | 'hunt';
  readonly name: string;
  readonly runs: readonly CommandRun[];
  readonly findings: readonly string[];
  /** Only the last state has this. */
  readonly outcome?: CommandOutcome;
}

/** Completes "The run …". */
export const verdictWords = { passed: 'passed', failed: 'failed', inconclusive: 'is inconclusive' } as const;
