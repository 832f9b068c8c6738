export { type Agent, type AgentEnd, startAgent } from './agent.ts';
export { startAttackingNode } from './attacking-node.ts';
export { createLog, type Log } from './log.ts';
