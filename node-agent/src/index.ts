export { createEigenTrust } from '@skep/p2p-core/reputation';
export type { Agent, AgentComponents } from './agent.ts';
export { startAttackingNode } from './attacking-node.ts';
export { createLog } from './log.ts';
export { startAgent } from './preloaded.ts';
