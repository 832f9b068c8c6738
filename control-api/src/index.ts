/**
 * Exports for embedding the control API. Persistent stores and real launchers have their own entry points.
 */

export { ClusterRecord } from './clusters/cluster-record.ts';
export { Clusters } from './clusters/clusters.ts';
export { Orders } from './clusters/orders.ts';
export { listNameRows, readNameRow } from './clusters/stored-rows.ts';
export {
  type ControlApi,
  type ControlApiComponents,
  createControlApi,
} from './control-api.ts';
export { formatActor } from './decisions/state/actor.ts';
export { ProblemError } from './decisions/state/problem-error.ts';
export type { EffectRow, LeaseRow, MachineRow, RedeploymentRow, SlotRow } from './decisions/state/rows.ts';
export { Heartbeat } from './healing/heartbeat.ts';
export type { FileComponents } from './http/handler-types.ts';
export { MAX_REPORT_LINE } from './http/routes.ts';
export { EngineError } from './launchers/docker/engine-error.ts';
export { createPages } from './page/pages.ts';
export type { ImageBuilder } from './ports/image-builder.ts';
export * from './ports/journal.ts';
export * from './ports/launcher.ts';
export type { PackStore } from './ports/packs.ts';
export * from './ports/secret-store.ts';
export * from './ports/store.ts';
export type { Studies } from './ports/studies.ts';
export type { TokenSecrets } from './ports/token-secrets.ts';
export { MemoryStore } from './stores/memory.ts';
