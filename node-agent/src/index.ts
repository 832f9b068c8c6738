export { createEigenTrust } from '@skep/p2p-core/reputation';
export type { Agent, AgentComponents, AgentEnd } from './agent.ts';
export { startAttackingNode } from './attacking-node.ts';
export { createLog, type Log } from './log.ts';
export { startAgent } from './preloaded.ts';
