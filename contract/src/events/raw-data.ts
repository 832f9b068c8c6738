/** This file has no schemas, so that agents and pages load it quickly. */

/** The history of a workload and the lines about messages are raw data, which logs, lists and diagrams leave out. */
export const isForPeople = ({ kind }: { readonly kind: string }): boolean =>
  kind !== 'workload-history' && kind !== 'entry-log';
