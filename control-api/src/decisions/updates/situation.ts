/** The facts from which a rolling update chooses its next step. */
import type { Abilities } from '@skep/contract';
import type { ClusterState, Decided } from '../decision.ts';
import type { NodeRecord, UpdateRow } from '../rows.ts';
import type { JudgedNode, Reports } from './health.ts';
import type { Timing } from './progress.ts';
import type { Copies } from './safety.ts';

export interface StepInput extends Pick<Timing, 'minReadyMs' | 'deadlineMs'> {
  readonly reports: Reports;
  readonly abilities: Abilities | undefined;
  /** See `RedeploymentInput`. */
  readonly drainMs: number;
  readonly reportedTerm: number;
}

export interface Situation {
  readonly state: ClusterState;
  readonly update: UpdateRow;
  /** The records of `update`. */
  readonly records: readonly NodeRecord[];
  readonly nodes: readonly JudgedNode[];
  /** The nodes that the update must remove. */
  readonly surplus: readonly JudgedNode[];
  /** All other nodes. */
  readonly staying: readonly JudgedNode[];
  readonly copies: readonly Copies[];
  readonly input: StepInput;
  readonly now: number;
}

export interface Addition {
  readonly slot: string;
  readonly group: string;
}

/** `again`: another step may be possible at once. An addition: the caller must find its addresses, and call `decideGrow`. */
export type Next = 'again' | Addition | undefined;

/** A decision, a sentence that says why the update must wait, or undefined if there is no such work. */
export type Step = Decided<Next> | string | undefined;

export const MACHINES_START = 'New machines are starting.';

/** The first decision that one of the items gives, or else the first reason to wait. */
export function firstStep<Item>(items: Iterable<Item>, stepOf: (item: Item) => Step): Step {
  let obstacle: string | undefined;
  for (const item of items) {
    const step = stepOf(item);
    if (typeof step === 'object') return step;
    obstacle ??= step;
  }
  return obstacle;
}
