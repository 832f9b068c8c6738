/** Resolves node selectors for runs and for the command line. In a run, the seed determines random choices. */

import {
  type ClusterView,
  choiceRefusal,
  choicesOf,
  clusterKindOf,
  countOfShare,
  Fault,
  type FaultPlan,
  hasProcesses,
  isTorrentPeer,
  memberOf,
  type NodeChoice,
  type NodeSelector,
  type NodeView,
  nodesHitIn,
  ownMetricsOf,
  parseMachineId,
  roleOf,
  scenarioIssues,
  wordOf,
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

/** True if a fault can kill or pause the node. For a program, its processes must run too. */
export function isUp(node: NodeView): boolean {
  return isRunning(node) && (node.program === undefined || hasProcesses(node.program));
}

/** The slot of the lease holder, or undefined if no ring member holds the lease. */
export function leaderSlot({ lease }: Pick<ClusterView, 'lease'>): string | undefined {
  return lease.held ? parseMachineId(lease.holder)?.slot : undefined;
}

/** True if the cluster has a ring, and that ring has no leader. */
export function lacksLeader(view: Pick<ClusterView, 'lease' | 'spec'>): boolean {
  return clusterKindOf(view.spec).electsLeader && leaderSlot(view) === undefined;
}

/** True if the node's program has yet to start, to become ready or to resume. */
export function isProgramBusy({ program }: NodeView): boolean {
  return program !== undefined && ['starting', 'paused', 'restarting'].includes(program.state);
}

/** True if any of the fault's selectors names `leader`. */
export function needsLeader(plan: FaultPlan): boolean {
  return Object.entries(plan).some(
    ([key, value]) => isSelectorField(key) && choicesOf(value as NodeSelector).includes('leader'),
  );
}

/** The parts of a cluster that selectors read. */
export interface Swarm extends Pick<ClusterView, 'nodes' | 'lease' | 'spec'> {
  /** `all` means every peer that is not a seeder of that file. */
  readonly files: readonly {
    readonly seeders: readonly string[];
    readonly leeches: 'all' | readonly string[];
  }[];
}

/** A selector matches fewer nodes than it asks for. */
export class SelectorError extends Error {
  override readonly name = 'SelectorError';
}

/** No node has the role that a selector asks for. That may change soon, as after an election. */
export class VacantRole extends SelectorError {}

/** True if a word of a selector, such as `peer-3`, `leech` or a group, includes the slot. */
export function isNamed(word: NodeChoice, slot: string, swarm: Swarm): boolean {
  if (word === 'leader') return slot === leaderSlot(swarm);
  if (word === 'seeder') return swarm.files.some(({ seeders }) => seeders.includes(slot));
  if (word !== 'leech')
    return slot === word || roleOf(slot) === word || memberOf(swarm.spec, slot)?.group === word;
  return swarm.files.some(({ seeders, leeches }) =>
    leeches === 'all' ? isTorrentPeer(slot) && !seeders.includes(slot) : leeches.includes(slot),
  );
}

/**
 * Replaces a fault's selectors with node names. `label` makes its random choices independent of other faults.
 * Throws SelectorError, also if the result is invalid, such as a clock fault on the control API.
 */
export function resolveFault(plan: FaultPlan, swarm: Swarm, draw: Draw, label: string): Fault {
  const named = Object.fromEntries(
    Object.entries(plan).map(([key, value]) =>
      isSelectorField(key)
        ? [key, resolveNodes(value as NodeSelector, swarm, draw, `${label}/${key}`)]
        : [key, value],
    ),
  );
  const { data, error } = Fault.safeParse(named);
  if (data !== undefined) return data;
  const { path, message } = scenarioIssues(error)[0]!;
  throw new SelectorError(`Invalid fault${path.length > 0 ? ` at ${path[0]}` : ''}: ${message}`);
}

/** Returns the names of the selected nodes. Throws SelectorError. */
export function resolveNodes(selector: NodeSelector, swarm: Swarm, draw: Draw, label: string): string[] {
  const chosen = choicesOf(selector).flatMap((choice, index) =>
    nodesOf(choice, swarm, draw, `${label}/${index}`),
  );
  return [...new Set(chosen)];
}

function nodesOf(choice: NodeChoice, swarm: Swarm, draw: Draw, label: string): string[] {
  const word = wordOf(choice);
  const refusal = choiceRefusal(choice, swarm.spec);
  if (refusal !== undefined) throw new SelectorError(`Invalid selector: ${refusal}.`);
  // The control API checks the name of a single node.
  if (word.includes('-')) return [word];
  const nodes = swarm.nodes.filter(({ slot, moving }) => moving !== 'leaving' && isNamed(word, slot, swarm));
  if (nodes.length === 0 && word === 'leader') throw new VacantRole('The ring has no leader.');
  if (nodes.length === 0) throw new SelectorError(`The cluster has no ${word} at this time.`);
  if (typeof choice !== 'object') return nodes.map(({ slot }) => slot);
  if ('highest' in choice) return [extremeOf(nodes, choice.highest, -1)];
  if ('lowest' in choice) return [extremeOf(nodes, choice.lowest, 1)];
  const count = countOfShare(choice.some, nodes.length);
  if (count > nodes.length) {
    throw new SelectorError(`Cannot choose ${count} of ${word}: the cluster has only ${nodes.length}.`);
  }
  // Running nodes come first, so that a repeated fault does not hit the dead again.
  return nodes
    .map((node) => ({ slot: node.slot, key: `${isUp(node) ? 0 : 1}${draw(`${label}/${node.slot}`)}` }))
    .sort((one, other) => (one.key < other.key ? -1 : 1))
    .slice(0, count)
    .map(({ slot }) => slot);
}

/** The node with the lowest value, or with the highest if `sign` is -1. */
function extremeOf(nodes: readonly NodeView[], metric: string, sign: 1 | -1): string {
  const [best] = nodes
    .filter(isRunning)
    .map((node) => ({ slot: node.slot, value: ownMetricsOf(node)?.[metric.split('.')[1]!] }))
    // A metric such as `isLeader` is 0 on all nodes during an election. Any highest node would then be wrong.
    .filter(({ value }) => typeof value === 'number' && (sign === 1 || value > 0))
    .sort((one, other) => sign * (Number(one.value) - Number(other.value)));
  if (best !== undefined) return best.slot;
  const wanted = sign === 1 ? 'a value' : 'a value above 0';
  throw new VacantRole(`No node has ${wanted} for ${metric}.`);
}

/** The peers that can seed and download, except those that are leaving. */
export function torrentPeers({ nodes }: ClusterView): string[] {
  return nodes
    .filter(({ slot, moving }) => isTorrentPeer(slot) && moving !== 'leaving')
    .map(({ slot }) => slot);
}

function isSelectorField(key: string): boolean {
  return key === 'nodes' || key === 'from' || key === 'with';
}

/** The slots whose machines the fault kills. */
export function slotsKilled(fault: Fault): string[] {
  if (fault.kind !== 'crash' && fault.kind !== 'restart') return [];
  return nodesHitIn('machine', fault.nodes);
}
