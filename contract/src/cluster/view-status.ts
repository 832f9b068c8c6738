/** Takes the facts for `statusOf` from the view of a node. */
import type { FaultFields } from '../faults/kinds.ts';
import { sentenceOf } from '../words.ts';
import type { NodeView } from './cluster.ts';
import { type NodeFacts, type NodeStatus, statusOf } from './node-status.ts';
import { runsProgram } from './roles.ts';

type View = Omit<NodeView, 'status'>;

/** The facts that only the control API has. */
export interface ViewContext {
  readonly faults: readonly FaultFields[];
  /** A fault has hit the machine, which has not been seen to end. */
  readonly isKilled?: boolean;
  /** A program that is down restarts because of a fault, and not for an update. */
  readonly restartsByFault?: boolean;
  /** A fault that ends the program is on its way to the agent. */
  readonly awaitsKill?: boolean;
}

const machineFacts: Record<NodeView['state'], NodeFacts['machine']> = {
  launching: 'starting',
  joined: 'starting',
  serving: 'running',
  stopping: 'running',
  dead: 'dead',
  failed: 'dead',
  stopped: 'removed',
};

export function statusOfView(node: View, context: ViewContext): NodeStatus {
  const { slot, state, held, health, stop, program, reason } = node;
  const machine = held ? 'dead' : machineFacts[state];
  return statusOf({
    machine: context.isKilled && machine !== 'dead' && machine !== 'removed' ? 'killed' : machine,
    program: runsProgram(slot) ? programFact(node, context) : undefined,
    problem: sentenceOf(machine === 'dead' ? reason : program ? program.waitsFor : reason),
    isStopRequested: stop !== undefined,
    keepsFailing: health === 'crashing' || failsToStart(node),
    faults: context.faults,
    isSuspected: node.suspectedBy !== undefined && machine === 'running',
    isSilent: health === 'silent',
  });
}

/** Whether a start has failed before it was ready, and none has been ready since. */
function failsToStart({ program }: View): boolean {
  const { failures, downMs = 0, crashesAgoMs = [] } = program ?? {};
  return failures !== undefined && failures.lastAgoMs < downMs && !crashesAgoMs.includes(failures.lastAgoMs);
}

function programFact(node: View, { restartsByFault, awaitsKill }: ViewContext): NodeFacts['program'] {
  const { state = 'starting', desired } = node.program ?? {};
  // The agent may not know of the operator's start yet.
  if (state === 'stopped' && desired?.isStopped) return 'starting';
  if (state === 'stopped' || (state === 'restarting' && restartsByFault)) return 'down';
  if (awaitsKill && (state === 'exited' || state === 'failed')) return 'down';
  if (state !== 'starting' && state !== 'restarting') return state;
  // Only `health` knows that a start is overdue.
  return node.health === 'unready' && !failsToStart(node) ? 'unready' : 'starting';
}
