/** An agent that never imports a module while it runs. An import takes real time, which breaks a simulation. */
import * as search from '@skep/p2p-core/search';
import * as agent from './agent.ts';

/** Starts an agent. Rejects with HostError if it cannot bind its ports. */
export const startAgent: typeof agent.startAgent = (components, config) =>
  agent.startAgent({ loadSearch: async () => search, ...components }, config);
