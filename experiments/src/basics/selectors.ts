/** The seeded random choices of a run, and the sets of nodes that it watches. */

import {
  type ClusterView,
  clusterKindOf,
  type Draw,
  type Fault,
  faultKinds,
  isTorrentPeer,
  leaderSlot,
  type NodeView,
  nodesHitIn,
} from '@skep/contract';
import { type Compute, log } from '@skep/host';
import { toHex } from '@skep/host/bytes';

export function drawBySeed(compute: Pick<Compute, 'hash'>, seed: string): Draw {
  const encoder = new TextEncoder();
  return (label) => toHex(compute.hash('sha256', encoder.encode(`${seed}/${label}`)));
}

/** Draws from the exponential distribution with the given mean, by inverting its distribution function. */
export function drawExponential(draw: Draw, label: string, mean: number): number {
  const uniform = Number.parseInt(draw(label).slice(0, 12), 16) / 2 ** 48;
  return -mean * log(1 - uniform);
}

/** True if the cluster has a ring, and that ring has no leader. */
export function lacksLeader(view: Pick<ClusterView, 'lease' | 'spec'>): boolean {
  return clusterKindOf(view.spec).electsLeader && leaderSlot(view) === undefined;
}

/** True if the node's program has yet to start, to become ready or to resume. */
export function isProgramBusy({ program }: NodeView): boolean {
  return program !== undefined && ['starting', 'paused', 'restarting'].includes(program.state);
}

/** The peers that can seed and download, except those that are leaving. */
export function torrentPeers({ nodes }: ClusterView): string[] {
  return nodes
    .filter(({ slot, moving }) => isTorrentPeer(slot) && moving !== 'leaving')
    .map(({ slot }) => slot);
}

/** The slots whose machines the fault kills. */
export function slotsKilled(fault: Fault): string[] {
  if (!faultKinds[fault.kind].kills) return [];
  return nodesHitIn('machine', fault.nodes);
}
