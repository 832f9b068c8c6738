export {
  ClusterWorld,
  type ClusterWorldOptions,
} from './cluster-world.ts';
export type { ControlOptions } from './control-plane.ts';
export { type Distribution, drawMs } from './distribution.ts';
export {
  Fleet,
  type FleetChange,
  type FleetMachine,
  type FleetOptions,
  fleetPresets,
} from './fleet.ts';
export type { WorldHooks } from './hooks.ts';
export { type ClusterFault, type EnvironmentFault, LEADER_NODE } from './injection.ts';
export type { Finding, Invariant } from './invariant.ts';
export { safetyInvariants } from './invariants.ts';
export { SimLauncher } from './launcher.ts';
export type { Violation } from './monitor.ts';
export {
  forSeeds,
  SharedContent,
  Simulation,
  SimulationFailure,
  type SimulationOptions,
  simulate,
} from './simulate.ts';
export { hasCopy, updateInvariants } from './update-invariants.ts';
export { partsOf } from './watched-host.ts';
export type { AgentRequest, Layer } from './wire.ts';
