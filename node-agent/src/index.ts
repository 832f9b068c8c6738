export { createEigenTrust } from '@skep/p2p-core/reputation';
export type { Agent, AgentComponents } from './agent/agent.ts';
export { startAttackingNode } from './agent/attacking-node.ts';
export { startAgent } from './agent/preloaded.ts';
export { createLog } from './basics/log.ts';
