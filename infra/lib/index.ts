/** Skep's CDK constructs. `Cluster` is a complete deployment; its parts can also be used separately. */
export { Cluster, type ClusterProps, type OptionNames } from './cluster.ts';
export type { Architecture, ContainerHostProps, VolumeProps } from './container-host.ts';
export type { DomainProps } from './control-load-balancer.ts';
export { ControlPlane, type ControlPlaneProps } from './control-plane.ts';
export { ControlState } from './control-state.ts';
export type { ClusterSpec, EcrImage, GroupSpec } from './declared-cluster.ts';
export { readClusterFile } from './deployment-context.ts';
export type { FunctionName } from './function-code.ts';
export { Functions, type FunctionsProps } from './functions.ts';
export { GroupBuilder, type GroupBuilderProps } from './group-builder.ts';
export { ImageBuilder, type ImageBuilderProps } from './image-builder.ts';
export { MachineEvents } from './machine-events.ts';
export { type AlertProps, Monitoring, type MonitoringProps } from './monitoring.ts';
export {
  type INetwork,
  Network,
  type NetworkAttributes,
  type NetworkProps,
  type NodeSubnet,
} from './network.ts';
export { NodeFleet, type NodeFleetProps } from './node-fleet.ts';
export type { SecretSource } from './secret-grants.ts';
export { Watchdog, type WatchdogProps } from './watchdog.ts';
