/** Exports the pure decisions for tools that explore the control API's state space. */
export * from './actor.ts';
export * from './addresses.ts';
export * from './cluster-creation.ts';
export * from './decision.ts';
export * from './deletion.ts';
export * from './healing/lease.ts';
export * from './healing/operator.ts';
export * from './healing/redeployment.ts';
export * from './healing/ring-change.ts';
export * from './healing/watchdog.ts';
export * from './join.ts';
export * from './machine-life.ts';
export * from './report.ts';
export * from './rows.ts';
export { inPhase, recordsOf, withRecords } from './updates/records.ts';
export { runningCluster, updateView } from './updates/update-row.ts';
