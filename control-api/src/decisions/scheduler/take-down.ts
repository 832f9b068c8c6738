/**
 * Restarts or replaces the nodes that the scheduler has chosen. An update can also *hold* a program: the agent then stops it,
 * confirms that, and starts it only after its release. `skep nodes restart` holds one program after another.
 *
 * A group with `maxUnavailable: 100%` must never run its old and its new version at the same time:
 * 1. One commit holds all its outdated and surplus nodes.
 * 2. The nodes get the new version, one in each step.
 * 3. When all old programs have ended, one commit releases the nodes. The surplus ones stay down until they leave.
 */

import { runsProgram } from '@skep/contract';
import { requestDeparture } from '../nodes/departures.ts';
import { staysEmpty, withCurrentSpec } from '../nodes/differences.ts';
import type { JudgedNode } from '../nodes/health.ts';
import { isFailing, isRunningProgram, isUp } from '../nodes/health.ts';
import type { Decided } from '../state/decision.ts';
import { hasPendingStop, put } from '../state/decision.ts';
import { withRequest } from '../state/intent.ts';
import type { NodeFacts } from '../state/rows.ts';
import { enter, onlyRestarts, watched } from '../state/update-records.ts';
import type { InUpdate, Next, Step } from './situation.ts';
import { progressed, replaceNode } from './situation.ts';
import { pendingIn } from './turns.ts';

/** The agent restarts its program when it sees a new version. A member that loses its disk leaves its group first. */
export function takeDown(group: InUpdate, node: JudgedNode): Decided<Next> {
  const { state, update, now } = group;
  const { machine, intent } = node;
  const isRestart = intent.kind === 'restart';
  // The request also starts a program that has ended for good.
  const slot = onlyRestarts(update)
    ? withRequest(node.slot, 'start', now)
    : withCurrentSpec(state, node.slot);
  const entry = {
    ...watched(isRestart ? machine : { slot: slot.slot, generation: slot.generation + 1 }, now),
    ...(isRestart && { isRestart }),
    ...(runsProgram(slot.slot) && isFailing(node) && !intent.stoppedBy && { wasDown: true as const }),
  };
  const record = { ...enter(node.record, entry), ...factsAtStop(node, isRestart && onlyRestarts(update)) };
  const guards = ['lease', 'ring'] as const;
  if (intent.kind !== 'replace') return progressed(group, [record], { changes: [put.slot(slot)], guards });
  if (intent.disk === 'kept')
    return progressed(group, [record], {
      ...replaceNode(group, node, slot, `rolling update ${update.id}`),
      guards,
    });
  const leave = { kind: 'renew', oldDisks: update.oldDisks![slot.slot] } as const;
  return progressed(group, [record], { changes: requestDeparture(state, node.slot, leave, now), guards });
}

function factsAtStop(node: JudgedNode, holds: boolean): NodeFacts {
  return { ...(isRunningProgram(node) && { isServer: true }), ...(holds && { isHeld: true }) };
}

/** Step 1. It waits for a silent node, because the whole group would otherwise be down until that one has healed. */
export function hold(group: InUpdate, pending: readonly JudgedNode[]): Step {
  const nodes = [...pending, ...group.surplus];
  const silent = nodes.find(({ machine, silentMs }) => isUp(machine) && silentMs !== undefined);
  if (silent !== undefined) return `${silent.name} does not report, so it could not confirm its stop.`;
  return progressed(
    group,
    nodes.map((node) => ({ ...node.record, ...factsAtStop(node, true) })),
  );
}

/** Steps 2 and 3. Undefined if no node awaits its release. */
export function releaseHeld(group: InUpdate): Step {
  const waiting = group.staying.filter(({ intent }) => intent.stoppedBy === 'update');
  if (waiting.length === 0) return undefined;
  const pending = pendingIn(group).find((node) => waiting.includes(node));
  if (pending !== undefined) return takeDown(group, pending);
  const stopping = [...waiting, ...group.surplus.filter(({ intent }) => intent.stoppedBy)];
  const running = stopping.find((node) => !hasStopped(group, node));
  if (running !== undefined) return `The old program of ${running.slot.slot} must stop first.`;
  return progressed(
    group,
    waiting.map(({ record }) => ({ ...record, isHeld: undefined })),
  );
}

function hasStopped({ state, update }: InUpdate, { slot, intent, machine, report }: JudgedNode): boolean {
  if (hasPendingStop(state, slot.slot)) return false;
  // A machine that counts as dead may still be shutting down. Healing will confirm its end.
  if (machine.state === 'dead' || machine.state === 'stopping') return staysEmpty(state, slot, machine);
  if (!isUp(machine)) return true;
  const { heldFor, desired } = report?.program ?? {};
  return intent.stoppedBy === 'update' ? heldFor === update.id : desired?.atMs === slot.desired!.atMs;
}
