/** Exports the pure decisions for tools that explore the control API's state space. */
export * from './actor.ts';
export * from './cluster-creation.ts';
export * from './decision.ts';
export * from './deletion.ts';
export * from './join.ts';
export * from './lease.ts';
export * from './machine-life.ts';
export * from './operator.ts';
export * from './redeployment.ts';
export * from './report.ts';
export * from './ring-change.ts';
export * from './rows.ts';
export * from './watchdog.ts';
