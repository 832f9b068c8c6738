/** Resolves a fault's node selectors at injection time. The run's seed determines random choices. */
import {
  type ClusterView,
  choicesOf,
  controlApiNode,
  Fault,
  type FaultPlan,
  type NodeChoice,
  type NodeSelector,
  parseMachineId,
  Role,
} from '@skep/contract';
import { toHex } from '@skep/p2p-core/bytes';
import type { Compute } from '@skep/p2p-core/host';

/** Returns a pseudo-random sort key that depends only on the label and the run's seed. */
export type Draw = (label: string) => string;

export function drawBySeed(compute: Pick<Compute, 'hash'>, seed: string): Draw {
  const encoder = new TextEncoder();
  return (label) => toHex(compute.hash('sha256', encoder.encode(`${seed}/${label}`)));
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
    const drawn = slotsOf(view, choice.of).map((slot) => ({ slot, number: draw(`${label}/${slot}`) }));
    return drawn
      .sort((one, other) => (one.number < other.number ? -1 : 1))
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

function slotsOf(view: ClusterView, role: Role): string[] {
  return view.nodes.filter((node) => node.role === role).map((node) => node.slot);
}

function selectorsOf(plan: FaultPlan): NodeSelector[] {
  return Object.entries(plan).flatMap(([key, value]) =>
    isSelectorField(key) ? [value as NodeSelector] : [],
  );
}

function isSelectorField(key: string): boolean {
  return key === 'nodes' || key === 'from' || key === 'with';
}

/** The duration of a fault. 0 for a crash or restart. */
export function faultDurationMs(fault: Fault): number {
  return 'forMs' in fault ? fault.forMs : 0;
}

/** The slots whose machines the fault kills. */
export function slotsKilled(fault: Fault): string[] {
  if (fault.kind !== 'crash' && fault.kind !== 'restart') return [];
  return fault.nodes.filter((node) => node !== controlApiNode);
}
