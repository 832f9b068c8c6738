/** The facts from which Skep chooses the next step of a group's membership. */

import type { JudgedNode } from '../nodes/health.ts';
import type { ClusterState, Decided } from '../state/decision.ts';
import type { Departure, MembershipRow } from '../state/membership-row.ts';
import type { Timing } from './progress.ts';
import type { StepInput } from './situation.ts';

export interface MemberInput extends StepInput {
  /** The slots for which the runner has a disk. That may be a paid call, so a decision asks for it with `list-disks`. */
  readonly slotsWithDisks: readonly string[] | undefined;
}

export interface MemberSituation {
  readonly state: ClusterState;
  readonly row: MembershipRow;
  /** The nodes of the group. */
  readonly nodes: readonly JudgedNode[];
  readonly input: MemberInput;
  readonly timing: Timing;
  readonly now: number;
}

/** A member whose slot must return. The caller finds its addresses, and calls `decideReturn`. */
export interface Return {
  readonly slot: string;
  readonly group: string;
  readonly departure: Departure | undefined;
}

/** Undefined if there is nothing to do now. */
export type MemberDecision = Decided<'again' | 'list-disks' | Return> | undefined;
