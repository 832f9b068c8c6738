/** Exports the pure decisions for tools that explore the control API's state space. */
export * from './agents/join.ts';
export * from './agents/report.ts';
export * from './healing/lease.ts';
export * from './healing/machine-life.ts';
export * from './healing/redeployment.ts';
export * from './healing/ring-change.ts';
export * from './healing/watchdog.ts';
export * from './nodes/addresses.ts';
export { runningCluster } from './nodes/differences.ts';
export * from './requests/cluster-creation.ts';
export * from './requests/deletion.ts';
export * from './requests/nodes.ts';
export * from './requests/redeployments.ts';
export { updateView } from './scheduler/update-row.ts';
export * from './state/actor.ts';
export * from './state/decision.ts';
export * from './state/rows.ts';
export { inPhase, recordsOf, withRecords } from './state/update-records.ts';
