/** The facts from which a rolling update chooses its next step. */

import { type Abilities, batchSize, describeStoppedObstacle } from '@skep/contract';
import type { JudgedNode, Reports } from '../nodes/health.ts';
import type { ClusterState, Decided } from '../state/decision.ts';
import type { CurrentGroup } from '../state/groups.ts';
import type { NodeRecord, UpdateRow } from '../state/rows.ts';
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
  /** The nodes that stay, and that an operator has stopped. Each counts towards `maxUnavailable`, but nothing waits for it. */
  readonly stopped: readonly JudgedNode[];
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

/** How many of a group's nodes may be down beside its stopped ones. With none left, it returns the reason to wait. */
export function limitOf(
  { state, update, stopped }: Situation,
  group: CurrentGroup,
  size: number,
): number | string {
  const limit = batchSize(group, size, update.request?.maxUnavailable);
  const slots = stopped.filter(({ slot }) => slot.group === group.name).map(({ slot }) => slot.slot);
  return slots.length < limit
    ? limit - slots.length
    : describeStoppedObstacle(state.about.name, slots, limit);
}
