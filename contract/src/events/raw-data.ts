/** This file has no schemas, so that agents and pages load it quickly. */

/** The history of a workload and the lines about messages are raw data, which logs, lists and diagrams leave out. */
export const isForPeople = ({ kind }: { readonly kind: string }): boolean =>
  kind !== 'workload-history' && kind !== 'entry-log';

/** Only a lasting cluster has these events. A run finds such states in its own samples. */
export const isAboutTrouble = ({ kind }: { readonly kind: string }): boolean =>
  ['node-silent', 'node-overdue', 'node-missing', 'trouble-ended'].includes(kind);
