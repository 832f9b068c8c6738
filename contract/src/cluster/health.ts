/** Decides whether a node is healthy. Updates, the commands, the dashboard, Prometheus and CloudWatch all show this answer. */
import type { NodeView } from './cluster.ts';
import { runsProgram } from './roles.ts';

type Facts = Pick<NodeView, 'slot' | 'state' | 'silent' | 'heardAgoMs' | 'program'>;

/**
 * Returns `healthy`, or one word for the reason why the node is not. A control API that has just started knows only the stored
 * state, so only a report proves that a node runs. A program that has exited with 0 is healthy, unless its `ready` command fails.
 */
export function healthOf({ slot, state, silent, heardAgoMs, program }: Facts): NodeView['health'] {
  if (state === 'launching') return 'starting';
  if (state !== 'joined' && state !== 'serving') return state;
  if (silent || heardAgoMs === undefined) return silent || state === 'serving' ? 'silent' : 'starting';
  const ofProgram = runsProgram(slot) ? (program?.state ?? 'starting') : 'ready';
  if (ofProgram === 'exited' && program!.waitsFor !== undefined) return 'unready';
  if (ofProgram !== 'ready' && ofProgram !== 'exited') return ofProgram;
  return state === 'serving' ? 'healthy' : 'starting';
}

/** Whether a node is unhealthy, and neither on its way up or down, nor stopped by an operator. */
export function isTroubled({ health, stop }: Pick<NodeView, 'health' | 'stop'>): boolean {
  return stop === undefined && !['healthy', 'starting', 'restarting', 'stopping'].includes(health);
}

/** Whether so many of the running programs are silent that the network is the likely cause. Skep then replaces none of them. */
export function isOutage(silent: number, running: number): boolean {
  return silent > 1 && silent * 2 >= running;
}
