export { createEigenTrust } from '@skep/p2p-core/reputation';
export { type Agent, type AgentComponents, type AgentEnd, startAgent } from './agent.ts';
export { startAttackingNode } from './attacking-node.ts';
export { createLog, type Log } from './log.ts';
