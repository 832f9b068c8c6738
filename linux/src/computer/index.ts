/** What this computer can do, and how to get what it lacks. */

export { countMemoryKills } from './memory-kills.ts';
export { computerProblems, downloadLimitNeed, namespaceNeeds } from './needs.ts';
export { type ComputerUse, computerUse, type ProcessorUse, processorUse } from './processor-use.ts';
export {
  containerSecurityOptions,
  describeRemedy,
  hasApt,
  installing,
  isInContainer,
  USE_THE_CONTAINER,
} from './remedies.ts';
export { giveTo, runTool } from './tools.ts';
