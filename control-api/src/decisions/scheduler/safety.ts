/** Says whether the scheduler may take a node down: its group keeps `maxUnavailable`, the ring its majority, and each torrent a copy. */

import { rulesOf } from '@skep/contract';
import type { Obstacle } from '../nodes/availability.ts';
import { availabilityOf, limitOf, obstacleTo } from '../nodes/availability.ts';
import { isUp, type JudgedNode } from '../nodes/health.ts';
import type { ClusterState } from '../state/decision.ts';
import { groupOf } from '../state/groups.ts';
import type { InUpdate } from './situation.ts';
import { riskToTorrents } from './torrent-copies.ts';
import { openUpdateOf } from './update-row.ts';

/** The group's `maxUnavailable` in this update. */
export function batchLimitOf({ state, update, nodes }: InUpdate): number {
  return limitOf(state, groupOf(state, nodes[0]!.slot), nodes.length, update.request?.maxUnavailable);
}

/** Returns a function that judges one node of the group. `others` have just gone. */
export function obstaclesIn({ state, update, all, nodes, copies }: InUpdate) {
  const isProgram = nodes[0]!.slot.role === 'program';
  const availability = isProgram ? availabilityOf(state, nodes, update.request) : undefined;
  return (node: JudgedNode, others: readonly string[] = []): Pick<Obstacle, 'describe'> | undefined => {
    if (availability) return obstacleTo(availability, [...others, node.slot.slot]);
    const risk = riskToRing(state, all, node) ?? riskToTorrents(copies, node);
    return risk === undefined ? undefined : { describe: () => risk };
  };
}

/** The obstacle to `leave` for a member. `nodes` are those of its group. A run may break its own cluster. */
export function obstacleToLeave(
  state: ClusterState,
  nodes: readonly JudgedNode[],
  { slot, intent }: JudgedNode,
) {
  if (!rulesOf(state.about).protectsNodes) return undefined;
  const maxUnavailable = intent.leave?.maxUnavailable ?? openUpdateOf(state)?.request?.maxUnavailable;
  return obstacleTo(availabilityOf(state, nodes, { maxUnavailable, isForLeave: true }), [slot.slot]);
}

/** A smaller ring has no majority without one of its voters, so no update could keep it. */
const MIN_VOTERS = 3;

/** Explains why the ring cannot do without this node now. */
function riskToRing(
  { ring }: ClusterState,
  nodes: readonly JudgedNode[],
  node: JudgedNode,
): string | undefined {
  if (node.slot.role !== 'bootstrap' || !isUp(node.machine)) return undefined;
  const voters = ring.members.filter(({ voter }) => voter).length;
  const others = nodes.filter(
    (other) => other !== node && other.slot.role === 'bootstrap' && other.health === 'ready',
  );
  if (voters < MIN_VOTERS || others.length * 2 > voters) return undefined;
  return `The ring would have no majority without ${node.name}.`;
}
