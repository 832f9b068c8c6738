/** This has its own module, so that `skep exec` need not build the schemas of the agent. */
import type { AgentConfig } from './agent.ts';

/** Whether a machine on processes needs the real root, because it switches to another user or mounts a disk. */
export const needsRoot = ({ user, powerCuts }: Pick<AgentConfig, 'user' | 'powerCuts'>): boolean =>
  Boolean(user ?? powerCuts);
