/** Resolves a fault's node selectors at injection time. The run's seed determines random choices. */

import {
  type ClusterView,
  CONTROL_API_NODE,
  choicesOf,
  Fault,
  type FaultPlan,
  type NodeChoice,
  type NodeSelector,
  type NodeView,
  parseMachineId,
  Role,
} from '@skep/contract';
import { toHex } from '@skep/p2p-core/bytes';
import type { Compute } from '@skep/p2p-core/host';
import { log } from '@skep/p2p-core/host';

/** Returns a pseudo-random sort key that depends only on the label and the run's seed. */
export type Draw = (label: string) => string;

export function drawBySeed(compute: Pick<Compute, 'hash'>, seed: string): Draw {
  const encoder = new TextEncoder();
  return (label) => toHex(compute.hash('sha256', encoder.encode(`${seed}/${label}`)));
}

/** Draws from the exponential distribution with the given mean, by inverting its distribution function. */
export function drawExponential(draw: Draw, label: string, mean: number): number {
  const uniform = Number.parseInt(draw(label).slice(0, 12), 16) / 2 ** 48;
  return -mean * log(1 - uniform);
}

/** True if the slot has a machine that has started, and is neither known to be dead nor leaving. */
export function isRunning({ state, moving }: NodeView): boolean {
  return (state === 'joined' || state === 'serving') && moving !== 'leaving';
}

/** The slot of the lease holder, or undefined if no ring member holds the lease. */
export function leaderSlot({ lease }: Pick<ClusterView, 'lease'>): string | undefined {
  return lease.held ? parseMachineId(lease.holder)?.slot : undefined;
}

/** True if any of the fault's selectors names `leader`. */
export function needsLeader(plan: FaultPlan): boolean {
  return selectorsOf(plan).some((selector) => choicesOf(selector).includes('leader'));
}

/**
 * Replaces a fault's selectors with node names. `label` makes its random choices independent of other faults.
 * Throws ZodError if the result is invalid, such as a clock fault on the control API.
 */
export function resolveFault(plan: FaultPlan, view: ClusterView, draw: Draw, label: string): Fault {
  const named = Object.fromEntries(
    Object.entries(plan).map(([key, value]) =>
      isSelectorField(key)
        ? [key, resolve(value as NodeSelector, view, draw, `${label}/${key}`)]
        : [key, value],
    ),
  );
  return Fault.parse(named);
}

function resolve(selector: NodeSelector, view: ClusterView, draw: Draw, label: string): string[] {
  const chosen = choicesOf(selector).flatMap((choice, index) =>
    nodesOf(choice, view, draw, `${label}/${index}`),
  );
  return [...new Set(chosen)];
}

function nodesOf(choice: NodeChoice, view: ClusterView, draw: Draw, label: string): string[] {
  if (typeof choice === 'object') {
    // Running nodes come first, so that a repeated fault does not hit the dead again.
    const running = new Set(view.nodes.filter(isRunning).map(({ slot }) => slot));
    return slotsOf(view, choice.of)
      .map((slot) => ({ slot, key: `${running.has(slot) ? 0 : 1}${draw(`${label}/${slot}`)}` }))
      .sort((one, other) => (one.key < other.key ? -1 : 1))
      .slice(0, choice.some)
      .map(({ slot }) => slot);
  }
  if (isRole(choice)) return slotsOf(view, choice);
  if (choice !== 'leader') return [choice];
  const leader = leaderSlot(view);
  return leader === undefined ? [] : [leader];
}

function isRole(choice: string): choice is Role {
  return Role.safeParse(choice).success;
}

/** The slots of a role, except those that are leaving. */
export function slotsOf(view: ClusterView, role: Role): string[] {
  return view.nodes
    .filter((node) => node.role === role && node.moving !== 'leaving')
    .map((node) => node.slot);
}

function selectorsOf(plan: FaultPlan): NodeSelector[] {
  return Object.entries(plan).flatMap(([key, value]) =>
    isSelectorField(key) ? [value as NodeSelector] : [],
  );
}

function isSelectorField(key: string): boolean {
  return key === 'nodes' || key === 'from' || key === 'with';
}

/** The slots whose machines the fault kills. */
export function slotsKilled(fault: Fault): string[] {
  if (fault.kind !== 'crash' && fault.kind !== 'restart') return [];
  return fault.nodes.filter((node) => node !== CONTROL_API_NODE);
}
